#include "actors/node/process/callback_thread.hpp"

#include <utility>

namespace troupe::actors {

/// Marks the current thread as running the jobs of one object, and takes the jobs that those start once the
/// object's own thread accepts none.
class callback_thread::job_scope {
 public:
  explicit job_scope(const callback_thread& owner) : owner_(owner), outer_(std::exchange(innermost, this)) {}
  ~job_scope() { innermost = outer_; }
  job_scope(const job_scope&) = delete;
  job_scope& operator=(const job_scope&) = delete;

  /// Returns null if this thread is in no job of that object.
  static job_scope* find(const callback_thread& owner) {
    auto* scope = innermost;
    while (scope != nullptr && &scope->owner_ != &owner)
      scope = scope->outer_;
    return scope;
  }

  void add_follow_up(job next) { follow_ups_.push_back(std::move(next)); }
  /// Only the time can tell a long chain from an endless one.
  void run_follow_ups() {
    const auto deadline = std::chrono::steady_clock::now() + max_follow_up_time;
    while (!follow_ups_.empty() && std::chrono::steady_clock::now() < deadline)
      for (auto& next : std::exchange(follow_ups_, {}))
        owner_.run(std::exchange(next, nullptr));
  }

 private:
  static inline thread_local job_scope* innermost = nullptr;

  const callback_thread& owner_;
  job_scope* outer_;
  std::vector<job> follow_ups_;
};

callback_thread::callback_thread(std::function<void(const std::string&)> on_exception)
    : on_exception_(std::move(on_exception)) {}

void callback_thread::post(job next) { enqueue(next); }

bool callback_thread::enqueue(job& next) {
  std::unique_lock lock(mutex_);
  if (is_finishing_)
    return false;
  queue_.push_back(std::move(next));
  const bool must_wake = !is_working_ && queue_.size() == 1;
  lock.unlock(); // otherwise the woken thread would block on the mutex
  if (must_wake)
    changed_.notify_one();
  return true;
}

void callback_thread::run_or_post(job next) {
  if (auto* const running = job_scope::find(*this)) {
    if (!enqueue(next))
      running->add_follow_up(std::move(next));
    return;
  }
  job_scope scope(*this);
  run(next);
  scope.run_follow_ups();
}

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
  job_scope scope(*this);
  std::vector<job> taken;
  for (;;) {
    {
      std::unique_lock lock(mutex_);
      is_working_ = false;
      idle_.notify_all();
      changed_.wait(lock, [this] { return is_finishing_ || !queue_.empty(); });
      if (queue_.empty())
        break;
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
  scope.run_follow_ups();
  const std::lock_guard lock(mutex_);
  return std::move(owner_);
}

void callback_thread::run(const job& next) const {
  try {
    next();
  } catch (const std::exception& error) {
    on_exception_(error.what());
  } catch (...) {
    on_exception_("unknown exception");
  }
}

} // namespace troupe::actors
