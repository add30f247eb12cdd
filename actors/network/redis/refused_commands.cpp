// Commands of Redis that have no place here. Their errors say why, and not that they are unknown.

#include "actors/network/redis/connection.hpp"

namespace troupe::redis {

namespace {

void no_slots(call& c) { c.answer.error("ERR Keys belong to no slots here: every server has all of them."); }

void no_debug(call& c) { c.answer.error("ERR DEBUG command not allowed. This server has none."); }

void no_shutdown(call& c) {
  c.answer.error("ERR Clients can't stop this server. Send SIGTERM to its process, or stop its service.");
}

void no_replicas(call& c) {
  c.answer.error("ERR This server copies its data by itself, and to no Redis server.");
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view group,
                               std::string_view arguments, std::string_view summary) {
  return {name, arity, kv::access::connection, {}, group, arguments, summary};
}

constexpr std::string_view slots_only = "Refused: every server has all keys.";
constexpr std::string_view replicas_only = "Refused: this server copies its data in another way.";

constexpr own_command table[] = {
    {row("ASKING", 1, "cluster", "", slots_only), no_slots},
    {row("CLUSTER COUNTKEYSINSLOT", 3, "cluster", "slot", slots_only), no_slots},
    {row("CLUSTER KEYSLOT", 3, "cluster", "key", slots_only), no_slots},

    {row("DEBUG", -2, "server", "subcommand [argument ...]", "Refused: it is for Redis's own developers."),
     no_debug},

    {row("SHUTDOWN", -1, "server", "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
         "Refused: whoever started the server ends it, by SIGTERM."),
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
