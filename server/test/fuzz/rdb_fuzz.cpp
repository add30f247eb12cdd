// Reads arbitrary bytes as a dump file and as the body of a DUMP payload. An accepted value must be one that
// a snapshot can hold, and must survive DUMP and RESTORE in every dialect.

#include "server/store/execution/command_context.hpp"
#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/codes.hpp"
#include "server/store/rdb/file_reader.hpp"
#include "server/store/rdb/payload.hpp"
#include "test/fuzz/fuzz.hpp"

namespace troupe::test::rdb_fuzz {

using namespace troupe::store;

namespace {

/// The snapshot reader of each type checks its invariants.
template <class Collection>
void check_snapshot(const Collection& source) {
  std::string bytes;
  source.write_header(bytes);
  [[maybe_unused]] stream::snapshot_cursor cursor;
  for (std::size_t n = 0; n < source.size(); ++n)
    if constexpr (std::is_same_v<Collection, stream>)
      source.write(cursor, bytes);
    else
      source.write(n, bytes);
  snapshot_parser in;
  Collection loaded;
  in.feed(bytes, true);
  loaded.read_header(in);
  for (std::size_t n = 0; n < source.size() && !in.stopped(); ++n)
    loaded.read(in);
  require(!in.stopped() && loaded.size() == source.size() && loaded.bytes() == source.bytes(),
          "a snapshot restores the value");
}
void check_snapshot(const byte_string&) {}

void check_value(value val) {
  require(!is_empty(val), "no collection is empty");
  if (auto* const fields = val.as<hash>()) // as RESTORE does
    fields->erase_expired(wall_time{0}, SIZE_MAX);
  if (is_empty(val))
    return;
  val.visit([](const auto& typed) { check_snapshot(typed); });
  for (const auto target : {rdb::dialect::portable, rdb::dialect::redis, rdb::dialect::valkey}) {
    const auto payload = rdb::encode_payload(val, target);
    meter limits;
    require(rdb::has_valid_footer(payload), "DUMP writes a valid footer");
    try {
      const auto again = rdb::decode_payload(payload, limits);
      require(element_count(again) == element_count(val) &&
                  rdb::encode_payload(again, target).size() == payload.size(),
              "a value round-trips");
    } catch (const rdb::format_error& error) {
      require(false, error.what());
    }
  }
}

void read_as_file(std::string_view rest, std::size_t chunk_bytes) try {
  rdb::file_reader reader([&] {
    const auto chunk = rest.substr(0, chunk_bytes);
    rest.remove_prefix(chunk.size());
    return chunk;
  });
  while (const auto record = reader.next())
    if (const auto* const key = std::get_if<rdb::key_record>(&*record))
      check_value(key->value);
} catch (const rdb::format_error&) { // NOLINT(bugprone-empty-catch): the file is rejected
}

void read_as_payload(std::string payload, rdb::dialect origin) try {
  const bool has_libraries = payload.starts_with(static_cast<char>(rdb::opcode::library));
  rdb::put_little_endian(payload, rdb::version_of(origin), 2);
  rdb::put_little_endian(payload, rdb::crc64(0, payload), rdb::checksum_bytes);
  meter limits({}, {.memory_bytes = 1 << 20});
  if (has_libraries)
    rdb::decode_libraries(payload, limits);
  else
    check_value(rdb::decode_payload(payload, limits));
} catch (const rdb::format_error&) { // NOLINT(bugprone-empty-catch): the payload is rejected
} catch (const command_error&) {     // NOLINT(bugprone-empty-catch): the payload exceeds a limit
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  const auto bytes = test::as_text(data, size);
  read_as_file(bytes, 1 + size % 61);
  read_as_payload(std::string(bytes), rdb::dialect::redis);
  if (bytes.starts_with(static_cast<char>(rdb::type_code::valkey_hash_ttl)))
    read_as_payload(std::string(bytes), rdb::dialect::valkey);
}

} // namespace

TROUPE_FUZZ_TARGET("rdb", fuzz)

} // namespace troupe::test::rdb_fuzz
