// The storage of a virtual cluster: disks, their faults and their latency.

#include "actors/disk/metadata_file.hpp"
#include "actors/rollback_witness.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"
#include "testkit/cluster/simulation/virtual_cluster.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

namespace {

/// RNG stream id of the first replica's first disk.
constexpr std::uint64_t disk_rng_stream = 10'000;

caf::actor log_store_of(const virtual_node& node) {
  return node.actors()->actor(actors::actor_kind::log_store);
}

/// Returns nullopt unless the node's disk has a log that can be read, and has not been damaged yet.
std::optional<disk::recovery_result> intact_log(virtual_node& node) {
  if (node.storage.undo_damage)
    return std::nullopt;
  if (node.storage.disk->has_volatile_data()) // the damage is chosen by what is durable
    node.storage.disk->lose_power();
  try {
    auto log = disk::recover(*node.storage.disk, node.member);
    return log.segments.empty() ? std::nullopt : std::optional(std::move(log));
  } catch (const disk::disk_error&) {
    return std::nullopt;
  }
}

void check_operations(std::size_t operations, call_name call = {}) {
  check_range("the number of operations", operations, 1, UINT32_MAX, call);
}

} // namespace

/// The new log holds `node.storage.durable`.
void virtual_cluster::create_disk(virtual_node& node) {
  auto& storage = node.storage;
  if (!options_.durable)
    return;
  storage.undo_damage = nullptr;
  storage.disk.emplace(
      random_source(options_.seed, disk_rng_stream + node.id.value + 1'000 * storage.disk_count++));
  if (node.member == no_replica)
    return;
  const auto state = storage.durable.load();
  disk::disk_log log(*storage.disk, {node.member, initial_members().voters}, small_segments);
  log.apply({state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit});
  if (log.has_batch())
    log.write_batch(log.take_batch());
}

actors::storage& virtual_cluster::open_log(virtual_node& node, const std::string& cluster_name) {
  auto& log = logs_[node.id];
  log = std::make_unique<virtual_log>(*this, node,
                                      disk::log_identity{node.member, initial_members().voters, cluster_name},
                                      options_.syncs_in_background);
  return *log;
}

// ---- data loss

void virtual_cluster::wipe(replica_id id) {
  auto& node = stopped_node(id);
  trace_fault(id, "its disk is wiped");
  node.storage.durable = {};
  node.storage.unsynced.clear();
  create_disk(node);
}

void virtual_cluster::forget_storage(virtual_node& node) {
  lost_storage_.emplace(node.member, std::exchange(node.storage.durable, {}));
  node.storage.unsynced.clear();
  node.storage.undo_damage = nullptr;
}

void virtual_cluster::change_member(virtual_node& node, replica_id member) {
  forget_storage(node);
  node.member = member;
}

virtual_disk virtual_cluster::copy_disk(replica_id id) const {
  check_durable();
  return find(id).storage.disk->copy();
}

raft::stored_state virtual_cluster::read_log(virtual_disk& files, replica_id member, call_name call) {
  try {
    return read_into_memory(disk::recover(files, member).state);
  } catch (const disk::disk_error& error) {
    throw_usage_error(
        call, fmt::format("the files are not an intact log of {}: {}", to_string(member), error.what()));
  }
}

void virtual_cluster::restore_disk(replica_id id, virtual_disk copy) {
  check_durable();
  auto& node = stopped_node(id);
  const auto state = read_log(copy, node.member);
  forget_storage(node);
  trace_fault(id, "its disk is replaced with an older copy");
  node.storage.disk.emplace(std::move(copy));
  node.storage.durable.apply({state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit});
}

bool virtual_cluster::secure_witnesses(replica_id id, cluster::stored_position copy) {
  check_durable();
  const std::string name(actors::peer_positions::type_name);
  const auto is_witness = [&](virtual_node& other) {
    return other.id == id ||
           std::ranges::any_of(
               disk::slot_file::read<actors::peer_positions>(*other.storage.disk, name).peers,
               [&](const auto& peer) { return peer.id == member_of(id) && !copy.reaches(peer.synced); });
  };
  if (!std::ranges::all_of(nodes_, is_witness))
    return false;
  for (auto& node : nodes_)
    node.storage.disk->write_back(name);
  return true;
}

// ---- disk faults

void virtual_cluster::crash_in_write(replica_id id, std::size_t operations) {
  check_durable();
  check_operations(operations);
  find(id).storage.disk->interrupt(operations, [this, id] {
    trace_fault(id, "its power fails during a write");
    defer_crash(id);
  });
}

void virtual_cluster::fail_write(replica_id id, std::size_t operations) {
  auto& storage = find(id).storage;
  check_operations(operations);
  if (storage.disk)
    return storage.disk->fail_at(operations, "Input/output error");
  check_usage(operations == 1 && running(id),
              "without the option durable, only the next write of a running replica can fail");
  storage.fault = node_storage::write_fault::next_fails;
}

void virtual_cluster::shrink_disk(replica_id id, std::size_t free_segments) {
  check_durable();
  auto& disk = *find(id).storage.disk;
  const auto free_bytes = std::min<std::size_t>(free_segments, UINT32_MAX) * small_segments.segment_bytes;
  disk.set_capacity(std::min(disk.capacity(), disk.used_bytes() + free_bytes));
  trace_conditions(find(id));
}

void virtual_cluster::grow_disk(replica_id id) {
  check_durable();
  find(id).storage.disk->set_capacity(disk::unlimited_bytes);
  trace_conditions(find(id));
}

void virtual_cluster::fail_reads(replica_id id) {
  check_durable();
  find(id).storage.disk->fail_reads();
}

void virtual_cluster::clear_disk_faults(replica_id id) {
  auto& storage = controlled_node(id).storage;
  if (storage.fault == node_storage::write_fault::next_fails)
    storage.fault = node_storage::write_fault::none;
  if (!storage.disk)
    return;
  if (storage.disk->is_interrupted() || storage.disk->has_failed())
    crash(id); // the crash is already scheduled for this instant
  storage.disk->clear_faults();
}

void virtual_cluster::flip_bit(replica_id id, std::uint64_t selector) {
  check_usage(try_flip_bit(id, selector, "flip_bit"), "the log is empty, unreadable or already damaged");
}

void virtual_cluster::zero_log_tail(replica_id id) {
  check_usage(try_zero_log_tail(id, "zero_log_tail"),
              "the log was not closed by shut_down, or is empty, unreadable or already damaged");
}

bool virtual_cluster::try_flip_bit(replica_id id, std::uint64_t selector, call_name call) {
  check_durable(call);
  auto& node = stopped_node(id, call);
  const auto log = intact_log(node);
  if (!log)
    return false;
  auto names = node.storage.disk->list();
  std::erase_if(names, [&](const auto& file_name) { return node.storage.disk->read(file_name).empty(); });
  const auto& name = names[selector % names.size()];
  auto byte = selector / names.size() % node.storage.disk->read(name).size();
  const auto& last = log->segments.back();
  if (name == disk::segment_name(last.number) && byte >= last.last_batch_offset &&
      byte < last.bytes + log->torn_bytes)
    byte %= last.last_batch_offset;
  const auto flip = [&disk = *node.storage.disk, name, byte, bit = static_cast<unsigned>(selector % 8)] {
    disk.flip_bit(name, byte, bit);
  };
  flip();
  trace_fault(id, "a bit flips in " + name);
  node.storage.undo_damage = flip;
  return true;
}

bool virtual_cluster::try_zero_log_tail(replica_id id, call_name call) {
  check_durable(call);
  if (controlled_node(id, call).process) // a crash would not do
    throw_usage_error(call, fmt::format("{} is running; call shut_down first", to_string(id)));
  auto& node = stopped_node(id, call);
  const auto log = intact_log(node);
  if (!log)
    return false;
  auto& files = *node.storage.disk;
  const auto marker = disk::read_metadata<disk::shutdown_marker>(files);
  const auto& last = log->segments.back();
  if (!marker || marker->segment != last.number)
    return false;
  const auto name = disk::segment_name(last.number);
  const auto contents = files.read(name);
  // `last_batch_offset` may be that of the empty batch which marks the previous one as durable.
  std::optional<std::size_t> batch;
  for (auto next = disk::find_batch(contents, last.key, 0); next && *next < marker->durable_bytes;
       next = disk::find_batch(contents, last.key, *next + 1))
    batch = next;
  if (!batch)
    return false;
  const auto tail = contents.substr(*batch);
  files.overwrite(name, *batch, std::string(tail.size(), '\0'));
  trace_fault(id, "the end of its log is zeroed");
  node.storage.undo_damage = [&files, name, tail, offset = *batch] { files.overwrite(name, offset, tail); };
  return true;
}

// ---- latency. Unless the log syncs in the background, it is simulated by suspending the log store actor.

void virtual_cluster::set_storage_latency(replica_id id, duration latency) {
  auto& node = controlled_node(id);
  check_duration("the latency", latency, {}, max_delay);
  if (std::exchange(node.storage.latency, latency) > latency)
    flush_storage(node); // pending writes must not keep the old, higher latency
  trace_conditions(node);
  suspend_storage(node);
  schedule_flush(node);
}

bool virtual_cluster::delays_log_store(const virtual_node& node) const {
  return !options_.syncs_in_background && node.storage.latency > duration::zero();
}

void virtual_cluster::suspend_storage(virtual_node& node) {
  if (node.actors() && !node.paused && delays_log_store(node))
    scheduler_.pause({log_store_of(node)});
}

void virtual_cluster::schedule_flush(virtual_node& node) {
  if (delays_log_store(node) && !std::exchange(node.storage.flush_scheduled, true))
    schedule_for(node.id, now() + node.storage.latency, [this, &node] { flush_storage(node); });
}

/// Completes all pending writes as one batch.
void virtual_cluster::flush_storage(virtual_node& node) {
  node.storage.flush_scheduled = false;
  if (!node.actors())
    return;
  if (options_.syncs_in_background)
    return logs_.at(node.id)->finish_sync();
  if (node.is_suspended(node_thread::raft)) // `resume` completes the writes
    return;
  scheduler_.resume({log_store_of(node)});
  run_until_idle();
  suspend_storage(node);
}

} // namespace troupe::testkit
