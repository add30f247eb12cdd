#pragma once
// A single-threaded scheduler for a replica's actors and timers. In benchmarks it beats CAF's schedulers for
// a request that takes five actor hops, and it uses no CPU when idle.
//
// It runs on real or virtual time. Virtual time stands still while any actor is runnable, and then jumps to
// the next timer.

#include "actors/runtime/caf.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/types.hpp"

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <thread>
#include <vector>

namespace troupe::actors {

enum class time_source {
  real,        ///< the monotonic clock, never cached: a lease must expire while the process is paused
  virtual_time ///< advanced by the caller
};

/// The start of virtual time. It is positive so that lagging clocks do not become negative.
inline constexpr instant virtual_epoch{std::chrono::seconds(1)};

/// Runs actors and their timers on the calling thread. A `spawner` puts actors on it.
class loop_scheduler final : public job_queue {
 public:
  /// @throws std::runtime_error if CAF cannot start its threads
  explicit loop_scheduler(time_source source);
  /// Cancels the timers, and lets the actors handle their remaining messages.
  ~loop_scheduler() override;

  /// Runs actors until all mailboxes are empty, or `max_messages` were processed. Does not fire timers.
  void run_jobs(std::size_t max_messages = SIZE_MAX);
  /// Processes one message. Returns false if there was none.
  bool run_one();

  /// Binds the actors to the calling thread and allows other threads to send to them. The sending thread
  /// calls `wake` when it makes an actor runnable. An actor always runs on its own loop, regardless of the
  /// sender.
  void enable_cross_thread_sends(std::function<void()> wake);

  /// The number of runnable actors.
  std::size_t runnable() const { return jobs_.size(); }
  /// Lets one runnable actor process one message. Any choice is valid, since each mailbox stays in order.
  /// Precondition: index < runnable().
  void run_job(std::size_t index);
  /// Whether the runnable actor at `index` is among `actors`. Precondition: index < runnable().
  bool is_job_of(std::size_t index, const std::vector<caf::actor>& actors) const;

  /// Simulates a process pause: these actors still receive messages and timers, but do not run.
  void pause(const std::vector<caf::actor>& actors);
  bool is_any_paused(const std::vector<caf::actor>& actors) const;
  /// Resumes paused actors.
  void resume(const std::vector<caf::actor>& actors);

  /// Calls `fire` at `deadline`. Timers with equal deadlines fire in the order in which they were set.
  void set_timer(instant deadline, std::function<void()> fire) { timers_.emplace(deadline, std::move(fire)); }
  /// The number of timers that have not fired.
  std::size_t timers() const { return timers_.size(); }
  /// Fires all timers that are due.
  void fire_due_timers();
  /// The deadline of the next timer, or `never`.
  instant next_timer() const;

  instant now() const;
  /// Virtual time only: sets the time, without firing timers.
  void set_time(instant time) { virtual_now_ = time; }
  /// Virtual time only: advances the clock, firing timers and running actors along the way.
  void run_until(instant deadline);
  /// Virtual time only: advances the clock and fires timers, without running actors.
  void advance_to(instant deadline);

 private:
  friend class spawner;
  /// The actor system that all loops of the process share. Its own scheduler has nothing to do.
  static caf::actor_system& shared_system();

  void enqueue(caf::resumable* job) override;

  void dequeue_paused();
  void drain_cross_thread_jobs();

  time_source source_;
  instant virtual_now_ = virtual_epoch;
  std::multimap<instant, std::function<void()>> timers_;
  std::deque<caf::resumable*> jobs_; ///< runnable actors; each entry holds a reference
  std::set<caf::resumable*> paused_;
  std::vector<caf::resumable*> paused_jobs_; ///< would be runnable if not paused
  trace::batch trace_batch_;

  std::atomic<std::thread::id> owner_; ///< unset if only one thread uses these actors
  std::mutex wake_mutex_;              ///< held while `wake_` runs, so that its target stays alive
  std::function<void()> wake_;
  std::mutex mutex_;
  std::vector<caf::resumable*> cross_thread_jobs_; ///< actors that other threads made runnable
};

/// An actor system on CAF's work-sharing thread pool.
class threaded_system {
 public:
  /// @throws std::runtime_error if the threads cannot be started
  explicit threaded_system(std::size_t workers);
  caf::actor_system& system() { return *system_; }

 private:
  std::unique_ptr<caf::actor_system_config> config_;
  std::unique_ptr<caf::actor_system> system_;
};

} // namespace troupe::actors
