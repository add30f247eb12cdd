// Redis commands that Troupe does not support. They return an explanation instead of "unknown command".

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

namespace unsupported_handlers {
namespace {

void reject_debug(local_context& ctx) {
  ctx.reply.error("ERR DEBUG command not allowed. Troupe does not implement it.");
}

void reject_shutdown(local_context& ctx) {
  ctx.reply.error("ERR SHUTDOWN is not supported. Send SIGTERM to the process, or stop the service.");
}

void reject_replication(local_context& ctx) {
  ctx.reply.error("ERR Redis replication is not supported: Troupe replicates with Raft.");
}

void reject_join(local_context& ctx) {
  ctx.reply.error("ERR TROUPE JOIN has been removed. Start the new node with an empty directory and "
                  "--initial-cluster.");
}

/// A summary that begins with "Not supported" puts a row among the refused ones in
/// server/docs/reference/commands.md.
constexpr std::string_view replication_summary = "Not supported: Troupe replicates with Raft.";

using enum store::command_flag;
using store::no_keys;

constexpr store::command_info table[] = {
    {"DEBUG", -2, reject_debug, admin | noscript | loading | stale, no_keys, "server",
     "subcommand [argument ...]", "Not supported: Troupe does not implement it."},
    {"SHUTDOWN", -1, reject_shutdown, admin | noscript | loading | stale | no_multi | allow_busy, no_keys,
     "server", "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
     "Not supported: send SIGTERM to the process, or stop the service."},
    {"FAILOVER", -1, reject_replication, admin | noscript | stale, no_keys, "server", "",
     replication_summary},
    {"REPLICAOF", 3, reject_replication, admin | noscript | stale | no_async_loading, no_keys, "server",
     "host port", replication_summary},
    {"SLAVEOF", 3, reject_replication, admin | noscript | stale | no_async_loading, no_keys, "server",
     "host port", replication_summary},
    {"TROUPE JOIN", -2, reject_join, admin | noscript | loading | stale | allow_paused, no_keys, "cluster",
     "", "Not supported: start the new node with --initial-cluster instead."},
};

} // namespace
} // namespace unsupported_handlers

std::span<const store::command_info> unsupported_commands() { return unsupported_handlers::table; }

} // namespace troupe::resp
