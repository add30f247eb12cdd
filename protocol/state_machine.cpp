#include "protocol/state_machine.hpp"

#include "protocol/stable_hasher.hpp"

namespace troupe {

namespace {

constexpr std::size_t whole_snapshot_chunk_bytes = 64 << 10;

} // namespace

std::uint64_t checksum(snapshot_writer& snapshot) {
  return checksum(snapshot, [] { return true; }).value();
}

std::optional<std::uint64_t> checksum(snapshot_writer& snapshot, const std::function<bool()>& may_continue) {
  stable_hasher hasher;
  std::string chunk;
  for (bool is_complete = false; !is_complete;) {
    if (!may_continue())
      return std::nullopt;
    chunk.clear();
    is_complete = snapshot.write_chunk(chunk, whole_snapshot_chunk_bytes);
    hasher.add(chunk);
  }
  return hasher.value();
}

std::string serialize(snapshottable& state) {
  std::string data;
  const auto snapshot = state.take_snapshot();
  while (!snapshot->write_chunk(data, whole_snapshot_chunk_bytes)) {
  }
  return data;
}

} // namespace troupe
