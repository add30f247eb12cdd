// The TROUPE subcommands for cluster administration.

#include "server/resp/commands/admin_commands.hpp"

#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/text.hpp"
#include "server/store/replicated_settings.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::resp {

void transfer_leadership(local_context& ctx, const std::string& name) {
  using cluster::typed_reply;
  const auto check = [name](const backend& node, bool is_overdue) -> std::optional<typed_reply> {
    const auto& members = node.get_cluster_status().members;
    const auto target = std::ranges::find(members, name, &cluster_status::member::name);
    if (target != members.end() && target->is_leader)
      return typed_reply::ok();
    if (target != members.end() && target->role != member_role::voter)
      return typed_reply::error(fmt::format("ERR {} cannot lead, because it is not a voter yet", name));
    if (is_overdue)
      return typed_reply::error(fmt::format(
          "ERR {} has not become the leader: it may be unreachable or lagging. See TROUPE MEMBERS", name));
    return std::nullopt;
  };
  submit_and_await(ctx, cluster::request_transfer{name}, check);
}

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
    ctx.reply.bulk(fmt::format(
        "{}  {}  {}{}{}{}", member.name, address, role_name(member.role), member.is_leader ? ", leader" : "",
        member.condition.is_ready() ? "" : fmt::format(", {}", member.condition.name()),
        checksum_suffix(member, cluster.checksum_index)));
  }
}

/// The log entry only ends the membership. The node counts towards the majority until Raft has committed a
/// configuration without it, so an operator who stopped it earlier could lose the quorum.
std::optional<cluster::typed_reply> check_removal(const backend& node, bool is_overdue) {
  const auto& status = node.get_cluster_status();
  // The removed node itself may never see that configuration. It exits when its peers tell it to.
  const bool is_self = std::ranges::count(status.members, status.id, &cluster_status::member::id) == 0;
  if (is_self || !status.has_removed_voter)
    return cluster::typed_reply::ok();
  if (is_overdue)
    return cluster::typed_reply::error("ERR The node is no longer a member, but the majority still counts "
                                       "it: leave it running until it exits");
  return std::nullopt;
}

/// Raft keeps a removed voter for as long as it is needed, but that node serves no client, so this refuses a
/// removal that could not complete. It has only one node's view, and safety does not depend on it.
void remove(local_context& ctx) {
  const auto name = ctx.args[2];
  auto voters = ctx.server.node().get_cluster_status().members;
  std::erase_if(voters, [](const auto& member) { return member.role != member_role::voter; });
  if (voters.size() == 1 && voters.front().name == name)
    return ctx.reply.error("ERR cannot remove the last voter: add two more nodes first");
  std::vector<std::string> working, failed;
  for (const auto& voter : voters)
    (voter.condition.is_up() ? working : failed).push_back(voter.name);
  // A node that hears no majority cannot judge the others. Its write fails, unless that is about to change.
  if (working.size() == failed.size() + 1 && std::ranges::count(working, name) > 0)
    return ctx.reply.error(
        fmt::format("ERR cannot remove {}: the other voters would have no majority. First "
                    "bring back or remove those that are unreachable, stalled or halted: {}",
                    name, fmt::join(failed, ", ")));
  submit_and_await(ctx, cluster::remove_member{std::string(name)}, check_removal);
}

/// `TROUPE BACKUP [DONE age-in-seconds]`. Only the client knows whether it has stored what a node has sent.
void backup(local_context& ctx) {
  if (ctx.args.size() == 2)
    return begin_export(ctx, {.is_backup = true});
  const bool is_done = ctx.args.size() == 4 && equals_ignore_case(ctx.args[2], "DONE");
  const auto age = is_done ? store::parse_integer(ctx.args[3]).value_or(-1) : -1;
  if (age < 0)
    return ctx.reply.error("ERR syntax error");
  const auto taken_at = ctx.server.unix_time() / std::chrono::seconds(1) - age;
  if (taken_at <= ctx.server.node().get_stats().last_backup_time) // a later backup has overtaken this one
    return ctx.reply.ok();
  submit(ctx,
         cluster::change_settings{{{std::string(store::last_backup_setting), std::to_string(taken_at)}}});
}

void checksum(local_context& ctx) { submit(ctx, cluster::request_checksum{}); }
void transfer_leader(local_context& ctx) { transfer_leadership(ctx, std::string(ctx.args[2])); }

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
    {"TROUPE BACKUP", -2, backup,
     admin | noscript | no_multi | barrier | allow_paused | beyond_node | needs_status, no_keys, "cluster",
     "[DONE age-in-seconds]",
     "Streams a snapshot and closes the connection, or records that one was stored. Sent by troupe-admin "
     "backup."},
    {"TROUPE CHECKSUM", 2, checksum, admin_flags | no_multi, no_keys, "cluster", "",
     "Starts to compare the state checksums of all nodes. TROUPE MEMBERS shows the result."},
    {"TROUPE TRANSFER-LEADER", 3, transfer_leader, admin_flags | no_multi, no_keys, "cluster", "name",
     "Transfers leadership to the named node, and waits until it leads."},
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
