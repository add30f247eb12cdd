// The TROUPE subcommands for cluster administration.

#include "server/resp/dispatch/pending_requests.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace admin_handlers {
namespace {

/// Whether the member's checksum matched this node's at the last comparison; empty if unknown.
std::string checksum_suffix(const cluster_status::member& member, std::uint64_t index) {
  return !member.checksum_matches
             ? ""
             : fmt::format(", checksum {} at index {}", *member.checksum_matches ? "ok" : "MISMATCH", index);
}

/// This node's advertised peer address, or else that on the interface that the client connected to.
std::string local_peer_address(const local_context& ctx) {
  const auto& settings = ctx.server.settings();
  if (settings.peer_port == 0) // a lone node
    return "-";
  return to_string(
      settings.advertised_peer.with_defaults({host_part(ctx.client.local_address()), settings.peer_port}));
}

void members(local_context& ctx) {
  const auto cluster = ctx.server.node().get_cluster_status();
  ctx.reply.array(cluster.members.size());
  for (const auto& member : cluster.members) {
    const auto address = !member.address.empty()   ? member.address
                         : member.id == cluster.id ? local_peer_address(ctx)
                                                   : "(address unknown)";
    ctx.reply.bulk(fmt::format("{}  {}  {}{}{}{}", member.name, address, member.role,
                               member.is_leader ? ", leader" : "",
                               member.is_stalled     ? ", stalled"
                               : member.is_reachable ? ""
                                                     : ", unreachable",
                               checksum_suffix(member, cluster.checksum_index)));
  }
}

/// Rejects removing the last voter: it could not transfer leadership, and would stop accepting commands.
void remove(local_context& ctx) {
  const auto name = ctx.args[2];
  auto voters = ctx.server.node().get_cluster_status().members;
  std::erase_if(voters, [](const auto& member) { return member.role != "voter"; });
  if (voters.size() == 1 && voters.front().name == name)
    return ctx.reply.error("ERR cannot remove the last voter: add two more nodes first");
  submit(ctx, cluster::remove_member{std::string(name)});
}

void backup(local_context& ctx) { begin_export(ctx, {.is_backup = true}); }
void checksum(local_context& ctx) { submit(ctx, cluster::request_checksum{}); }
void transfer_leader(local_context& ctx) { submit(ctx, cluster::request_transfer{std::string(ctx.args[2])}); }

/// `TROUPE TRACE SECONDS`
void trace(local_context& ctx) {
  constexpr std::int64_t max_seconds = 60;
  const auto seconds = store::parse_integer(ctx.args[2]);
  if (!seconds || *seconds < 1 || *seconds > max_seconds)
    return ctx.reply.error(fmt::format("ERR duration must be between 1 and {} seconds", max_seconds));
  ctx.server.node().submit(trace_request{defer_reply(ctx), std::chrono::seconds(*seconds)});
}

using enum store::command_flag;
using store::no_keys;

/// Not `loading`: the members are unknown until the data is loaded.
constexpr auto admin_flags = admin | noscript | stale | allow_paused;

constexpr store::command_info table[] = {
    {"TROUPE BACKUP", 2, backup, admin | noscript | no_multi | barrier | allow_paused | beyond_node, no_keys,
     "cluster", "", "Streams a snapshot and closes the connection. Sent by troupe-admin backup."},
    {"TROUPE CHECKSUM", 2, checksum, admin_flags | no_multi, no_keys, "cluster", "",
     "Compares the state checksums of all nodes. TROUPE MEMBERS shows the result."},
    {"TROUPE TRANSFER-LEADER", 3, transfer_leader, admin_flags | no_multi, no_keys, "cluster", "name",
     "Transfers leadership to the named node, if it is up to date."},
    {"TROUPE MEMBERS", 2, members, admin_flags | allow_busy | needs_status, no_keys, "cluster", "",
     "Lists the cluster members as seen by this node."},
    {"TROUPE REMOVE", 3, remove, admin_flags | no_multi | needs_status, no_keys, "cluster", "name",
     "Permanently removes a node from the cluster."},
    {"TROUPE TRACE", 3, trace, admin_flags | no_multi | beyond_node, no_keys, "cluster", "seconds",
     "Records the messages on all nodes, for troupe-trace."},
};

} // namespace
} // namespace admin_handlers

std::span<const store::command_info> admin_commands() { return admin_handlers::table; }

} // namespace troupe::resp
