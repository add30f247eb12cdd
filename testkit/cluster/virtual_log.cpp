#include "testkit/cluster/virtual_log.hpp"

#include "testkit/cluster/checkers/recovery_checker.hpp"
#include "testkit/cluster/virtual_cluster.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::testkit {

raft::stored_state virtual_log::load() {
  auto& stored = node_.storage;
  if (!stored.disk)
    return stored.durable.load();
  log_.emplace(*stored.disk, identity_, small_segments);
  auto recovered = log_->take_recovered_state();
  if (const auto loss = check_recovered_state(stored.durable, std::exchange(stored.unsynced, {}), recovered);
      !loss.empty())
    cluster_.add_violation(fmt::format("durable data survives a crash: {}: {}", to_string(node_.id), loss));
  stored.durable = {};
  stored.durable.apply(
      {recovered.hard_state, recovered.snapshot, std::nullopt, recovered.entries, recovered.commit});
  return recovered;
}

void virtual_log::apply(raft::storage_write write) {
  if (!node_.is_alive)
    return;
  if (log_)
    log_->apply(write);
  node_.storage.unsynced.push_back(std::move(write));
}

std::optional<actors::sync_result> virtual_log::sync(sync_callback on_done) {
  if (!node_.is_alive)
    return std::nullopt;
  on_done_ = std::move(on_done);
  pending_sync next{log_ ? std::optional(log_->take_batch()) : std::nullopt, node_.storage.unsynced.size()};
  if (!syncs_in_background_)
    return write(next);
  pending_ = std::move(next);
  cluster_.schedule_for(node_.id, cluster_.now() + node_.storage.latency, [this, number = ++sync_count_] {
    if (number == sync_count_)
      finish_sync();
  });
  return std::nullopt;
}

/// Returns nullopt if the process crashes, so that the sync never completes.
std::optional<actors::sync_result> virtual_log::write(const pending_sync& pending) {
  auto& stored = node_.storage;
  if (stored.fault == node_storage::write_fault::next_fails) {
    stored.fault = node_storage::write_fault::has_failed;
    return actors::sync_result{"No space left on device"};
  }
  try {
    if (pending.batch)
      log_->write_batch(*pending.batch);
  } catch (const disk::disk_error& error) {
    return actors::sync_result{error.what()};
  }
  if (!node_.is_alive)
    return std::nullopt;
  const auto synced_end = stored.unsynced.begin() + static_cast<std::ptrdiff_t>(pending.writes);
  for (auto synced = stored.unsynced.begin(); synced != synced_end; ++synced)
    stored.durable.apply(std::move(*synced));
  stored.unsynced.erase(stored.unsynced.begin(), synced_end);
  schedule_snapshot_write();
  return actors::sync_result{};
}

void virtual_log::finish_sync() {
  const auto pending = std::exchange(pending_, std::nullopt);
  if (const auto result = pending && node_.is_alive ? write(*pending) : std::nullopt)
    on_done_(*result);
}

void virtual_log::abort_sync() {
  const auto pending = std::exchange(pending_, std::nullopt);
  if (!pending || !pending->batch || node_.storage.disk->is_interrupted())
    return;
  constexpr std::size_t second_operation = 2; // usually the sync that follows the write
  node_.storage.disk->interrupt(second_operation, nullptr);
  write(*pending);
}

void virtual_log::close() {
  finish_sync();
  try {
    if (log_ && node_.is_alive && !node_.storage.disk->has_failed())
      log_->mark_clean_shutdown();
  } catch (const disk::disk_error&) {
    // The marker is optional.
  }
}

/// Simulates the disk thread, which writes snapshot chunks while it is idle.
void virtual_log::schedule_snapshot_write() {
  constexpr duration chunk_latency = std::chrono::milliseconds(10);
  if (has_pending_snapshot() && !std::exchange(is_snapshot_write_scheduled_, true))
    cluster_.schedule_for(node_.id, cluster_.now() + chunk_latency + node_.storage.latency,
                          [this] { write_snapshot_chunk(); });
}

void virtual_log::write_snapshot_chunk() {
  is_snapshot_write_scheduled_ = false;
  try {
    if (!node_.paused && has_pending_snapshot())
      log_->write_snapshot_step();
  } catch (const disk::disk_error& error) {
    on_done_({error.what()});
  }
  if (node_.storage.disk->has_failed() && !syncs_in_background_)
    return cluster_.flush_storage(node_); // lets the log store handle the error
  schedule_snapshot_write();
}

} // namespace troupe::testkit
