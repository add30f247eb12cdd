#include "server/router/script_watchdog.hpp"

#include "server/cluster/session.hpp"
#include "server/resp/commands/script_commands.hpp"
#include "server/resp/monitoring/info.hpp"

#include <fmt/format.h>

namespace troupe::router {

namespace {

/// Limits what the scripts of one request can write to the server's log.
constexpr std::size_t max_script_log_bytes = 64 << 10;

} // namespace

script_watchdog::script_watchdog(context& node, const cluster_monitor& monitor)
    : context_(node), monitor_(monitor), last_kill_id_(cluster::initial_request_id(node.setup.session)) {}

// ---- a script on this node

void script_watchdog::begin_request() { current_ = {.started_at = context_.update_time()}; }

void script_watchdog::set_in_lua(bool is_in_lua) {
  context_.setup.script->set_heartbeat(is_in_lua ? ++heartbeats_ : 0);
}

void script_watchdog::end_request() {
  context_.busy.time += context_.update_time() - current_.started_at;
  if (current_.published == nullptr)
    return;
  context_.setup.script->clear();
  context_.busy.last_delay = context_.now();
  notify_followers(cluster::leader_idle{});
}

store::script_host::progress script_watchdog::poll(store::lua::arg_span command, std::uint64_t steps) {
  current_.steps += steps;
  const auto& setup = context_.setup;
  if (setup.options.script_step_time)
    return poll_simulated(command,
                          *setup.options.script_step_time * static_cast<std::int64_t>(current_.steps));
  const auto elapsed = context_.update_time() - current_.started_at;
  if (elapsed >= current_.next_yield && !current_.is_killed) {
    yield(command);
    current_.next_yield = context_.update_time() - current_.started_at + actors::script_yield_interval;
  }
  return {elapsed, current_.is_killed};
}

/// Withdraws the published script, and returns whether it was killed. The peer network actor has a thread of
/// its own, and may have promised a kill since the last yield.
bool script_watchdog::end_script() {
  current_.is_killed |= current_.published != nullptr && context_.setup.script->withdraw();
  return current_.is_killed;
}

/// A simulated clock advances only during a yield, so the script yields until the clock has caught up.
store::script_host::progress script_watchdog::poll_simulated(store::lua::arg_span command, duration elapsed) {
  if (context_.actor.yield)
    for (; elapsed >= current_.next_yield && !current_.is_killed;
         current_.next_yield += actors::script_yield_interval)
      yield(command);
  return {elapsed, current_.is_killed};
}

void script_watchdog::yield(store::lua::arg_span command) {
  context_.setup.script->set_heartbeat(++heartbeats_);
  if (std::exchange(current_.published, command.data()) != command.data())
    context_.setup.script->publish({store::kind_of_script(command), troupe::command(command),
                                    current_.started_at, context_.state.keyspace().state().users});
  if (const auto now = context_.update_time(); now >= current_.next_notice_at) {
    current_.next_notice_at = now + cluster::leader_busy::interval;
    notify_followers(cluster::leader_busy{store::kind_of_script(command), now - current_.started_at});
  }
  const bool is_stopping = context_.actor.yield && !context_.actor.yield(std::exchange(context_.out, {}));
  current_.is_killed = is_stopping || context_.setup.script->is_killed();
}

/// On the leader, sends the message to all other nodes. The Raft configuration is used because the member
/// list may be speculative.
void script_watchdog::notify_followers(const cluster::message& message) {
  if (!context_.is_leader())
    return;
  const auto& configuration = context_.state.configuration();
  for (const auto* const ids : {&configuration.voters, &configuration.learners})
    for (const auto id : *ids)
      if (id != context_.self())
        context_.send(id, message);
}

void script_watchdog::log(store::lua::log_level level, std::string_view message) {
  constexpr std::size_t line_overhead_bytes = 64;
  using enum store::lua::log_level;
  if (current_.logged_bytes >= max_script_log_bytes)
    return;
  message = message.substr(0, max_script_log_bytes - current_.logged_bytes);
  current_.logged_bytes += line_overhead_bytes + message.size();
  context_.host.log(
      level == warning  ? actors::log_level::warning
      : level == notice ? actors::log_level::info
                        : actors::log_level::debug,
      fmt::format("script: {}{}", to_string(command{message}),
                  current_.logged_bytes < max_script_log_bytes ? "" : " (further messages suppressed)"));
}

std::string script_watchdog::info(store::lua::arg_span sections) {
  return resp::format_script_info(monitor_.current_status(), sections);
}

std::size_t script_watchdog::count_receivers(std::string_view channel, bool is_sharded) {
  return frontend() ? frontend()->count_receivers(channel, is_sharded) : 0;
}

// ---- a script on the leader

/// Records that the leader runs a script. Ignores a deposed leader, whose router cannot learn of that during
/// a script, and whose script delays no other node.
void script_watchdog::on_leader_busy(replica_id from, const cluster::leader_busy& busy) {
  if (from != context_.soft_state.leader)
    return;
  const auto now = context_.busy.last_delay = context_.now();
  const auto elapsed = std::clamp(busy.elapsed, duration::zero(), now.since_start);
  context_.responses.add_remote_script({busy.kind, now - elapsed, now + 4 * cluster::leader_busy::interval});
}

void script_watchdog::on_leader_idle(replica_id from) {
  if (from == context_.soft_state.leader)
    context_.responses.add_remote_script({});
}

void script_watchdog::forward_kill(const resp::kill_request& kill) {
  if (!context_.has_leader() || context_.is_leader())
    return context_.responses.add_reply(kill.key,
                                        resp::kill_reply(kill.kind, cluster::kill_result::not_busy));
  kills_.emplace(++last_kill_id_, pending_kill{kill, context_.now() + context_.request_timeout()});
  context_.send(context_.soft_state.leader, cluster::kill_script{last_kill_id_, kill.kind, kill.origin});
}

void script_watchdog::on_kill_response(const cluster::kill_response& response) {
  if (const auto found = kills_.extract(response.id))
    context_.responses.add_reply(found.mapped().request.key,
                                 resp::kill_reply(found.mapped().request.kind, response.result));
}

void script_watchdog::check_kill_timeouts() {
  while (!kills_.empty() && kills_.begin()->second.deadline <= context_.now())
    context_.responses.add_error(kills_.extract(kills_.begin()).mapped().request.key,
                                 "TIMEOUT The leader did not respond. Its script may or may not be killed.");
}

} // namespace troupe::router
