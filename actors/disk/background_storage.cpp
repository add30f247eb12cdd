#include "actors/disk/background_storage.hpp"

#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::disk {

namespace {

template <class Work>
actors::sync_result catch_io_error(Work&& work) {
  try {
    return work();
  } catch (const disk_full& error) {
    return {error.what(), {}, true};
  } catch (const std::exception& error) {
    return {error.what()};
  }
}

bool is_fatal(const actors::sync_result& result) { return !result.error.empty() && !result.is_full; }

} // namespace

background_storage::background_storage(disk_log& log, std::function<void()> wake, sync_mode mode,
                                       std::size_t max_quick_bytes)
    : log_(log), wake_(std::move(wake)), mode_(mode), max_quick_bytes_(max_quick_bytes) {
  worker_ = std::thread([this] { run_worker(); });
  try {
    stager_ = std::thread([this] { run_stager(); });
  } catch (...) { // the destructor of a running thread would end the process
    std::ignore = stop();
    throw;
  }
}

std::expected<void, std::string> background_storage::stop() {
  if (!worker_.joinable())
    return {};
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    if (quick_batch_)
      pending_batch_ = std::exchange(quick_batch_, std::nullopt);
  }
  work_available_.notify_one();
  part_available_.notify_one();
  worker_.join();
  if (stager_.joinable())
    stager_.join();
  pending_parts_.clear();
  on_done_ = nullptr;
  if (result_ && is_fatal(*result_))
    return std::unexpected(result_->error);
  return {};
}

std::optional<actors::sync_result> background_storage::sync(sync_callback on_done) {
  std::unique_lock lock(mutex_);
  require(!std::exchange(syncing_, true), "sync() called while a sync is in progress");
  on_done_ = std::move(on_done);
  auto pending = next_batch();
  if (mode_ == sync_mode::adaptive && should_be_quick(pending)) {
    quick_batch_ = std::move(pending);
    return std::nullopt;
  }
  pending_batch_ = std::move(pending);
  lock.unlock();
  work_available_.notify_one();
  return std::nullopt;
}

void background_storage::run_before_next_batch(std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    pending_jobs_.push_back(std::move(job));
  }
  work_available_.notify_one();
}

void background_storage::run_beside_batches(std::function<void()> job) {
  {
    const std::lock_guard lock(mutex_);
    side_jobs_.push_back(std::move(job));
  }
  part_available_.notify_one();
}

bool background_storage::should_be_quick(const batch& pending) const {
  return was_quick_ && pending.records.size() <= max_quick_bytes_ && pending.snapshots.empty() &&
         pending.received_parts.empty();
}

void background_storage::run_quick_sync(const blocking_runner& run_blocking) {
  if (!quick_batch_)
    return;
  auto pending = *std::exchange(quick_batch_, std::nullopt);
  std::unique_lock lock(mutex_);
  if (is_writing_ || !pending_jobs_.empty()) { // the worker looks for a batch before it sleeps
    pending_batch_ = std::move(pending);
    return;
  }
  is_writing_ = true;
  lock.unlock();
  actors::sync_result result;
  run_blocking([&] { result = write(std::move(pending)); });
  lock.lock();
  is_writing_ = false;
  result_ = std::move(result);
  if (log_.has_compacted_segment() || !pending_jobs_.empty() || (marker_due_at_ && !is_marker_awaited_))
    work_available_.notify_one();
  lock.unlock();
  deliver_result();
}

/// The caller has set `is_writing_`, and does not hold the mutex.
actors::sync_result background_storage::write(batch pending) {
  const auto started_at = std::chrono::steady_clock::now();
  const bool has_records = !pending.records.empty();
  auto result = catch_io_error([&] { return log_.try_write_batch(pending); });
  const std::lock_guard lock(mutex_);
  const auto ended_at = std::chrono::steady_clock::now();
  if (has_records)
    was_quick_ = ended_at - started_at < max_quick_sync;
  if (has_records && log_.has_due_marker())
    marker_due_at_ = ended_at + marker_delay;
  if (result.is_full)
    stalled_batch_ = std::move(pending);
  return result;
}

