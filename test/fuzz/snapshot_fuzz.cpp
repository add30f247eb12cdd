// Loads arbitrary bytes as a snapshot. An accepted input must serialize back to the same bytes, and loading
// it in chunks must give the same result.

#include "test/fuzz/fuzz.hpp"
#include "test/support/states.hpp"

using namespace troupe;
using test::require;

namespace {

/// Loads two chunks, followed by an empty final one.
bool loads_in_chunks(std::string_view text) {
  auto state = test::empty_state();
  const auto reader = state.make_snapshot_reader();
  const std::string first(text.substr(0, text.size() / 2));
  if (reader->read(first, false) || reader->read(text, false) || reader->read(text, true))
    return false;
  state.load_snapshot(*reader);
  require(test::snapshot_data(state) == text, "a snapshot loaded in chunks round-trips");
  return true;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  auto state = test::empty_state();
  const auto reader = state.make_snapshot_reader();
  if (reader->read(text, true)) {
    require(!loads_in_chunks(text), "an invalid snapshot is also rejected in chunks");
    return 0;
  }
  state.load_snapshot(*reader);
  require(test::snapshot_data(state) == text, "a snapshot round-trips");
  require(loads_in_chunks(text), "a valid snapshot also loads in chunks");
  test::apply(state, {{"00F1", "1"}, {"APPEND", "k", "v"}});
  require(state.cached_reply({"00F1", "1"}).has_value(), "a restored state applies commands");
  return 0;
}
