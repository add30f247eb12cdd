// Loads arbitrary bytes as a snapshot of the keyspace. An accepted input must serialize back to the same
// bytes, and loading or verifying it in chunks must give the same result.

#include "server/store/keyspace.hpp"
#include "server/store/snapshot_loader.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/support/snapshot_chunks.hpp"

using namespace troupe;
using test::require;

namespace {

bool loads(std::string_view text, std::size_t chunk_bytes) {
  store::keyspace state;
  const auto reader = state.make_snapshot_reader();
  if (test::read_in_chunks(*reader, text, chunk_bytes))
    return false;
  state.load_snapshot(*reader);
  require(serialize(state) == text, "a snapshot round-trips");
  require(!state.apply({{1}, {1}, {}}, 0, cluster::run_command{{"APPEND", "k", "v"}}, {}).reply.empty(),
          "a restored state applies commands");
  return true;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  const auto chunk_bytes = 1 + size % 61;
  const bool is_valid = loads(text, size + 1);
  require(loads(text, chunk_bytes) == is_valid, "chunk boundaries do not affect the result");
  // A follower that has verified a snapshot must also be able to load it.
  store::snapshot_loader verifier(store::snapshot_loader::mode::verify);
  require(test::read_in_chunks(verifier, text, chunk_bytes).has_value() != is_valid,
          "the verifier and the loader agree");
  return 0;
}
