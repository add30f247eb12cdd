#include "actors/log_store/disk/background_storage.hpp"

#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::disk {

namespace {

using steady = std::chrono::steady_clock;

template <class Work>
actors::sync_end end_of(Work&& work) {
  try {
    work();
    return {};
  } catch (const std::exception& error) {
    return {error.what()};
  }
}

} // namespace

background_storage::background_storage(disk_log& log, std::function<void()> wake, who writes)
    : log_(log), wake_(std::move(wake)), writes_(writes) {
  worker_ = std::thread([this] { work(); });
}

std::string background_storage::stop() {
  if (!worker_.joinable())
    return {};
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  something_to_do_.notify_one();
  worker_.join();
  when_done_ = nullptr;
  return done_ ? done_->error : std::string();
}

std::optional<actors::sync_end> background_storage::sync(sync_hook when_done) {
  {
    const std::lock_guard lock(mutex_);
    require(!syncing_, "sync() called while a sync is in progress");
    when_done_ = std::move(when_done);
    if (writes_ == who::who_hands_it && !is_working_) {
      const auto begun = steady::now();
      auto end = end_of([this] { log_.store(log_.take_batch()); });
      sync_delays_.add(steady::now() - begun);
      if (log_.has_draft())
        something_to_do_.notify_one();
      return end;
    }
    syncing_ = true;
    waiting_ = log_.take_batch();
  }
  something_to_do_.notify_one();
  return std::nullopt;
}

void background_storage::deliver() {
  std::unique_lock lock(mutex_);
  if (!done_)
    return;
  const auto end = *std::exchange(done_, std::nullopt);
  syncing_ = false;
  const auto tell = when_done_;
  lock.unlock();
  tell(end);
}

void background_storage::work() {
  std::unique_lock lock(mutex_);
  for (bool good = true; good;) {
    something_to_do_.wait(lock, [this] { return waiting_ || ends_ || log_.has_draft(); });
    const auto b = std::exchange(waiting_, std::nullopt);
    if (!b && ends_) // a batch submitted before stop() is still written
      return;
    is_working_ = true;
    lock.unlock();
    const auto begun = steady::now();
    auto end = end_of([&] { b ? log_.store(*b) : log_.write_draft(); });
    const auto took = steady::now() - begun;
    good = end.error.empty();
    if (b || !good)
      tell(std::move(end));
    lock.lock();
    is_working_ = false;
    if (b)
      sync_delays_.add(took);
  }
}

void background_storage::tell(actors::sync_end end) {
  {
    const std::lock_guard lock(mutex_);
    done_ = std::move(end);
  } // unlock first, or the woken thread would block on the mutex
  wake_();
}

} // namespace troupe::disk
