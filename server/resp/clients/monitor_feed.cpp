#include "server/resp/clients/monitor_feed.hpp"

#include "protocol/quote.hpp"
#include "server/resp/access/redaction.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

void monitor_feed::add(connection& client) {
  client.is_monitor = true;
  monitors_.emplace(client.id(), &client);
}

void monitor_feed::remove(connection& client) {
  client.is_monitor = false;
  monitors_.erase(client.id());
}

void monitor_feed::show(const connection& from, const store::command_info& command, arg_span args,
                        std::size_t position) {
  if (is_empty() || command.has(store::command_flag::admin))
    return;
  if (command.has(store::command_flag::sensitive))
    return push(from.session.database, from.address(), redact(command, args).args());
  push(from.session.database, from.address(), args);
  if (!command.has(store::command_flag::calls_script))
    return;
  const auto& calls = from.requests.script_calls;
  for (auto call = std::ranges::lower_bound(calls, position, {}, &store::command_executed::position);
       call != calls.end() && call->position == position; ++call)
    push(call->database, "lua", call->command.args());
}

void monitor_feed::push(int database, std::string_view source, arg_span args) {
  // Quoting makes a byte up to four, and the line is copied as it grows. Monitors must not miss it
  // unknowingly.
  constexpr std::size_t expansion = 12;
  if (const auto bytes = command_memory(args);
      bytes >= large_request_bytes &&
      node_.budget().level_after(expansion * bytes) != store::memory_level::ok) {
    for (const auto& [id, monitor] : monitors_)
      clients_.disconnect(*monitor, client_limit::node_memory);
    return;
  }
  const auto time = node_.unix_time();
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(time);
  auto line = fmt::format("+{}.{:06} [{} {}]", seconds.count(), (time - seconds).count(), database, source);
  for (const auto arg : args)
    (line += ' ') += quote_bytes(arg);
  line += "\r\n";
  const auto message = clients_.messages().make(std::move(line));
  for (const auto& [id, monitor] : monitors_)
    clients_.push(*monitor, message);
}

} // namespace troupe::resp
