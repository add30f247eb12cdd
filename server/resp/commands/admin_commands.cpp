// The TROUPE subcommands for cluster administration.

#include "server/resp/connection/connection.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/text.hpp"
#include "server/store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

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

constexpr std::string_view no_peers_error =
    "ERR this node has no data directory, so it cannot form a cluster";

/// `TROUPE JOIN NAME ADDRESS VERSION`, sent by a new node. Replies with its id and the cluster name.
void add_member(local_context& ctx) {
  const auto name = ctx.args[2];
  const auto address = parse_host_port(ctx.args[3]);
  if (!is_valid_name(name) || name.empty())
    return ctx.reply.error("ERR node name cannot be empty or contain spaces");
  if (name.size() > max_name_bytes)
    return ctx.reply.error(fmt::format("ERR node name exceeds {} bytes", max_name_bytes));
  if (!address || address->port == 0 || is_wildcard_host(address->host))
    return ctx.reply.error("ERR invalid peer address: expected HOST:PORT");
  const auto version = store::parse_integer(ctx.args[4]);
  if (!version || *version < 0 || *version > UINT32_MAX)
    return ctx.reply.error("ERR invalid version");
  if (ctx.server.settings().peer_port == 0)
    return ctx.reply.error(no_peers_error);
  const auto cluster = ctx.server.node().get_cluster_status();
  const bool is_taken = std::any_of(cluster.members.begin(), cluster.members.end(), [&](const auto& member) {
    return member.name == name && member.is_reachable;
  });
  if (is_taken)
    return ctx.reply.error(
        fmt::format("ERR a node named {} is already running: choose another --name", name));
  ctx.client.requests().submit(
      cluster::add_member{.name = std::string(name),
                          .address = to_string(*address),
                          .version = static_cast<std::uint32_t>(*version),
                          .seed = parse_replica_id(cluster.id).value_or(no_replica),
                          .seed_address = local_peer_address(ctx),
                          .last_id = parse_replica_id(cluster.last_id).value_or(no_replica)},
      [name = cluster.name](cluster::typed_reply& reply) {
        if (!reply.has_failed())
          reply.bytes = fmt::format("*2\r\n{}${}\r\n{}\r\n", reply.bytes, name.size(), name);
      });
}

/// Without arguments, replies with this node's peer address, which a new node contacts first.
void join(local_context& ctx) {
  if (ctx.args.size() == 5)
    return add_member(ctx);
  if (ctx.args.size() != 2)
    return ctx.reply.error("ERR wrong number of arguments for 'troupe|join' command");
  if (ctx.server.settings().peer_port == 0)
    return ctx.reply.error(no_peers_error);
  ctx.reply.bulk(local_peer_address(ctx));
}

/// Rejects removing the last voter: it could not transfer leadership, and would stop accepting commands.
void remove(local_context& ctx) {
  const auto name = ctx.args[2];
  auto voters = ctx.server.node().get_cluster_status().members;
  std::erase_if(voters, [](const auto& member) { return member.role != "voter"; });
  if (voters.size() == 1 && voters.front().name == name)
    return ctx.reply.error("ERR cannot remove the last voter: add two more nodes first");
  ctx.client.requests().submit(cluster::remove_member{std::string(name)});
}

void backup(local_context& ctx) { ctx.client.requests().begin_export({.is_backup = true}); }
void checksum(local_context& ctx) { ctx.client.requests().submit(cluster::request_checksum{}); }
void transfer_leader(local_context& ctx) {
  ctx.client.requests().submit(cluster::request_transfer{std::string(ctx.args[2])});
}

/// `TROUPE TRACE SECONDS`
void trace(local_context& ctx) {
  constexpr std::int64_t max_seconds = 60;
  const auto seconds = store::parse_integer(ctx.args[2]);
  if (!seconds || *seconds < 1 || *seconds > max_seconds)
    return ctx.reply.error(fmt::format("ERR duration must be between 1 and {} seconds", max_seconds));
  ctx.server.node().submit(
      trace_request{ctx.client.requests().defer_reply(), std::chrono::seconds(*seconds)});
}

using enum store::command_flag;
using store::no_keys;

/// Not `loading`: the members are unknown until the data is loaded.
constexpr auto admin_flags = admin | noscript | stale | allow_paused;

constexpr store::command_info table[] = {
    {"TROUPE BACKUP", 2, backup, admin | noscript | no_multi | barrier | allow_paused | beyond_node, no_keys,
     "cluster", "", "Streams a snapshot and closes the connection. Sent by troupe-server backup."},
    {"TROUPE CHECKSUM", 2, checksum, admin_flags | no_multi, no_keys, "cluster", "",
     "Compares the state checksums of all nodes. TROUPE MEMBERS shows the result."},
    {"TROUPE JOIN", -2, join, admin_flags | no_multi | needs_status, no_keys, "cluster",
     "[name address version]",
     "Adds a node to the cluster, or returns this node's peer address. Sent by the joining node."},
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

} // namespace troupe::redis
