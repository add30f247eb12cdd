// The event loop: time jumps to the next event, then actors run until all are idle.

#include "testkit/cluster/virtual_cluster.hpp"

#include <algorithm>
#include <utility>

namespace troupe::testkit {

namespace {

/// Livelock limit: consecutive steps that do not advance time.
constexpr std::size_t max_steps_per_instant = 10'000;
/// Livelock limit: more actor jobs than any legitimate message burst needs.
constexpr std::uint64_t max_jobs_per_instant = 5'000'000;

} // namespace

instant virtual_cluster::now() const { return system_->scheduler().now(); }

void virtual_cluster::schedule_at(instant when, std::function<void()> callback) {
  events_.push_back({std::max(when, now()), next_event_sequence_++, std::move(callback), trace::current});
  std::push_heap(events_.begin(), events_.end());
}

void virtual_cluster::schedule_for(replica_id id, instant when, std::function<void()> callback) {
  const auto& node = find(id);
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
  const auto timer = system_->scheduler().next_timer();
  return events_.empty() ? timer : std::min(timer, events_.front().when);
}

void virtual_cluster::step() {
  const auto next_time = next_event_time();
  if (next_time == never)
    return;
  steps_this_instant_ = next_time > now() ? 0 : steps_this_instant_ + 1;
  if (steps_this_instant_ > max_steps_per_instant) {
    livelocked_ = true;
    return add_violation("no livelock: a timer keeps firing for a deadline in the past");
  }
  system_->scheduler().advance_to(std::max(next_time, now()));
  while (!events_.empty() && events_.front().when <= now()) {
    std::pop_heap(events_.begin(), events_.end());
    const auto callback = std::move(events_.back().callback);
    const trace::context_scope trace_scope(events_.back().cause);
    events_.pop_back();
    callback();
  }
  run_until_idle();
  for (auto& node : nodes_)
    if (node.process)
      node.process->on_idle();
}

/// Runs actors until all are idle. The order is random, to expose code that depends on scheduling.
void virtual_cluster::run_until_idle() {
  auto& loop = system_->scheduler();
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
  if (!options_.routers_take_time)
    return system_->scheduler().run_job(index);
  if (!fiber_)
    fiber_ = std::make_unique<fiber>();
  const trace::context_scope trace_scope(trace::current);
  fiber_->run([this, index] { system_->scheduler().run_job(index); });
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
    callback();
}

void virtual_cluster::run_until(instant deadline) {
  while (next_event_time() <= deadline)
    step();
  system_->scheduler().advance_to(deadline);
}

bool virtual_cluster::run_until(const std::function<bool()>& condition, instant deadline) {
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
  return run_until([this] { return established_leader().has_value(); }, now() + timeout) ? *leader()
                                                                                         : no_replica;
}

} // namespace troupe::testkit
