// Loads arbitrary bytes as a snapshot. An accepted input must serialize back to the same bytes, and loading
// it in chunks must give the same result.

#include "test/fuzz/fuzz.hpp"
#include "test/support/states.hpp"

using namespace troupe;
using test::require;

namespace {

/// Loads two chunks, followed by an empty final one.
bool is_read_in_pieces(std::string_view text) {
  auto state = test::empty_state();
  const auto reader = state.make_reader();
  const std::string first(text.substr(0, text.size() / 2));
  if (reader->read(first, false) || reader->read(text, false) || reader->read(text, true))
    return false;
  state.install(*reader);
  require(test::text_of(state) == text, "a snapshot loaded in chunks round-trips");
  return true;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  auto state = test::empty_state();
  const auto reader = state.make_reader();
  if (reader->read(text, true)) {
    require(!is_read_in_pieces(text), "an invalid snapshot is also rejected in chunks");
    return 0;
  }
  state.install(*reader);
  require(test::text_of(state) == text, "a snapshot round-trips");
  require(is_read_in_pieces(text), "a valid snapshot also loads in chunks");
  test::apply(state, {{"00F1", "1"}, {"APPEND", "k", "v"}});
  require(state.remembered({"a restored state applies commands", "1"}).has_value(),
          "a restored state goes on");
  return 0;
}
