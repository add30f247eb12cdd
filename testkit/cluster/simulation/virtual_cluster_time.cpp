// The event loop: time jumps to the next event, then actors run until all are idle.

#include "testkit/cluster/simulation/virtual_cluster.hpp"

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

instant virtual_cluster::now() const { return scheduler_.now(); }

void virtual_cluster::schedule_at(instant when, std::function<void()> callback) {
  check_usage(callback != nullptr, "the callback is empty");
  check_usage(when != never, "the callback would never be called");
  events_.push_back({std::max(when, now()), next_event_sequence_++, std::move(callback), trace::current});
  std::push_heap(events_.begin(), events_.end());
}

void virtual_cluster::schedule_for(replica_id id, instant when, std::function<void()> callback) {
  const auto& node = find(id);
  check_usage(callback != nullptr, "the callback is empty");
  schedule_at(when, [&node, incarnation = node.incarnation, action = std::move(callback)] {
    if (node.process && node.incarnation == incarnation)
      action();
  });
}

wall_time virtual_cluster::true_wall_time() const {
  constexpr std::chrono::milliseconds epoch{1'700'000'000'000};
  return {(epoch + std::chrono::floor<std::chrono::milliseconds>(now().since_start)).count()};
}

instant virtual_cluster::next_event_time() const {
  if (livelocked_)
    return never;
  const auto timer = scheduler_.next_timer();
  return events_.empty() ? timer : std::min(timer, events_.front().when);
}

void virtual_cluster::step() {
  check_may_run();
  const auto next_time = next_event_time();
  if (next_time == never)
    return;
  check_deadline(next_time);
  steps_this_instant_ = next_time > now() ? 0 : steps_this_instant_ + 1;
  if (steps_this_instant_ > max_steps_per_instant) {
    livelocked_ = true;
    return add_violation("no livelock: a timer keeps firing for a deadline in the past");
  }
  scheduler_.advance_to(std::max(next_time, now()));
  run_due_events();
  run_until_idle();
  for (auto& node : nodes_)
    if (node.process)
      node.process->on_idle();
  if (callback_error_)
    std::rethrow_exception(std::exchange(callback_error_, nullptr));
}

void virtual_cluster::run_due_events() {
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

/// Runs actors until all are idle. The order is random, to expose code that depends on scheduling.
void virtual_cluster::run_until_idle() {
  auto& loop = scheduler_;
  if (last_job_time_ != now())
    jobs_this_instant_ = 0;
  last_job_time_ = now();
  while (const auto runnable = loop.runnable()) {
    const auto job = runnable == 1 ? 0 : scheduler_rng_.below(runnable);
    virtual_node* job_owner = nullptr;
    if (countdowns_ > 0)
      for (auto& node : nodes_)
        if (!node.countdowns.empty() && loop.is_job_of(job, node.actors()->actors()))
          job_owner = &node;
    run_job(job);
    if (job_owner)
      count_step(*job_owner);
    if (++jobs_this_instant_ == max_jobs_per_instant)
      stop_on_livelock();
  }
}

void virtual_cluster::run_job(std::size_t index) {
  const caller_scope scope(*this, caller::actor);
  if (!options_.routers_take_time)
    return scheduler_.run_job(index);
  if (!fiber_)
    fiber_ = std::make_unique<fiber>();
  const trace::context_scope trace_scope(trace::current);
  fiber_->run([this, index] { scheduler_.run_job(index); });
}

/// A real event loop runs the other actors on top of the router's stack. Here each busy router keeps a stack
/// of its own, so that the routers of several nodes can finish, or crash, in any order.
bool virtual_cluster::keep_router_busy(virtual_node& node, duration length) {
  const trace::context_scope unrelated_to_router({});
  const auto routers_record = std::exchange(trace::unfinished, {});
  for (bool is_done = false; !is_done && node.is_alive; is_done = !node.is_suspended(node_thread::router)) {
    schedule_for(node.id, now() + length, [this, &node] { continue_router(node); });
    node.busy_router = std::move(fiber_);
    node.busy_router->suspend();
  }
  trace::unfinished = routers_record;
  return node.is_alive;
}

void virtual_cluster::continue_router(virtual_node& node) {
  if (!node.busy_router)
    return;
  const trace::context_scope trace_scope(trace::current);
  const caller_scope scope(*this, caller::actor);
  auto idle = std::exchange(fiber_, std::move(node.busy_router));
  fiber_->resume();
  if (!fiber_) // the router is busy again
    fiber_ = std::move(idle);
}

void virtual_cluster::count_step(virtual_node& node) {
  std::vector<std::function<void()>> due;
  for (auto& pending : node.countdowns)
    if (--pending.steps == 0)
      due.push_back(std::move(pending.callback));
  countdowns_ -= std::erase_if(node.countdowns, [](const auto& pending) { return pending.steps == 0; });
  for (const auto& callback : due)
    call_as(caller::between_messages, callback);
}

void virtual_cluster::run_until(instant deadline) {
  check_may_run();
  check_deadline(deadline);
  steps_this_instant_ = 0; // the caller may run one instant any number of times
  while (next_event_time() <= deadline)
    step();
  scheduler_.advance_to(deadline);
}

bool virtual_cluster::run_until(const std::function<bool()>& condition, instant deadline) {
  check_may_run();
  check_deadline(deadline);
  check_usage(condition != nullptr, "the condition is empty");
  steps_this_instant_ = jobs_this_instant_ =
      0; // on links without delay, any number of requests takes no time
  while (!condition()) {
    if (next_event_time() > deadline) {
      run_until(deadline);
      return condition();
    }
    step();
  }
  return true;
}

replica_id virtual_cluster::elect(duration timeout) {
  return run_until([this] { return established_leader().has_value(); }, deadline_after(timeout)) ? *leader()
                                                                                                 : no_replica;
}

} // namespace troupe::testkit
