// Redis commands that Troupe does not support. They return an explanation instead of "unknown command".

#include "actors/network/redis/connection.hpp"

namespace troupe::redis {

namespace {

void reject_slots(local_context& ctx) {
  ctx.reply.error("ERR Hash slots are not supported: every node stores all keys.");
}

void reject_debug(local_context& ctx) {
  ctx.reply.error("ERR DEBUG command not allowed. Troupe does not implement it.");
}

void reject_shutdown(local_context& ctx) {
  ctx.reply.error("ERR SHUTDOWN is not supported. Send SIGTERM to the process, or stop the service.");
}

void reject_replication(local_context& ctx) {
  ctx.reply.error("ERR Redis replication is not supported: Troupe replicates with Raft.");
}

constexpr store::command_info make_info(std::string_view name, int arity, std::string_view group,
                                        std::string_view arguments, std::string_view summary) {
  return {name, arity, store::access::connection, {}, group, arguments, summary};
}

constexpr std::string_view slots_summary = "Not supported: every node stores all keys.";
constexpr std::string_view replication_summary = "Not supported: Troupe replicates with Raft.";

constexpr command_def table[] = {
    {make_info("ASKING", 1, "cluster", "", slots_summary), reject_slots},
    {make_info("CLUSTER COUNTKEYSINSLOT", 3, "cluster", "slot", slots_summary), reject_slots},
    {make_info("CLUSTER KEYSLOT", 3, "cluster", "key", slots_summary), reject_slots},

    {make_info("DEBUG", -2, "server", "subcommand [argument ...]", "Not supported."), reject_debug},

    {make_info("SHUTDOWN", -1, "server", "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
               "Not supported: send SIGTERM instead."),
     reject_shutdown, in_multi::forbidden},

    {make_info("FAILOVER", -1, "server", "", replication_summary), reject_replication},
    {make_info("PSYNC", -3, "server", "replicationid offset", replication_summary), reject_replication,
     in_multi::forbidden},
    {make_info("REPLICAOF", 3, "server", "host port", replication_summary), reject_replication},
    {make_info("SLAVEOF", 3, "server", "host port", replication_summary), reject_replication},
    {make_info("SYNC", 1, "server", "", replication_summary), reject_replication, in_multi::forbidden},
};

} // namespace

std::span<const command_def> unsupported_commands() { return table; }

} // namespace troupe::redis
