#pragma once

#include "actors/actor_group.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "protocol/random_source.hpp"
#include "testkit/cluster/api/usage_checks.hpp"
#include "testkit/cluster/simulation/fiber.hpp"

#include <tuple>

namespace troupe::testkit {

/// Runs the events and the actors of a simulation. Virtual time begins at 1 s, stands still while any actor
/// is runnable, and then jumps to the next event. `cluster_controls` describes the calls that it has too.
class event_loop {
 public:
  /// From where the simulation is being called. Each level allows fewer calls.
  enum class caller { test, between_messages, actor };
  /// Sets the caller until the end of a scope.
  class caller_scope {
   public:
    explicit caller_scope(const event_loop& loop, caller level = caller::actor)
        : loop_(loop), previous_(std::exchange(loop.caller_, level)) {}
    ~caller_scope() { loop_.caller_ = previous_; }
    caller_scope(const caller_scope&) = delete;
    caller_scope& operator=(const caller_scope&) = delete;

   private:
    const event_loop& loop_;
    caller previous_;
  };

  struct callbacks {
    std::function<void()> on_idle;           ///< at the end of each step
    std::function<void(std::string)> report; ///< gets the violation if time no longer advances
    std::function<void()> stop_actors;       ///< must end all actors, because they never become idle
  };
  /// @param rng  chooses among the runnable actors
  event_loop(random_source rng, callbacks owner) : rng_(rng), owner_(std::move(owner)) {}

  actors::loop_scheduler& scheduler() { return scheduler_; }
  instant now() const { return scheduler_.now(); }
  /// Schedules a callback; for the next step if `when` has passed. Those for the same instant run in order.
  void schedule_at(instant when, std::function<void()> callback);

  /// Returns the time of the next step, or `never` if no event is pending.
  instant next_event_time() const;
  /// Advances to `next_event_time` and processes the events that are due. If a callback or a hook throws,
  /// the remaining events wait for the next step, and the exception is rethrown. Throws if callbacks keep
  /// scheduling each other for the same instant.
  void step();
  void run_until(instant deadline);
  bool run_until(const std::function<bool()>& condition, instant deadline);
  /// Runs actors until all are idle. The order is random, to expose code that depends on scheduling.
  void run_until_idle();
  /// Restarts the counts by which a livelock is noticed, for a caller that has a limit of its own.
  void note_progress() { steps_this_instant_ = jobs_this_instant_ = 0; }

  /// Calls `callback` after these actors have processed `steps` more messages.
  void after_steps(const actors::actor_group& group, std::size_t steps, std::function<void()> callback);
  /// Cancels those callbacks, and returns whether there were any.
  bool cancel_countdowns(const actors::actor_group& group);

  /// Allows `suspend_handler` from now on, at the cost of two stack switches for each message.
  void allow_suspension() { allows_suspension_ = true; }
  /// Called by an actor in the middle of a message. Moves its stack to `slot`, and returns after
  /// `resume_handler`. Everything else goes on meanwhile.
  void suspend_handler(std::unique_ptr<fiber>& slot);
  /// Continues the handler in `slot`, if there is one.
  void resume_handler(std::unique_ptr<fiber>& slot);

  // ---- hooks and checks, which throw in the name of their caller

  template <class Hook>
  void set_hook(Hook& slot, Hook hook, call_name call = {}) const {
    check_may_control(call); // the old hook may be running
    slot = std::move(hook);
  }
  template <class Hook, class... Args>
  void call_hook(const Hook& hook, const Args&... args) {
    if (hook)
      call_as(caller::actor, hook, args...);
  }
  /// Checks that the caller is not inside an actor.
  void check_may_control(call_name call = {}) const;
  /// Checks that the caller may start nodes and advance time.
  void check_may_run(call_name call = {}) const;
  /// Returns the end of `interval`, if the caller may run the simulation for that long.
  instant deadline_after(duration interval, call_name call = {}) const;

 private:
  struct scheduled_event {
    instant when;
    std::uint64_t sequence = 0; ///< breaks ties in FIFO order
    std::function<void()> callback;
    trace::context cause; ///< trace context at scheduling time
    bool operator<(const scheduled_event& other) const {
      return std::tie(other.when, other.sequence) < std::tie(when, sequence);
    }
  };
  struct countdown {
    const actors::actor_group* group;
    std::size_t steps;
    std::function<void()> callback;
  };

  /// Calls a user's function. Its exception waits for the end of the step, which leaves the cluster intact.
  template <class Function, class... Args>
  void call_as(caller level, const Function& function, const Args&... args) {
    const caller_scope scope(*this, level);
    try {
      function(args...);
    } catch (...) {
      if (!callback_error_)
        callback_error_ = std::current_exception();
    }
  }
  void run_due_events();
  void run_job(std::size_t index);
  void count_step(const actors::actor_group* group);

  random_source rng_;
  callbacks owner_;
  mutable caller caller_ = caller::test;
  std::exception_ptr callback_error_;
  std::size_t nested_steps_ = 0; ///< steps whose callbacks are running
  std::vector<countdown> countdowns_;
  std::vector<scheduled_event> events_; ///< a heap, earliest first
  std::uint64_t next_event_sequence_ = 0;
  instant last_job_time_;
  std::uint64_t jobs_this_instant_ = 0;
  std::size_t steps_this_instant_ = 0;
  bool livelocked_ = false; ///< virtual time has stopped advancing
  bool allows_suspension_ = false;
  actors::loop_scheduler scheduler_{actors::time_source::virtual_time};
  std::unique_ptr<fiber> fiber_; ///< on which the next actor runs, if suspension is allowed
};

} // namespace troupe::testkit
