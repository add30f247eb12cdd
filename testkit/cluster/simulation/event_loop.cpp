#include "testkit/cluster/simulation/event_loop.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

namespace {

/// Livelock limit: consecutive steps that do not advance time.
constexpr std::size_t max_steps_per_instant = 10'000;
/// Livelock limit: more actor jobs than any legitimate message burst needs.
constexpr std::uint64_t max_jobs_per_instant = 5'000'000;
/// Livelock limit: callbacks that others have scheduled for their own instant.
constexpr std::size_t max_chained_events = 1'000'000;

} // namespace

void event_loop::schedule_at(instant when, std::function<void()> callback) {
  check_usage(callback != nullptr, "the callback is empty");
  check_usage(when != never, "the callback would never be called");
  events_.push_back({std::max(when, now()), next_event_sequence_++, std::move(callback), trace::current});
  std::push_heap(events_.begin(), events_.end());
}

instant event_loop::next_event_time() const {
  if (livelocked_)
    return never;
  const auto timer = scheduler_.next_timer();
  return events_.empty() ? timer : std::min(timer, events_.front().when);
}

void event_loop::step() {
  check_may_run();
  const auto next_time = next_event_time();
  if (next_time == never)
    return;
  check_deadline(next_time);
  steps_this_instant_ = next_time > now() ? 0 : steps_this_instant_ + 1;
  if (steps_this_instant_ > max_steps_per_instant) {
    livelocked_ = true;
    return owner_.report("no livelock: a timer keeps firing for a deadline in the past");
  }
  scheduler_.advance_to(std::max(next_time, now()));
  run_due_events();
  run_until_idle();
  owner_.on_idle();
  if (callback_error_)
    std::rethrow_exception(std::exchange(callback_error_, nullptr));
}

void event_loop::run_due_events() {
  ++nested_steps_;
  auto allowance = events_.size() + max_chained_events;
  while (!callback_error_ && !events_.empty() && events_.front().when <= now()) {
    std::pop_heap(events_.begin(), events_.end());
    const auto event = std::move(events_.back());
    events_.pop_back();
    const trace::context_scope trace_scope(event.cause);
    call_as(caller::test, [&] {
      check_usage(allowance > 0, "callbacks keep scheduling each other for the same instant", "schedule_at");
      --allowance;
      event.callback();
    });
  }
  --nested_steps_;
}

void event_loop::run_until_idle() {
  if (last_job_time_ != now())
    jobs_this_instant_ = 0;
  last_job_time_ = now();
  while (const auto runnable = scheduler_.runnable()) {
    const auto job = runnable == 1 ? 0 : rng_.below(runnable);
    const actors::actor_group* counted = nullptr;
    for (const auto& pending : countdowns_)
      if (scheduler_.is_job_of(job, pending.group->actors()))
        counted = pending.group;
    run_job(job);
    if (counted)
      count_step(counted);
    if (++jobs_this_instant_ == max_jobs_per_instant) { // they would keep virtual time from advancing
      owner_.report(
          fmt::format("no livelock: stopping all replicas after {} actor steps without time advancing",
                      jobs_this_instant_));
      owner_.stop_actors();
    }
  }
}

void event_loop::run_job(std::size_t index) {
  const caller_scope scope(*this);
  if (!allows_suspension_)
    return scheduler_.run_job(index);
  if (!fiber_)
    fiber_ = std::make_unique<fiber>();
  const trace::context_scope trace_scope(trace::current);
  fiber_->run([this, index] { scheduler_.run_job(index); });
}

/// A real event loop runs the other actors on top of the router's stack. Here each busy router keeps a stack
/// of its own, so that the routers of several nodes can finish, or crash, in any order.
void event_loop::suspend_handler(std::unique_ptr<fiber>& slot) {
  slot = std::move(fiber_);
  slot->suspend();
}

void event_loop::resume_handler(std::unique_ptr<fiber>& slot) {
  if (!slot)
    return;
  const trace::context_scope trace_scope(trace::current);
  const caller_scope scope(*this);
  auto idle = std::exchange(fiber_, std::move(slot));
  fiber_->resume();
  if (!fiber_) // the handler is suspended again
    fiber_ = std::move(idle);
}

void event_loop::after_steps(const actors::actor_group& group, std::size_t steps,
                             std::function<void()> callback) {
  check_usage(steps > 0, "steps must be at least 1");
  check_usage(callback != nullptr, "the callback is empty");
  countdowns_.push_back({&group, steps, std::move(callback)});
}

bool event_loop::cancel_countdowns(const actors::actor_group& group) {
  return std::erase_if(countdowns_, [&](const countdown& pending) { return pending.group == &group; }) > 0;
}

void event_loop::count_step(const actors::actor_group* group) {
  std::vector<std::function<void()>> due;
  for (auto& pending : countdowns_)
    if (pending.group == group && --pending.steps == 0)
      due.push_back(std::move(pending.callback));
  std::erase_if(countdowns_, [](const countdown& pending) { return pending.steps == 0; });
  for (const auto& callback : due)
    call_as(caller::between_messages, callback);
}

void event_loop::run_until(instant deadline) {
  check_may_run();
  check_deadline(deadline);
  steps_this_instant_ = 0; // the caller may run one instant any number of times
  while (next_event_time() <= deadline)
    step();
  scheduler_.advance_to(deadline);
}

bool event_loop::run_until(const std::function<bool()>& condition, instant deadline) {
  check_may_run();
  check_deadline(deadline);
  check_usage(condition != nullptr, "the condition is empty");
  // On links without delay, any number of requests takes no time.
  steps_this_instant_ = jobs_this_instant_ = 0;
  while (!condition()) {
    if (next_event_time() > deadline) {
      run_until(deadline);
      return condition();
    }
    step();
  }
  return true;
}

void event_loop::check_may_control(call_name call) const {
  check_usage(caller_ != caller::actor, "a hook or a state machine cannot call this; use schedule_at", call);
}

void event_loop::check_may_run(call_name call) const {
  constexpr std::size_t max_nested_steps = 100; // protects the stack
  check_may_control(call);
  check_usage(caller_ == caller::test, "a callback of after_steps cannot call this; use schedule_at", call);
  check_usage(nested_steps_ < max_nested_steps, "too many callbacks are running the cluster at once", call);
}

instant event_loop::deadline_after(duration interval, call_name call) const {
  check_may_run(call);
  check_duration("the time", interval, {}, max_virtual_time - now().since_start, call);
  return now() + interval;
}

} // namespace troupe::testkit
