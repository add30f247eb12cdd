#include "server/actors/router/script_watchdog.hpp"

#include "server/resp/monitoring/info.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

/// Limits what the scripts of one request can write to the server's log.
constexpr std::size_t max_script_log_bytes = 64 << 10;

} // namespace

void script_watchdog::begin_request() { current_ = {.started_at = context_.now()}; }

void script_watchdog::set_in_lua(bool is_in_lua) {
  context_.setup.script->set_heartbeat(is_in_lua ? ++heartbeats_ : 0);
}

void script_watchdog::end_request() {
  busy_.set_time(busy_.time() + (context_.now() - current_.started_at));
  if (current_.published == nullptr)
    return;
  context_.setup.script->clear();
  busy_.record_delay(context_.now());
  notify_followers(cluster::leader_idle{});
}

store::script_host::progress script_watchdog::poll(store::lua::arg_span command, std::uint64_t steps) {
  current_.steps += steps;
  const auto& setup = context_.setup;
  if (setup.options.script_step_time)
    return poll_simulated(command,
                          *setup.options.script_step_time * static_cast<std::int64_t>(current_.steps));
  const auto elapsed = context_.now() - current_.started_at;
  if (elapsed >= current_.next_yield && !current_.is_killed) {
    yield(command);
    current_.next_yield = context_.now() - current_.started_at + script_yield_interval;
  }
  return {elapsed, current_.is_killed};
}

/// A simulated clock advances only during a yield, so the script yields until the clock has caught up.
store::script_host::progress script_watchdog::poll_simulated(store::lua::arg_span command, duration elapsed) {
  if (context_.setup.hooks.run_other_actors)
    for (; elapsed >= current_.next_yield && !current_.is_killed;
         current_.next_yield += script_yield_interval)
      yield(command);
  return {elapsed, current_.is_killed};
}

void script_watchdog::yield(store::lua::arg_span command) {
  context_.setup.script->set_heartbeat(++heartbeats_);
  if (std::exchange(current_.published, command.data()) != command.data())
    context_.setup.script->publish({store::kind_of_script(command), troupe::command(command),
                                    current_.started_at, context_.state.keyspace().state().users});
  if (const auto now = context_.now(); now >= current_.next_notice_at) {
    current_.next_notice_at = now + cluster::leader_busy::interval;
    notify_followers(cluster::leader_busy{store::kind_of_script(command), now - current_.started_at});
  }
  const auto& run_others = context_.setup.hooks.run_other_actors;
  current_.is_killed = (run_others && !run_others()) || context_.setup.script->is_killed();
}

/// The Raft configuration is used because the member list may be speculative.
void script_watchdog::notify_followers(const cluster::message& message) {
  if (!context_.is_leader())
    return;
  const auto& configuration = context_.state.configuration();
  for (const auto* const ids : {&configuration.voters, &configuration.learners})
    for (const auto id : *ids)
      if (id != context_.self())
        output.push(to_router{id, message});
  flush_();
}

void script_watchdog::log(store::lua::log_level level, std::string_view message) {
  constexpr std::size_t line_overhead_bytes = 64;
  using enum store::lua::log_level;
  if (current_.logged_bytes >= max_script_log_bytes)
    return;
  message = message.substr(0, max_script_log_bytes - current_.logged_bytes);
  current_.logged_bytes += line_overhead_bytes + message.size();
  context_.host.log(
      level == warning  ? log_level::warning
      : level == notice ? log_level::info
                        : log_level::debug,
      fmt::format("script: {}{}", to_string(command{message}),
                  current_.logged_bytes < max_script_log_bytes ? "" : " (further messages suppressed)"));
}

std::string script_watchdog::info(store::lua::arg_span sections) {
  return resp::format_script_info(monitor_.current_status(), sections);
}

} // namespace troupe::actors
