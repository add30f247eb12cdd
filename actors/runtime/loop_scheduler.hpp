#pragma once
// A single-threaded scheduler for a replica's actors and timers. In benchmarks it beats CAF's schedulers for
// a request that takes five actor hops, and it uses no CPU when idle.
//
// It runs on real or virtual time. Virtual time stands still while any actor is runnable, and then jumps to
// the next timer.

#include "actors/runtime/caf.hpp"
#include "protocol/types.hpp"

#include <atomic>
#include <deque>
#include <functional>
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

/// A CAF clock without a thread: timers fire only when the scheduler asks. Timers with equal deadlines fire
/// in the order in which they were set.
class loop_clock : public caf::detail::simple_actor_clock {
 public:
  explicit loop_clock(time_source source) : source_(source) {}
  time_point now() const noexcept override;

  /// Virtual time only: sets the time, without firing timers.
  void set(instant time) { virtual_now_ = time; }

 private:
  time_source source_;
  instant virtual_now_ = virtual_epoch;
};

/// Replaces CAF's scheduler and clock. Actors run on the calling thread. There is no printer actor, so
/// actors must not use `caf::aout`.
class loop_scheduler : public caf::scheduler::abstract_coordinator {
 public:
  loop_scheduler(caf::actor_system& system, time_source source);

  loop_clock& clock() noexcept override { return clock_; }

  /// Runs actors until all mailboxes are empty, or `max_messages` were processed. Does not fire timers.
  void run_jobs(std::size_t max_messages = SIZE_MAX);
  /// Processes one message. Returns false if there was none.
  bool run_one();

  /// Binds the actors to the calling thread and allows other threads to send to them. The sending thread
  /// calls `wake` when it makes an actor runnable. An actor always runs on the scheduler of its own system,
  /// regardless of the sender.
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
  /// Resumes paused actors.
  void resume(const std::vector<caf::actor>& actors);

  /// Fires all timers that are due.
  void fire_due_timers();
  /// The deadline of the next timer, or `never`.
  instant next_timer();

  instant now() { return {clock().now().time_since_epoch()}; }
  /// Virtual time only: advances the clock, firing timers and running actors along the way.
  void run_until(instant deadline);
  /// Virtual time only: advances the clock and fires timers, without running actors.
  void advance_to(instant deadline);

  /// Must be called before the actor system is destroyed, which would otherwise wait forever.
  void cancel_timers();

 private:
  /// The context of the running actor. CAF passes it the actors that a `send` makes runnable.
  class worker : public caf::execution_unit {
   public:
    explicit worker(loop_scheduler& owner) : execution_unit(&owner.system()), owner_(owner) {}
    void exec_later(caf::resumable* job) override;

   private:
    loop_scheduler& owner_;
  };

  void start() override {}
  void stop() override;
  bool detaches_utility_actors() const override { return false; }
  void enqueue(caf::resumable* job) override;

  void dequeue_paused();
  void drain_cross_thread_jobs();

  loop_clock clock_;
  worker worker_{*this};
  std::deque<caf::resumable*> jobs_; ///< runnable actors; each entry holds a reference
  std::set<caf::resumable*> paused_;
  std::vector<caf::resumable*> paused_jobs_; ///< would be runnable if not paused

  std::atomic<std::thread::id> owner_; ///< unset if only one thread uses these actors
  std::mutex wake_mutex_;              ///< held while `wake_` runs, so that its target stays alive
  std::function<void()> wake_;
  std::mutex mutex_;
  std::vector<caf::resumable*> cross_thread_jobs_; ///< actors that other threads made runnable
};

/// An actor system that is scheduled by a `loop_scheduler`.
class loop_system {
 public:
  explicit loop_system(time_source source);
  ~loop_system();
  loop_system(const loop_system&) = delete;
  loop_system& operator=(const loop_system&) = delete;

  caf::actor_system& system() { return *system_; }
  loop_scheduler& scheduler() { return *scheduler_; }

 private:
  std::unique_ptr<caf::actor_system_config> config_;
  loop_scheduler* scheduler_ = nullptr; ///< owned by the system
  std::unique_ptr<caf::actor_system> system_;
};

/// An actor system on CAF's work-sharing thread pool. Shows that the actors do not depend on
/// `loop_scheduler`.
class threaded_system {
 public:
  explicit threaded_system(std::size_t threads);
  caf::actor_system& system() { return *system_; }

 private:
  std::unique_ptr<caf::actor_system_config> config_;
  std::unique_ptr<caf::actor_system> system_;
};

} // namespace troupe::actors
