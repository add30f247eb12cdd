// Reads arbitrary bytes as a typed command, reply and snapshot, and prints them. The only permitted failure
// is a refusal. What is accepted must survive another round trip.
//
// The first byte selects the program, the version, and whether the rest gets a valid schema in front.

#include "protocol/typed/codec.hpp"
#include "protocol/typed/print.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/protocol/typed_sample.hpp"
#include "test/support/typed_shop.hpp"

namespace troupe::test::typed_fuzz {

namespace {

/// The least input that the items which have been constructed stand for.
std::size_t promised_bytes = 0;

template <std::size_t Bytes>
struct counted {
  counted() { promised_bytes += Bytes; }
  std::array<char, Bytes> padding{};
  TROUPE_FIELDS("counted", padding);
};
/// Its padding comes last, so that each level of a damaged input could count on the same bytes.
struct nest {
  std::vector<nest> children;
  std::vector<std::vector<counted<1>>> lists;
  std::map<std::uint8_t, std::vector<counted<8>>> maps;
  counted<40> padding;
  TROUPE_FIELDS("nest", children, lists, maps, padding);
};

std::string run(state_machine& machine, const command& cmd, std::uint32_t version) {
  const request_id id;
  return machine.is_read(cmd) ? machine.read(cmd, {}) : machine.apply(cmd, {{}, {}, {}, id, version});
}

bool load(state_machine& machine, std::string_view snapshot) {
  const auto reader = machine.make_snapshot_reader();
  if (reader->read(snapshot, true))
    return false;
  machine.load_snapshot(*reader);
  return true;
}

void check_printing(std::string_view document) {
  for (const bool is_whole : {true, false})
    if (const auto line = typed::print(document, 200, is_whole))
      require(!line->contains('\n') && line->size() < 10'000, "a document is printed as one short line");
}

struct input {
  /// The document for a type.
  std::string document(const typed::codec& codec) const {
    return (needs_schema ? codec.head(version) : "") + std::string(bytes);
  }
  /// The bytes after a separator are the absent values.
  command as_command(const typed::handler& chosen) const {
    constexpr std::string_view separator = "\n--\n";
    const auto whole = document(chosen.commands());
    const auto end = whole.find(separator);
    if (end == std::string::npos)
      return {chosen.name(), whole};
    return {chosen.name(), whole.substr(0, end), whole.substr(end + separator.size())};
  }
  std::string as_snapshot(const typed::program& program) const {
    return (needs_schema ? std::string(1, static_cast<char>(version)) : "") + document(program.state());
  }

  std::string_view bytes;
  std::uint32_t version;
  bool needs_schema;
};

template <class T>
void check_round_trip(const typed::codec& codec, const input& given) {
  const auto document = given.document(codec);
  check_printing(document);
  T value{}, again{};
  std::uint32_t version = 0;
  try {
    version = codec.decode(document, &value);
  } catch (const typed::unreadable&) {
    return;
  }
  const auto encoded = codec.encode(&value, version);
  require(!given.needs_schema || encoded.size() == document.size(), "all encodings of a value have one size");
  require(typed::print(encoded).has_value(), "a valid document is printed");
  require(codec.decode(encoded, &again) == version && codec.encode(&again, version) == encoded,
          "a value survives a round trip");
}

void check_museum(const input& given) {
  using namespace typed_sample;
  check_round_trip<everything>(typed::handler_of<museum, get>().replies(), given);
  typed_machine<museum> machine, copy;
  run(machine, given.as_command(typed::handler_of<museum, put>()), given.version);
  load(machine, given.as_snapshot(typed::program_of<museum>()));
  const auto snapshot = serialize(machine);
  require(load(copy, snapshot) && serialize(copy) == snapshot, "a state survives a round trip");
}

void check_shops(const input& given) {
  typed_machine<shop_v1::shop> old;
  typed_machine<shop_v2::shop> next;
  const auto snapshot = given.as_snapshot(typed::program_of<shop_v2::shop>());
  if (snapshot.starts_with('\x01'))
    require(load(old, snapshot) == load(next, snapshot),
            "both programs load the same snapshots of version 1");
  for (const auto& chosen : typed::program_of<shop_v2::shop>().handlers()) {
    const auto cmd = given.as_command(chosen);
    to_string(cmd);
    // Only the new program knows its new reads, and its absent values.
    if (old.is_read(cmd) == next.is_read(cmd) && cmd.size() == 2)
      require(run(old, cmd, 1) == run(next, cmd, 1), "both programs give the same reply at version 1");
  }
  require(serialize(old) == serialize(next), "both programs have the same state at version 1");
}

void check_counts(const input& given) {
  static const auto* const codec = new typed::codec(typed::build_type(typed::describe<nest>), "nest");
  nest value;
  promised_bytes = 0;
  try {
    codec->decode(given.document(*codec), &value);
  } catch (const typed::unreadable&) { // NOLINT(bugprone-empty-catch): its items count all the same
  }
  require(promised_bytes <= given.bytes.size(), "no item is made that the input cannot fill");
  check_round_trip<nest>(*codec, given);
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return;
  const input given{as_text(data + 1, size - 1), 1U + (data[0] & 1U), (data[0] & 2U) != 0};
  constexpr std::array checks{check_museum, check_shops, check_counts};
  checks[(data[0] >> 2U) % checks.size()](given);
}

} // namespace

TROUPE_FUZZ_TARGET("typed", fuzz)

} // namespace troupe::test::typed_fuzz
