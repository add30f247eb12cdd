#include "protocol/invariant.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"
#include "testkit/cluster/virtual_cluster.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>
#include <utility>

namespace troupe::testkit {

namespace {

/// RNG stream id of the first replica's first disk.
constexpr std::uint64_t disk_rng_stream = 10'000;
/// Small sizes, so that a run covers segment rotation and multi-chunk snapshots.
constexpr disk::log_options small_segments{4'096, 512};

} // namespace

/// Creates a disk and initializes it from `node.storage`.
void virtual_cluster::create_disk(node_state& node) {
  if (!options_.durable)
    return;
  node.disk.emplace(
      store::random_source(options_.seed, disk_rng_stream + node.id.value + 1'000 * node.disk_count++));
  const auto state = node.storage.load();
  disk::disk_log log(*node.disk, log_identity_of(node), small_segments);
  log.apply({state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit});
  if (log.has_batch())
    log.write_batch(log.take_batch());
}

raft::stored_state virtual_cluster::open_disk(node_state& node, std::optional<disk::disk_log>& log) {
  log.emplace(*node.disk, log_identity_of(node), small_segments);
  auto recovered = log->take_recovered_state();
  if (const auto loss = check_recovered_state(node.storage, std::exchange(node.unsynced, {}), recovered);
      !loss.empty())
    add_violation(fmt::format("durable data survives a crash: {}: {}", to_string(node.id), loss));
  node.storage = {};
  node.storage.apply(
      {recovered.hard_state, recovered.snapshot, std::nullopt, recovered.entries, recovered.commit});
  return recovered;
}

void virtual_cluster::crash_in_write(replica_id id, std::size_t operations) {
  auto& node = find(id);
  if (!node.disk)
    return;
  node.disk->interrupt(operations, [this, id] { defer_crash(id); });
}

void virtual_cluster::fail_write(replica_id id, std::size_t operations) {
  auto& node = find(id);
  if (node.disk)
    node.disk->fail_at(operations, "No space left on device");
  else if (node.process)
    node.fault = node_state::write_fault::next_fails;
}

void virtual_cluster::fail_reads(replica_id id) {
  if (auto& disk = find(id).disk)
    disk->fail_reads();
}

void virtual_cluster::clear_disk_faults(replica_id id) {
  auto& node = find(id);
  if (!node.disk)
    return;
  if (node.disk->is_interrupted() || node.disk->has_failed())
    crash(id); // the crash is already scheduled for this instant
  node.disk->clear_faults();
}

void virtual_cluster::flip_bit(replica_id id, std::uint64_t selector) {
  auto& node = find(id);
  require(node.process == nullptr, "cannot corrupt the disk of {} while it is running", to_string(id));
  if (!node.disk || node.restore_bit)
    return;
  auto names = node.disk->list();
  std::erase_if(names, [&](const auto& file_name) { return node.disk->read(file_name).empty(); });
  disk::recovery_result log;
  try {
    log = disk::recover(*node.disk, id);
  } catch (const disk::disk_error&) {
    return; // already corrupt; the next start reports it
  }
  if (log.segments.empty())
    return;
  const auto& name = names[selector % names.size()];
  auto byte = selector / names.size() % node.disk->read(name).size();
  const auto& last = log.segments.back();
  if (name == disk::segment_name(last.number) && byte >= last.last_batch_offset &&
      byte < last.bytes + log.torn_bytes)
    byte %= last.last_batch_offset;
  const auto flip = [&disk = *node.disk, name, byte, bit = static_cast<unsigned>(selector % 8)] {
    disk.flip_bit(name, byte, bit);
  };
  flip();
  node.restore_bit = flip;
}

} // namespace troupe::testkit
