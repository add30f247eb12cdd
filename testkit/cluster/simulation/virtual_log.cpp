#include "testkit/cluster/simulation/virtual_log.hpp"

#include "actors/log_store.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

namespace troupe::testkit {

raft::stored_state virtual_log::load() {
  auto& stored = node_.storage;
  if (!stored.disk)
    return stored.durable.load();
  log_.emplace(*stored.disk, identity_, small_segments);
  auto recovered = log_->take_recovered_state();
  const auto copy = read_into_memory(recovered);
  if (const auto loss = check_recovered_state(stored.durable, stored.unsynced, copy, stored.was_full);
      !loss.empty())
    sim_.add_violation(fmt::format("durable data survives a crash: {}: {}", to_string(node_.id), loss));
  // After a failed sync, recovery may read unsynced writes from the cache. The power has then failed before
  // it could make them durable.
  if (stored.disk->is_interrupted())
    return recovered;
  stored.unsynced.clear();
  stored.was_full = false;
  stored.durable = {};
  stored.durable.apply(as_write(copy));
  return recovered;
}

void virtual_log::apply(raft::storage_write write) {
  if (!node_.is_alive())
    return;
  if (log_) {
    log_->apply(write);
    write.received_part.reset();
    write.snapshot = read_into_memory(write.snapshot);
  }
  node_.storage.unsynced.push_back(std::move(write));
}

std::optional<actors::sync_result> virtual_log::sync(sync_callback on_done) {
  if (!node_.is_alive())
    return std::nullopt;
  on_done_ = std::move(on_done);
  const auto writes = node_.storage.unsynced.size();
  auto stalled = std::exchange(stalled_, std::nullopt);
  auto next = stalled ? pending_sync{log_->retry_batch(std::move(*stalled->batch)), stalled->writes, writes}
                      : pending_sync{log_ ? std::optional(log_->take_batch()) : std::nullopt, writes, writes};
  if (!sim_.options().syncs_in_background)
    return write(next);
  pending_ = std::move(next);
  node_.schedule_after(node_.storage.latency, [this, number = ++sync_count_] {
    if (number == sync_count_)
      finish_sync();
  });
  return std::nullopt;
}

/// Returns nullopt if the process crashes, so that the sync never completes.
std::optional<actors::sync_result> virtual_log::write(pending_sync& pending) {
  auto& stored = node_.storage;
  if (stored.fault == machine_storage::write_fault::next_fails) {
    stored.fault = machine_storage::write_fault::has_failed;
    return actors::sync_result{"Input/output error"};
  }
  actors::sync_result result;
  try {
    if (pending.batch)
      result = log_->try_write_batch(*pending.batch);
  } catch (const disk::disk_error& error) {
    return actors::sync_result{error.what()};
  }
  if (!node_.is_alive())
    return std::nullopt;
  if (result.is_full) {
    stall(std::move(pending), result);
    return result;
  }
  stored.was_full = false;
  const auto synced_end = stored.unsynced.begin() + static_cast<std::ptrdiff_t>(pending.writes);
  for (auto synced = stored.unsynced.begin(); synced != synced_end; ++synced)
    stored.durable.apply(std::move(*synced));
  stored.unsynced.erase(stored.unsynced.begin(), synced_end);
  if (!pending.batch)
    result.staged = stored.durable.take_received();
  schedule_background_work();
  return result;
}

void virtual_log::stall(pending_sync pending, const actors::sync_result& result) {
  auto& stored = node_.storage;
  stored.was_full = true;
  if (result.has_stored_parts)
    for (auto& write : std::span(stored.unsynced).first(pending.buffered_writes))
      stored.durable.apply({std::exchange(write.hard_state, std::nullopt), nullptr, std::nullopt, {}});
  stalled_ = std::move(pending);
  if (!sim_.options().syncs_in_background) // the log store may be suspended when its retry is due
    node_.schedule_after(2 * actors::log_store::retry_interval, [this] { node_.schedule_flush(); });
  schedule_background_work();
}

void virtual_log::finish_sync() {
  auto pending = std::exchange(pending_, std::nullopt);
  if (const auto result = pending && node_.is_alive() ? write(*pending) : std::nullopt)
    on_done_(*result);
}

void virtual_log::abort_sync() {
  auto pending = std::exchange(pending_, std::nullopt);
  if (!pending || !pending->batch || node_.storage.disk->is_interrupted())
    return;
  constexpr std::size_t second_operation = 2; // usually the sync that follows the write
  node_.storage.disk->interrupt(second_operation, nullptr);
  write(*pending);
}

void virtual_log::close() {
  finish_sync();
  try {
    if (log_ && node_.is_alive() && !node_.storage.disk->has_failed())
      log_->mark_clean_shutdown();
  } catch (const disk::disk_error&) { // NOLINT(bugprone-empty-catch): the marker is optional
  }
}

void virtual_log::stage_snapshot(raft::snapshot_part part, sync_callback on_done) {
  if (!node_.is_alive())
    return;
  if (!log_)
    return on_done({{}, stager_.write(std::move(part))});
  pending_parts_.emplace_back(std::move(part), std::move(on_done));
  schedule_background_work();
}

actors::sync_result virtual_log::write_part(const raft::snapshot_part& part) {
  try {
    return {{}, log_->stage_snapshot(part)};
  } catch (const disk::disk_full& error) {
    return {error.what(), {part.last_index}, true};
  }
}

actors::storage_space virtual_log::space() {
  return node_.is_alive() && log_ ? log_->space() : actors::storage_space{};
}

bool virtual_log::is_stalled() { return node_.is_alive() && log_ && log_->is_stalled(); }

actors::room_level virtual_log::room() {
  return node_.is_alive() && log_ ? log_->room() : actors::room_level::ample;
}

std::uint64_t virtual_log::used_bytes() { return node_.is_alive() && log_ ? log_->used_bytes() : 0; }

void virtual_log::keep_snapshot_room(bool is_kept) {
  if (log_)
    log_->keep_snapshot_room(is_kept);
}

void virtual_log::keep_catch_up_room(bool is_kept) {
  if (log_)
    log_->keep_catch_up_room(is_kept);
}

bool virtual_log::has_background_work() const {
  return node_.is_alive() && log_ && (!pending_parts_.empty() || log_->has_compacted_segment());
}

/// Simulates the disk threads, which write snapshots and remove segments between the log's batches.
void virtual_log::schedule_background_work() {
  constexpr duration step_latency = std::chrono::milliseconds(10);
  if (!has_background_work() || std::exchange(is_background_work_scheduled_, true))
    return;
  // The latency is read again each second, so that the work resumes when a stalled disk recovers.
  const auto wait = [this, earliest = sim_.now() + step_latency](const auto& again) -> void {
    const auto due = std::max(sim_.now(), earliest + node_.storage.latency);
    if (const auto next_check = sim_.now() + std::chrono::seconds(1); next_check < due)
      node_.schedule_after(next_check - sim_.now(), [again] { again(again); });
    else
      node_.schedule_after(due - sim_.now(), [this] { do_background_work(); });
  };
  wait(wait);
}

void virtual_log::do_background_work() {
  is_background_work_scheduled_ = false;
  try {
    for (; !node_.is_paused() && node_.is_alive() && !pending_parts_.empty(); pending_parts_.pop_front())
      if (const auto result = write_part(pending_parts_.front().first); node_.is_alive())
        pending_parts_.front().second(result);
    if (!node_.is_paused() && node_.is_alive() && log_->has_compacted_segment())
      log_->remove_compacted_segment();
  } catch (const disk::disk_error& error) {
    (pending_parts_.empty() ? on_done_ : pending_parts_.front().second)({error.what()});
    pending_parts_.clear();
  }
  schedule_background_work();
  if (!sim_.options().syncs_in_background) // the log store may be suspended
    node_.flush_storage();
}

} // namespace troupe::testkit
