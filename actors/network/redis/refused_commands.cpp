// Redis commands that Troupe does not support. They return an explanation instead of "unknown command".

#include "actors/network/redis/connection.hpp"

namespace troupe::redis {

namespace {

void no_slots(call& c) { c.answer.error("ERR Hash slots are not supported: every node stores all keys."); }

void no_debug(call& c) { c.answer.error("ERR DEBUG command not allowed. Troupe does not implement it."); }

void no_shutdown(call& c) {
  c.answer.error("ERR SHUTDOWN is not supported. Send SIGTERM to the process, or stop the service.");
}

void no_replicas(call& c) {
  c.answer.error("ERR Redis replication is not supported: Troupe replicates with Raft.");
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view group,
                               std::string_view arguments, std::string_view summary) {
  return {name, arity, kv::access::connection, {}, group, arguments, summary};
}

constexpr std::string_view slots_only = "Not supported: every node stores all keys.";
constexpr std::string_view replicas_only = "Not supported: Troupe replicates with Raft.";

constexpr own_command table[] = {
    {row("ASKING", 1, "cluster", "", slots_only), no_slots},
    {row("CLUSTER COUNTKEYSINSLOT", 3, "cluster", "slot", slots_only), no_slots},
    {row("CLUSTER KEYSLOT", 3, "cluster", "key", slots_only), no_slots},

    {row("DEBUG", -2, "server", "subcommand [argument ...]", "Not supported."), no_debug},

    {row("SHUTDOWN", -1, "server", "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
         "Not supported: send SIGTERM instead."),
     no_shutdown, in_multi::refused},

    {row("FAILOVER", -1, "server", "", replicas_only), no_replicas},
    {row("PSYNC", -3, "server", "replicationid offset", replicas_only), no_replicas, in_multi::refused},
    {row("REPLICAOF", 3, "server", "host port", replicas_only), no_replicas},
    {row("SLAVEOF", 3, "server", "host port", replicas_only), no_replicas},
    {row("SYNC", 1, "server", "", replicas_only), no_replicas, in_multi::refused},
};

} // namespace

std::span<const own_command> refused_commands() { return table; }

} // namespace troupe::redis
