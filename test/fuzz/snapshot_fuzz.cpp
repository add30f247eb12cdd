// Loads arbitrary bytes as a snapshot. An accepted input must serialize back to the same bytes, and loading
// it in chunks must give the same result.

#include "store/snapshot_loader.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/support/snapshot_chunks.hpp"
#include "test/support/states.hpp"

using namespace troupe;
using test::require;

namespace {

/// Loads chunks of one size, followed by an empty final one.
bool loads_in_chunks(std::string_view text, std::size_t chunk_bytes) {
  auto state = test::empty_state();
  const auto reader = state.make_snapshot_reader();
  for (std::size_t offset = 0; offset < text.size(); offset += chunk_bytes)
    if (reader->read(std::string(text.substr(offset, chunk_bytes)), false))
      return false;
  if (reader->read("", true))
    return false;
  state.load_snapshot(*reader);
  require(test::snapshot_data(state) == text, "a snapshot loaded in chunks round-trips");
  return true;
}

/// A follower that has verified a snapshot must also be able to load it.
void check_verifier(std::string_view text, std::size_t chunk_bytes) {
  const auto keys = text.substr(std::min(text.size(), text.find("keyspace ")));
  store::snapshot_loader loader, verifier(store::snapshot_loader::mode::verify);
  require(loader.read(keys, true).has_value() ==
              test::read_in_chunks(verifier, keys, chunk_bytes).has_value(),
          "the verifier and the loader agree");
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  const auto chunk_bytes = 1 + size % 61;
  check_verifier(text, chunk_bytes);
  auto state = test::empty_state();
  const auto reader = state.make_snapshot_reader();
  if (reader->read(text, true)) {
    require(!loads_in_chunks(text, chunk_bytes), "an invalid snapshot is also rejected in chunks");
    return 0;
  }
  state.load_snapshot(*reader);
  require(test::snapshot_data(state) == text, "a snapshot round-trips");
  require(loads_in_chunks(text, chunk_bytes), "a valid snapshot also loads in chunks");
  test::apply(state, {{"00F1", "1"}, {"APPEND", "k", "v"}});
  require(state.cached_reply({"00F1", "1"}).has_value(), "a restored state applies commands");
  return 0;
}
