#include "actors/net/loop_deputy.hpp"

namespace troupe::net {

loop_deputy::~loop_deputy() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

void loop_deputy::run_blocking(const std::function<void()>& call) {
  std::unique_lock lock(mutex_);
  ++calls_;
  is_blocked_ = true;
  const bool must_wake = is_asleep_;
  lock.unlock(); // otherwise the woken thread would block on the mutex
  if (must_wake)
    changed_.notify_all();
  call();
  lock.lock();
  is_blocked_ = false;
  if (!has_loop_)
    return;
  loop_.wake();
  changed_.notify_all();
  changed_.wait(lock, [this] { return !has_loop_; });
  loop_.bind_to_this_thread();
  loop_.wake(); // the deputy may have taken the wake-up for a message that it has not delivered
}

void loop_deputy::stand_by() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    const auto seen = calls_;
    if (changed_.wait_for(lock, takeover_timeout, [this] { return is_stopping_; }) || calls_ != seen)
      continue;
    if (is_blocked_)
      take_over(lock);
    is_asleep_ = true;
    changed_.wait(lock, [&] { return is_stopping_ || calls_ != seen; });
    is_asleep_ = false;
  }
}

/// If the loop is stopped meanwhile, it stays bound to this thread until the call returns.
void loop_deputy::take_over(std::unique_lock<std::mutex>& lock) {
  has_loop_ = true;
  lock.unlock();
  loop_.bind_to_this_thread();
  loop_.run_while([this] { return is_blocked_.load(); });
  lock.lock();
  changed_.wait(lock, [this] { return !is_blocked_; });
  has_loop_ = false;
  changed_.notify_all();
}

} // namespace troupe::net
