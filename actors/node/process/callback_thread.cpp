#include "actors/node/process/callback_thread.hpp"

#include <utility>

namespace troupe::actors {

namespace {

/// The object whose job this thread is running.
thread_local const callback_thread* running_for = nullptr;

} // namespace

callback_thread::callback_thread(std::function<void(const std::string&)> on_exception)
    : on_exception_(std::move(on_exception)) {}

void callback_thread::post(job next) {
  std::unique_lock lock(mutex_);
  if (is_finishing_)
    return;
  queue_.push_back(std::move(next));
  const bool must_wake = !is_working_ && queue_.size() == 1;
  lock.unlock(); // otherwise the woken thread would block on the mutex
  if (must_wake)
    changed_.notify_one();
}

void callback_thread::run_or_post(job next) { running_for == this ? post(std::move(next)) : run(next); }

void callback_thread::finish() {
  {
    const std::lock_guard lock(mutex_);
    is_finishing_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable())
    thread_.join();
}

void callback_thread::detach(std::shared_ptr<void> owner) {
  const std::lock_guard lock(mutex_);
  is_finishing_ = true;
  owner_ = std::move(owner);
  thread_.detach();
  changed_.notify_one();
}

bool callback_thread::await_idle(duration timeout) {
  std::unique_lock lock(mutex_);
  return idle_.wait_for(lock, timeout, [this] { return queue_.empty() && !is_working_; });
}

duration callback_thread::busy_time() const {
  const auto since = busy_since_.load(std::memory_order_relaxed);
  return since == duration::zero() ? since : std::chrono::steady_clock::now().time_since_epoch() - since;
}

std::shared_ptr<void> callback_thread::work() {
  std::vector<job> taken;
  for (;;) {
    {
      std::unique_lock lock(mutex_);
      is_working_ = false;
      idle_.notify_all();
      changed_.wait(lock, [this] { return is_finishing_ || !queue_.empty(); });
      if (queue_.empty())
        return std::move(owner_);
      taken.swap(queue_);
      is_working_ = true;
    }
    for (auto& next : taken) {
      busy_since_.store(std::chrono::steady_clock::now().time_since_epoch(), std::memory_order_relaxed);
      run(std::exchange(next, nullptr));
    }
    taken.clear();
    busy_since_.store({}, std::memory_order_relaxed);
  }
}

void callback_thread::run(const job& next) const {
  const auto* const outer = std::exchange(running_for, this);
  try {
    next();
  } catch (const std::exception& error) {
    on_exception_(error.what());
  } catch (...) {
    on_exception_("unknown exception");
  }
  running_for = outer;
}

} // namespace troupe::actors
