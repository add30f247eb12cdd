#include "testkit/cluster/simulation/machine_storage.hpp"

#include "actors/disk/metadata_file.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

namespace troupe::testkit {

namespace {

/// RNG stream id of the first replica's first disk.
constexpr std::uint64_t disk_rng_stream = 10'000;

/// Returns nullopt unless the disk has a log that can be read, and has not been damaged yet.
std::optional<disk::recovery_result> intact_log(machine_storage& storage, replica_id member) {
  if (storage.undo_damage)
    return std::nullopt;
  if (storage.disk->has_volatile_data()) // the damage is chosen by what is durable
    storage.disk->lose_power();
  try {
    auto log = disk::recover(*storage.disk, member);
    return log.segments.empty() ? std::nullopt : std::optional(std::move(log));
  } catch (const disk::disk_error&) {
    return std::nullopt;
  }
}

} // namespace

raft::storage_write as_write(const raft::stored_state& state) {
  return {state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit};
}

raft::stored_state read_stored_log(virtual_disk& files, replica_id member, call_name call) try {
  return read_into_memory(disk::recover(files, member).state);
} catch (const disk::disk_error& error) {
  throw_usage_error(
      call, fmt::format("the files are not an intact log of {}: {}", to_string(member), error.what()));
}

void machine_storage::format(std::uint64_t seed, replica_id host, const disk::log_identity& owner) {
  undo_damage = nullptr;
  disk.emplace(random_source(seed, disk_rng_stream + host.value + 1'000 * disk_count++));
  if (owner.self == no_replica)
    return;
  disk::disk_log log(*disk, owner, small_segments);
  log.apply(as_write(durable.load()));
  if (log.has_batch())
    log.write_batch(log.take_batch());
}

virtual_disk& machine_storage::files(call_name call) {
  check_usage(disk.has_value(), "the replicas have no disks; set the option durable", call);
  return *disk;
}

actors::memory_storage machine_storage::forget() {
  unsynced.clear();
  undo_damage = nullptr;
  return std::exchange(durable, {});
}

void machine_storage::end_process() {
  disk ? disk->end_process() : unsynced.clear();
  fault = write_fault::none;
}

std::optional<std::string> machine_storage::flip_bit(replica_id member, std::uint64_t selector) {
  const auto log = intact_log(*this, member);
  if (!log)
    return std::nullopt;
  auto names = disk->list();
  std::erase_if(names, [&](const auto& file_name) { return disk->read(file_name).empty(); });
  const auto& name = names[selector % names.size()];
  auto byte = selector / names.size() % disk->read(name).size();
  const auto& last = log->segments.back();
  if (name == disk::segment_name(last.number) && byte >= last.last_batch_offset &&
      byte < last.bytes + log->torn_bytes)
    byte %= last.last_batch_offset;
  undo_damage = [this, name, byte, bit = static_cast<unsigned>(selector % 8)] {
    disk->flip_bit(name, byte, bit);
  };
  undo_damage();
  return name;
}

bool machine_storage::zero_log_tail(replica_id member) {
  const auto log = intact_log(*this, member);
  if (!log)
    return false;
  const auto marker = disk::read_metadata<disk::shutdown_marker>(*disk);
  const auto& last = log->segments.back();
  if (!marker || marker->segment != last.number)
    return false;
  const auto name = disk::segment_name(last.number);
  const auto contents = disk->read(name);
  // `last_batch_offset` may be that of the empty batch which marks the previous one as durable.
  std::optional<std::size_t> batch;
  for (auto next = disk::find_batch(contents, last.key, 0); next && *next < marker->durable_bytes;
       next = disk::find_batch(contents, last.key, *next + 1))
    batch = next;
  if (!batch)
    return false;
  const auto tail = contents.substr(*batch);
  disk->overwrite(name, *batch, std::string(tail.size(), '\0'));
  undo_damage = [this, name, tail, offset = *batch] { disk->overwrite(name, offset, tail); };
  return true;
}

} // namespace troupe::testkit
