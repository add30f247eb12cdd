// Loads arbitrary bytes as a snapshot. An accepted input must serialize back to the same bytes, and loading
// it in chunks must give the same result.

#include "test/fuzz/fuzz.hpp"
#include "test/support/states.hpp"

namespace troupe::test::snapshot_fuzz {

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

void fuzz(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  const auto chunk_bytes = 1 + size % 61;
  auto state = test::empty_state();
  const auto reader = state.make_snapshot_reader();
  if (reader->read(text, true)) {
    require(!loads_in_chunks(text, chunk_bytes), "an invalid snapshot is also rejected in chunks");
    return;
  }
  state.load_snapshot(*reader);
  require(test::snapshot_data(state) == text, "a snapshot round-trips");
  require(loads_in_chunks(text, chunk_bytes), "a valid snapshot also loads in chunks");
  test::apply(state, {{"00F1", "1"}, {"APPEND", "k", "v"}});
  require(state.find_applied({"00F1", "1"}) != nullptr, "a restored state applies commands");
}

} // namespace

TROUPE_FUZZ_TARGET("snapshot", fuzz)

} // namespace troupe::test::snapshot_fuzz
