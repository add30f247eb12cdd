// The scripting commands that must work while the router runs a script. The others are in the store.

#include "server/resp/commands/script_commands.hpp"

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/pending_requests.hpp"

namespace troupe::resp {

using cluster::kill_result;
using cluster::script_kind;

cluster::typed_reply kill_reply(script_kind requested, kill_result result) {
  if (result == kill_result::killed)
    return cluster::typed_reply::ok();
  if (result == kill_result::not_busy)
    return cluster::typed_reply::error("NOTBUSY No scripts in execution right now.");
  if (result == kill_result::denied)
    return cluster::typed_reply::error("NOPERM This login is outdated, or may not kill scripts");
  const auto running = requested == script_kind::function ? script_kind::script : script_kind::function;
  return cluster::typed_reply::error(busy_error(running));
}

namespace script_handlers {
namespace {

/// Tries this node first, which runs its clients' read-only scripts, and then the leader.
template <script_kind kind>
void kill(local_context& ctx) {
  auto origin = store::make_origin(ctx.client.login.caller(), ctx.command);
  const auto result = ctx.server.node().script().kill(kind, origin);
  if (result != kill_result::not_busy || ctx.is_in_transaction)
    return ctx.reply.append(kill_reply(kind, result));
  ctx.server.node().submit(kill_request{defer_reply(ctx), kind, std::move(origin)});
}

void reply_running_function(local_context& ctx, const actors::running_script::description& function) {
  const auto elapsed = ctx.server.now() - function.started_at.since_start;
  ctx.reply.map(3);
  add_field(ctx.reply, "name", function.command[1]);
  ctx.reply.bulk("command");
  ctx.reply.array(function.command.size());
  for (const auto arg : function.command.args())
    ctx.reply.bulk(arg);
  add_field(ctx.reply, "duration_ms", elapsed / std::chrono::milliseconds(1));
}

void function_stats(local_context& ctx) {
  if (ctx.server.busy_script() == script_kind::script)
    return ctx.reply.error(busy_error(script_kind::script));
  const auto running = ctx.server.node().script().get();
  ctx.reply.map(2);
  ctx.reply.bulk("running_script");
  running && running->kind == script_kind::function ? reply_running_function(ctx, *running)
                                                    : ctx.reply.null();
  ctx.reply.bulk("engines");
  ctx.reply.map(1);
  ctx.reply.bulk("LUA");
  ctx.reply.map(2);
  add_field(ctx.reply, "libraries_count", ctx.server.node().get_stats().libraries);
  add_field(ctx.reply, "functions_count", ctx.server.node().get_stats().functions);
}

using enum store::command_flag;
using store::no_keys;

constexpr store::command_info table[] = {
    {"FUNCTION KILL", 2, kill<script_kind::function>, noscript | allow_busy | kills_script, no_keys,
     "scripting", "", "Aborts the running function, and reverts its writes."},
    {"FUNCTION STATS", 2, function_stats, noscript | allow_busy | barrier | needs_status, no_keys,
     "scripting", "",
     "Describes the function that this node is running, and counts libraries and functions."},
    {"SCRIPT KILL", 2, kill<script_kind::script>, noscript | allow_busy | kills_script, no_keys, "scripting",
     "", "Aborts the running script, and reverts its writes."},
};

} // namespace
} // namespace script_handlers

std::span<const store::command_info> script_commands() { return script_handlers::table; }

} // namespace troupe::resp