/// The caller holds the mutex.
batch background_storage::next_batch() {
  auto stalled = std::exchange(stalled_batch_, std::nullopt);
  return stalled ? log_.retry_batch(std::move(*stalled)) : log_.take_batch();
}

void background_storage::deliver_result() {
  std::unique_lock lock(mutex_);
  if (!result_)
    return;
  const auto result = *std::exchange(result_, std::nullopt);
  syncing_ = false;
  const auto callback = on_done_;
  lock.unlock();
  callback(result);
}

void background_storage::await_work(std::unique_lock<std::mutex>& lock) {
  for (;;) {
    is_marker_awaited_ = marker_due_at_ && std::chrono::steady_clock::now() < *marker_due_at_;
    const bool is_marker_due = marker_due_at_ && !is_marker_awaited_;
    if (!is_writing_ && (pending_batch_ || !pending_jobs_.empty() || stopping_ || is_marker_due ||
                         log_.has_compacted_segment()))
      return;
    if (is_marker_awaited_)
      work_available_.wait_until(lock, auto(*marker_due_at_));
    else
      work_available_.wait(lock);
  }
}

void background_storage::run_worker() {
  std::unique_lock lock(mutex_);
  for (bool ok = true; ok;) {
    await_work(lock);
    auto pending = std::exchange(pending_batch_, std::nullopt);
    const auto jobs = std::exchange(pending_jobs_, {});
    const bool writes_marker = marker_due_at_ && (stopping_ || !is_marker_awaited_);
    if (!pending && jobs.empty() && !writes_marker &&
        stopping_) // what was submitted before stop() is still written
      return;
    if (writes_marker)
      marker_due_at_.reset();
    is_writing_ = true;
    lock.unlock();
    const auto do_upkeep = [&](void (disk_log::*step)()) {
      auto result = catch_io_error([&] {
        (log_.*step)();
        return actors::sync_result{};
      });
      ok = !is_fatal(result);
      if (!ok)
        post_result(std::move(result));
    };
    if (writes_marker)
      do_upkeep(&disk_log::write_due_marker);
    for (const auto& job : jobs)
      job();
    if (pending && ok) {
      auto result = write(std::move(*pending));
      ok = !is_fatal(result);
      post_result(std::move(result));
    }
    if (log_.has_compacted_segment()) // even if a batch is waiting: under load, one always is
      do_upkeep(&disk_log::remove_compacted_segment);
    lock.lock();
    is_writing_ = false;
  }
}

void background_storage::stage_snapshot(raft::snapshot_part part, sync_callback on_done) {
  {
    const std::lock_guard lock(mutex_);
    pending_parts_.emplace_back(std::move(part), std::move(on_done));
  }
  part_available_.notify_one();
}

void background_storage::run_stager() {
  std::unique_lock lock(mutex_);
  for (bool ok = true; ok;) {
    part_available_.wait(lock,
                         [this] { return !pending_parts_.empty() || !side_jobs_.empty() || stopping_; });
    if (stopping_)
      return;
    for (const auto& job : std::exchange(side_jobs_, {})) {
      lock.unlock();
      job();
      lock.lock();
    }
    if (pending_parts_.empty())
      continue;
    const auto next = std::move(pending_parts_.front());
    pending_parts_.pop_front();
    lock.unlock();
    auto result = catch_io_error([&] { return actors::sync_result{{}, log_.stage_snapshot(next.first)}; });
    result.staged.last_index = next.first.last_index;
    ok = !is_fatal(result);
    next.second(result);
    lock.lock();
  }
}

void background_storage::post_result(actors::sync_result result) {
  {
    const std::lock_guard lock(mutex_);
    result_ = std::move(result);
  } // unlock first, or the woken thread would block on the mutex
  wake_();
}

} // namespace troupe::disk
