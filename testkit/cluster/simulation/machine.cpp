#include "testkit/cluster/simulation/machine.hpp"

#include "protocol/invariant.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

#include <fmt/ranges.h>

namespace troupe::testkit {

namespace {

std::vector<caf::actor> actors_on(const actors::actor_group& node, node_thread thread) {
  using enum actors::actor_kind;
  if (thread == node_thread::router && node.actor(applier)) // it has the state machine of a node
    return {node.actor(applier)};
  if (thread != node_thread::raft)
    return {node.actor(thread == node_thread::router ? router : network)};
  std::vector<caf::actor> group{node.actor(raft), node.actor(log_store)};
  if (node.actor(peer_network))
    group.push_back(node.actor(peer_network));
  return group;
}

} // namespace

// ---- starting and stopping

void machine::start() {
  sim_.loop().check_may_run();
  if (process_ || !try_start() || !actors())
    return;
  on_actors_started();
  sim_.loop().run_until_idle();
}

void machine::on_actors_started() {
  is_flush_scheduled_ = false;
  storage.undo_damage = nullptr; // any damage was in obsolete data
  if (sim_.options().checks_raft)
    sim_.checks().on_start(view_of(actors()->core()), is_alive_);
  trace_start();
  suspend_storage();
}

bool machine::try_start() {
  ++incarnation_;
  is_alive_ = true;
  std::string reason;
  try {
    const event_loop::caller_scope scope(sim_.loop());
    process_ = sim_.program().make_process(*this);
    return true;
  } catch (const disk::disk_error& error) {
    sim_.trace().event("refuse", traced_name(), error.what());
    reason = error.what();
  } catch (const invariant_violation& violation) {
    sim_.add_violation(fmt::format("restart succeeds: {}: {}", to_string(id), violation.what()));
    return is_alive_ = false;
  } catch (...) { // from the user's `make_state`
    is_alive_ = false;
    log_.reset();
    throw;
  }
  is_alive_ = false;
  if (storage.has_failed() || storage.has_lost_power()) {
    storage.end_process();
    return false;
  }
  if (const auto undo = std::exchange(storage.undo_damage, nullptr)) {
    undo();
    return try_start();
  }
  if (sim_.program().on_refused_start(*this, reason))
    return false;
  storage.durable = {}; // avoids follow-up violations about the lost data
  sim_.add_violation(fmt::format("restart succeeds: {}: {}", to_string(id), reason));
  return false;
}

/// Lets the actors exit. This repeats if a callback of `after_steps` has suspended one of them meanwhile.
void machine::stop_actors() {
  auto& loop = sim_.loop();
  auto& group = *actors();
  const auto handles = group.actors();
  group.stop();
  loop.cancel_countdowns(group);
  do {
    is_paused_ = false;
    stalled_.clear();
    loop.resume_handler(busy_router_); // its stack must unwind before the process is destroyed
    loop.scheduler().resume(handles);
    loop.run_until_idle();
  } while (loop.cancel_countdowns(group) || loop.scheduler().is_any_paused(handles));
}

void machine::crash() {
  sim_.loop().check_may_control();
  if (!process_)
    return;
  sim_.trace().event("crash", traced_name());
  is_alive_ = false;
  if (actors()) {
    log_->abort_sync();
    stop_actors();
  }
  process_.reset();
  log_.reset();
  storage.end_process();
  sim_.checks().leases.on_crash(member);
  trace_conditions();
}

void machine::shut_down() {
  sim_.loop().check_may_control();
  if (delays_log_store())
    flush_storage();
  if (actors())
    log_->close();
  if (actors() && is_alive_)
    process_->on_shut_down();
  crash();
}

void machine::defer_crash(std::function<void()> then) {
  is_alive_ = false;
  schedule_after({}, [this, next = std::move(then)] {
    crash();
    if (next)
      next();
  });
}

void machine::on_fatal(const std::string& reason) {
  if (!sim_.program().on_fatal(*this, reason) && !storage.has_failed() && !storage.has_lost_power())
    sim_.add_violation(fmt::format("no unexpected shutdown: {}: {}", to_string(id), reason));
  if (storage.has_failed())
    trace_fault(reason);
  defer_crash();
}

// ---- suspending

void machine::pause() {
  sim_.loop().check_may_control();
  const auto& group = running_actors();
  if (std::exchange(is_paused_, true))
    return;
  sim_.trace().event("pause", traced_name());
  sim_.loop().scheduler().pause(group.actors());
}

void machine::resume() {
  sim_.loop().check_may_control();
  if (!is_paused_ && stalled_.empty())
    return;
  if (std::exchange(is_paused_, false))
    sim_.trace().event("resume", traced_name());
  stalled_.clear();
  resume_actors();
}

void machine::stall(node_thread thread) {
  sim_.loop().check_may_control();
  const auto& group = running_actors();
  check_usage(thread >= node_thread::clients && thread <= node_thread::raft, "there is no such thread");
  if (stalled_.insert(thread).second)
    sim_.loop().scheduler().pause(actors_on(group, thread));
  trace_conditions();
}

void machine::end_stall(node_thread thread) {
  sim_.loop().check_may_control();
  if (stalled_.erase(thread) > 0 && !is_paused_)
    resume_actors();
}

void machine::resume_actors() {
  trace_conditions();
  sim_.loop().scheduler().resume(actors()->actors());
  for (const auto thread : stalled_)
    sim_.loop().scheduler().pause(actors_on(*actors(), thread));
  sim_.loop().run_until_idle(); // a resumed process handles its timers before it reads its sockets
  if (process_)
    process_->read_queued_input();
  suspend_storage();
}

void machine::after_steps(std::size_t steps, std::function<void()> callback) {
  sim_.loop().after_steps(running_actors(), steps, std::move(callback));
}

bool machine::keep_router_busy(duration length) {
  const trace::context_scope unrelated_to_router({});
  const auto routers_record = std::exchange(trace::unfinished, {});
  for (bool is_done = false; !is_done && is_alive_; is_done = !is_suspended(node_thread::router)) {
    schedule_after(length, [this] { sim_.loop().resume_handler(busy_router_); });
    sim_.loop().suspend_handler(busy_router_);
  }
  trace::unfinished = routers_record;
  return is_alive_;
}

// ---- services for the process

void machine::schedule_after(duration delay, std::function<void()> callback) {
  sim_.schedule_at(sim_.now() + delay, [this, owner = incarnation_, action = std::move(callback)] {
    if (process_ && incarnation_ == owner)
      action();
  });
}

actors::host machine::make_host() {
  return {.log = std::bind_front(&machine::log, this),
          .fatal = std::bind_front(&machine::on_fatal, this),
          .clock = &clock,
          .recorder = sim_.trace().recorder(),
          .self = member,
          .wall_clock = [this] { return clock.wall(sim_.now()); }};
}

void machine::log(actors::log_level level, const std::string& text) {
  sim_.loop().call_hook(sim_.on_log_, id, level, text);
}

replica_view machine::view_of(const raft::core& core) const {
  return {member, core, storage.durable, clock, sim_.now()};
}

void machine::after_step(const raft::core& core, const raft::effects& effects) {
  ++sim_.steps_;
  if (sim_.options().checks_raft)
    sim_.checks().on_step(view_of(core), effects);
  if (effects.input_error)
    last_rejection = effects.input_error;
  sim_.loop().call_hook(sim_.on_step_, id, effects);
  if (has_clock_jumped_ && effects.next_deadline != never) {
    // Every tick leads to another step, so duplicates would accumulate for ever.
    const auto when = clock.from_local(effects.next_deadline);
    if (std::exchange(next_tick_, when) != when || when <= sim_.now())
      sim_.schedule_at(when, [this] { tick_raft(); });
  }
  if (!effects.write.empty())
    schedule_flush();
}

void machine::check_message(replica_id to, const peer_message& message) {
  if (!sim_.options().checks_raft)
    return;
  sim_.checks().on_send(view_of(running_actors().core()), to, message);
  sim_.loop().call_hook(sim_.on_message_, member, to, message);
}

// ---- the clock

void machine::advance_clock(duration amount) {
  sim_.loop().check_may_control();
  check_duration("the amount", amount, {}, max_clock_error - clock.to_local(sim_.now()).since_start);
  trace_fault(fmt::format("its clock jumps by {:.3f} s", in_seconds(amount)));
  clock.jump(amount, sim_.now());
  has_clock_jumped_ = true;
  tick_raft();
  sim_.loop().run_until_idle();
}

void machine::tick_raft() {
  if (const auto* const group = actors())
    actors::tell(group->consensus().raft, actors::raft_tick{never});
}

// ---- the disk

void machine::create_disk() {
  if (const auto& options = sim_.options(); options.durable)
    storage.format(options.seed, id, {member, options.members->voters});
}

actors::storage& machine::open_log(const std::string& cluster_name) {
  const disk::log_identity identity{member, sim_.options().members->voters, cluster_name};
  log_ = std::make_unique<virtual_log>(sim_, *this, identity);
  return *log_;
}

void machine::wipe() {
  trace_fault("its disk is wiped");
  storage.forget();
  create_disk();
}

void machine::change_member(replica_id raft_id) {
  sim_.checks().on_storage_lost(std::exchange(member, raft_id), storage.forget());
}

void machine::restore_disk(virtual_disk copy) {
  storage.files();
  check_is_down();
  const auto state = read_stored_log(copy, member);
  sim_.checks().on_storage_lost(member, storage.forget());
  trace_fault("its disk is replaced with an older copy");
  storage.disk.emplace(std::move(copy));
  storage.durable.apply(as_write(state));
}

bool machine::try_flip_bit(std::uint64_t selector, call_name call) {
  storage.files(call);
  check_is_down(call);
  const auto file = storage.flip_bit(member, selector);
  if (file)
    trace_fault("a bit flips in " + *file);
  return file.has_value();
}

bool machine::try_zero_log_tail(call_name call) {
  storage.files(call);
  sim_.loop().check_may_control(call);
  if (process_) // a crash would not do
    throw_usage_error(call, fmt::format("{} is running; call shut_down first", to_string(id)));
  const bool is_zeroed = storage.zero_log_tail(member);
  if (is_zeroed)
    trace_fault("the end of its log is zeroed");
  return is_zeroed;
}

// ---- latency. Unless the log syncs in the background, it is simulated by suspending the log store actor.

void machine::set_storage_latency(duration latency) {
  sim_.loop().check_may_control();
  check_duration("the latency", latency, {}, max_delay);
  if (std::exchange(storage.latency, latency) > latency)
    flush_storage(); // pending writes must not keep the old, higher latency
  trace_conditions();
  suspend_storage();
  schedule_flush();
}

bool machine::delays_log_store() const {
  return !sim_.options().syncs_in_background && storage.latency > duration::zero();
}

void machine::suspend_storage() {
  if (actors() && !is_paused_ && delays_log_store())
    sim_.loop().scheduler().pause({actors()->actor(actors::actor_kind::log_store)});
}

void machine::schedule_flush() {
  if (delays_log_store() && !std::exchange(is_flush_scheduled_, true))
    schedule_after(storage.latency, [this] { flush_storage(); });
}

/// Completes all pending writes as one batch.
void machine::flush_storage() {
  is_flush_scheduled_ = false;
  if (!actors())
    return;
  if (sim_.options().syncs_in_background)
    return log_->finish_sync();
  if (is_suspended(node_thread::raft)) // `resume` completes the writes
    return;
  sim_.loop().scheduler().resume({actors()->actor(actors::actor_kind::log_store)});
  sim_.loop().run_until_idle();
  suspend_storage();
}

// ---- inspection

actors::actor_group& machine::running_actors(call_name call) const {
  if (auto* const group = actors())
    return *group;
  const auto& found = sim_.violations();
  throw_usage_error(call, fmt::format("{} is {}{}", to_string(id),
                                      process_ ? "waiting to join its cluster" : "not running",
                                      found.empty() ? "" : "; the first violation is " + found.front()));
}

void machine::check_is_down(call_name call) const {
  sim_.loop().check_may_control(call);
  if (process_)
    throw_usage_error(call, fmt::format("{} is running; call crash or shut_down first", to_string(id)));
}

std::uint64_t machine::checksum() const {
  running_actors();
  check_usage(!busy_router_, "the router is in the middle of a script, or of a call of the state machine");
  const event_loop::caller_scope scope(sim_.loop());
  return process_->checksum();
}

// ---- tracing

/// Includes the log, which earlier records do not tell: it may be a drill's, or have lost writes.
void machine::trace_start() {
  auto* const recorder = sim_.trace().recorder();
  if (!recorder)
    return;
  const auto& entries = actors()->core().log();
  std::vector<std::string> runs;
  for (auto first = entries.first_index(); first <= entries.last_index();) {
    const auto term = entries.term_at(first).value();
    const auto next = entries.last_index_of_term(term).value() + 1;
    runs.push_back(
        fmt::format(R"({{"first":{},"count":{},"term":{}}})", first.value, next - first, term.value));
    first = next;
  }
  recorder->record_event(
      "start", traced_name(), "", sim_.now(),
      fmt::format(R"({{"snapshot":{},"log":[{}]}})", entries.base_index().value, fmt::join(runs, ",")));
}

void machine::trace_fault(std::string_view text) {
  if (sim_.trace().recorder())
    sim_.trace().note("fault", fmt::format("{}: {}", traced_name(), text));
}

void machine::trace_conditions() {
  auto& output = sim_.trace();
  if (!output.recorder())
    return;
  const auto name = traced_name();
  std::vector<std::string_view> threads;
  for (const auto thread : stalled_)
    threads.emplace_back(thread == node_thread::raft     ? "raft"
                         : thread == node_thread::router ? "router"
                                                         : "clients");
  const bool is_slow = storage.latency > sim_.options().storage_latency;
  const auto skew = clock.skew.count();
  output.condition("slow disk of " + name,
                   is_slow ? fmt::format("{:.3f} ms", 1e3 * in_seconds(storage.latency)) : "");
  output.condition("small disk of " + name,
                   storage.is_small() ? fmt::format("{} bytes", storage.disk->capacity()) : "");
  output.condition("clock skew of " + name, skew != 0 ? fmt::format("{} ms", skew) : "");
  output.condition("stall of " + name, fmt::format("{}", fmt::join(threads, ", ")));
}

} // namespace troupe::testkit
