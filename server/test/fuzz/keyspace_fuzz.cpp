// Loads arbitrary bytes as a snapshot of the keyspace. An accepted input must serialize back to the same
// bytes, and loading or verifying it in chunks must give the same result. Also stages the bytes as the
// chunk of a slot, and as one record, which must leave a state that a snapshot can hold.

#include "server/store/command_error.hpp"
#include "server/store/keyspace.hpp"
#include "server/store/slots/staging.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/store/snapshots/snapshot_serializer.hpp"
#include "test/fuzz/fuzz.hpp"
#include "test/support/snapshot_chunks.hpp"

namespace troupe::test::keyspace_fuzz {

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

/// The empty key is in slot 0.
void stage(std::string_view chunk, std::int64_t clock_difference_ms) {
  store::keyspace_data state;
  state.shared.now = {1'000};
  try {
    store::stage_chunk(state, {.source = "", .id = {}, .clock_difference_ms = clock_difference_ms}, chunk);
  } catch (const store::command_error&) {
    return;
  }
  std::string bytes;
  for (store::snapshot_serializer writer(state); !writer.write_chunk(bytes, 1'000);) {
  }
  require(loads(bytes, bytes.size()), "a snapshot holds the staged keys");
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  const auto text = test::as_text(data, size);
  const auto chunk_bytes = 1 + size % 61;
  const bool is_valid = loads(text, size + 1);
  require(loads(text, chunk_bytes) == is_valid, "chunk boundaries do not affect the result");
  // A follower that has verified a snapshot must also be able to load it.
  store::snapshot_loader verifier(store::snapshot_loader::mode::verify);
  require(test::read_in_chunks(verifier, text, chunk_bytes).has_value() != is_valid,
          "the verifier and the loader agree");
  stage(text, 0);
  for (const auto* const type : {"hash", "stream"})
    stage(test::snapshot_items(1, test::snapshot_items(type, "") + std::string(text)),
          size % 2 == 0 ? 500 : INT64_MIN);
}

} // namespace

TROUPE_FUZZ_TARGET("keyspace", fuzz)

} // namespace troupe::test::keyspace_fuzz
