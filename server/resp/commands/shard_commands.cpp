// The CLUSTER subcommands that set shards up and move slots. The router carries them out.

#include "protocol/cluster/host_port.hpp"
#include "server/cluster/shards/shard_validation.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>

namespace troupe::resp {

namespace shard_handlers {
namespace {

// The functions that return an optional have replied with an error if it is empty.

std::optional<cluster::hash_slot> parse_slot(local_context& ctx, std::string_view text) {
  const auto slot = store::parse_integer(text);
  if (slot && *slot >= 0 && std::cmp_less(*slot, cluster::slot_count))
    return static_cast<cluster::hash_slot>(*slot);
  ctx.reply.error("ERR Invalid or out of range slot");
  return std::nullopt;
}

/// A shard goes by the id of any of its nodes, by its own id, and by its name.
std::optional<std::string> parse_shard(local_context& ctx, std::string_view id) {
  const auto is_node = [id](const cluster::reported_node& next) { return next.node.id == id; };
  if (const auto& view = ctx.server.node().shards(); view && view->state)
    for (const auto& shard : view->shards)
      if (id == shard.name || id == cluster_node_id(shard.name, {}) ||
          std::ranges::any_of(shard.nodes, is_node))
        return shard.name;
  ctx.reply.error(fmt::format("ERR Unknown node {}", id.substr(0, max_name_bytes)));
  return std::nullopt;
}

/// @param width  the arguments per range
void add_ranges(local_context& ctx, std::size_t width) {
  const auto args = ctx.args.subspan(2);
  if (args.size() % width != 0)
    return ctx.reply.error("ERR wrong number of arguments for 'cluster|addslotsrange' command");
  std::bitset<cluster::slot_count> claimed;
  std::vector<cluster::slot_range> ranges;
  for (std::size_t n = 0; n < args.size(); n += width) {
    const auto first = parse_slot(ctx, args[n]);
    const auto last = first ? parse_slot(ctx, args[n + width - 1]) : std::nullopt;
    if (!first || !last)
      return;
    if (*first > *last)
      return ctx.reply.error(
          fmt::format("ERR start slot number {} is greater than end slot number {}", *first, *last));
    for (std::size_t slot = *first; slot <= *last; ++slot) {
      if (claimed.test(slot))
        return ctx.reply.error(fmt::format("ERR Slot {} specified multiple times", slot));
      claimed.set(slot);
    }
    if (!ranges.empty() && ranges.back().last + 1 == *first)
      ranges.back().last = *last;
    else
      ranges.push_back({*first, *last});
  }
  std::ranges::sort(ranges, {}, &cluster::slot_range::first);
  submit_shard_command(ctx, shard_commands::add_slots{std::move(ranges)});
}
void add_slots(local_context& ctx) { add_ranges(ctx, 1); }
void add_slots_range(local_context& ctx) { add_ranges(ctx, 2); }

/// `CLUSTER MEET host port [peer-port]`
void meet(local_context& ctx) {
  constexpr std::int64_t peer_port_offset = 10'000;
  constexpr std::size_t max_arguments = 5;
  if (ctx.args.size() > max_arguments)
    return ctx.reply.error("ERR wrong number of arguments for 'cluster|meet' command");
  const auto is_port = [](std::optional<std::int64_t> port) { return port > 0 && port <= UINT16_MAX; };
  const auto address = parse_host_port(ctx.args[2]);
  const auto port = store::parse_integer(ctx.args[3]);
  if (!address || address->host.empty() || address->port != 0 || !port || !is_port(port))
    return ctx.reply.error(fmt::format("ERR Invalid node address specified: expected {}", host_port_syntax));
  const auto peer_port =
      ctx.args.size() == max_arguments ? store::parse_integer(ctx.args.back()) : *port + peer_port_offset;
  if (!peer_port || !is_port(peer_port))
    return ctx.reply.error("ERR Invalid peer port: it is the third argument, or else the port plus 10000");
  const host_port peer{address->host, static_cast<std::uint16_t>(*peer_port)};
  submit_shard_command(ctx, shard_commands::meet{to_string(peer)});
}

/// `CLUSTER FORGET id [FORCE]`
void forget(local_context& ctx) {
  const bool is_forced = ctx.args.size() == 4 && equals_ignore_case(ctx.args[3], "FORCE");
  if (ctx.args.size() > 3 && !is_forced)
    return ctx.reply.error("ERR syntax error");
  // Another shard may have got the same command, and have told this one.
  const auto& directory = own_shard_state(ctx.server.node().shards().get()).directory;
  const bool is_name = cluster::find_entry(directory, ctx.args[2]) != nullptr;
  if (auto shard = is_name ? std::string(ctx.args[2]) : parse_shard(ctx, ctx.args[2]))
    submit_shard_command(ctx, shard_commands::forget{std::move(*shard), is_forced});
}

/// redis-cli sends IMPORTING, MIGRATING, and then NODE to every master. Only MIGRATING changes anything.
void set_slot(local_context& ctx) {
  const auto slot = parse_slot(ctx, ctx.args[2]);
  if (!slot)
    return;
  const auto is = [&](std::string_view action, std::size_t count) {
    return equals_ignore_case(ctx.args[3], action) && ctx.args.size() == 4 + count;
  };
  const bool is_forced = equals_ignore_case(ctx.args.back(), "FORCE") && (is("STABLE", 1) || is("NODE", 2));
  if (is("STABLE", 0))
    return ctx.reply.ok();
  if (is_forced && is("STABLE", 1))
    return submit_shard_command(ctx, shard_commands::resolve_copy{*slot, false});
  if (!is_forced && !is("IMPORTING", 1) && !is("MIGRATING", 1) && !is("NODE", 1))
    return ctx.reply.error("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP");
  auto shard = parse_shard(ctx, ctx.args[4]);
  if (!shard)
    return;
  if (is_forced && *shard != ctx.server.node().shards()->state->name)
    ctx.reply.error("ERR Send NODE with FORCE to the shard that keeps the copy, and name that shard");
  else if (is_forced)
    submit_shard_command(ctx, shard_commands::resolve_copy{*slot, true});
  else if (is("MIGRATING", 1))
    submit_shard_command(ctx, shard_commands::move_slot{*slot, std::move(*shard)});
  else if (is("NODE", 1))
    submit_shard_command(ctx, shard_commands::await_owner{*slot, std::move(*shard)});
  else
    ctx.reply.ok();
}

/// `CLUSTER COUNTKEYSINSLOT slot` and `CLUSTER GETKEYSINSLOT slot count`
void read_slot(local_context& ctx) {
  const auto shape = ctx.server.settings().topology;
  if (shape != topology::sharded)
    return ctx.reply.error(shape == topology::cluster
                               ? "ERR Keys are not indexed by hash slot: every node stores all keys."
                               : cluster_disabled_error);
  if (ctx.is_in_transaction)
    return ctx.reply.error(ctx.is_in_script ? "ERR This Redis command is not allowed from script"
                                            : "ERR Command not allowed inside a transaction");
  const auto slot = parse_slot(ctx, ctx.args[2]);
  if (!slot)
    return;
  cluster::read_slot op{*slot};
  if (ctx.args.size() == 4) {
    const auto count = store::parse_integer(ctx.args[3]);
    if (!count || *count < 0)
      return ctx.reply.error("ERR Invalid slot or number of keys");
    op.max_keys = static_cast<std::uint64_t>(*count);
  }
  if (ctx.server.node().loading())
    return ctx.reply.error(ctx.server.node().condition().error());
  submit(ctx, std::move(op));
}

void reject_slot_removal(local_context& ctx) {
  ctx.reply.error("ERR A shard cannot give up slots. Move them to another with redis-cli --cluster reshard.");
}

void reject_replication(local_context& ctx) {
  ctx.reply.error("ERR The nodes of a shard replicate with Raft. Use --initial-cluster, TROUPE REMOVE and "
                  "TROUPE TRANSFER-LEADER.");
}

void reject_epoch(local_context& ctx) {
  ctx.reply.error("ERR Epochs cannot be set: only a move changes one.");
}

void reject_reset(local_context& ctx) {
  ctx.reply.error("ERR A node cannot leave its shard this way. Use TROUPE REMOVE for a node, and CLUSTER "
                  "FORGET for a shard.");
}

template <void (*handler)(local_context&)>
void if_sharded(local_context& ctx) {
  const auto shape = ctx.server.settings().topology;
  if (shape == topology::sharded)
    return handler(ctx);
  ctx.reply.error(shape == topology::cluster ? "ERR This command needs --topology sharded"
                                             : cluster_disabled_error);
}

using enum store::command_flag;
using store::no_keys;

constexpr auto admin_flags = admin | stale | no_async_loading;
constexpr auto change_flags = admin_flags | noscript | no_multi | barrier | beyond_node;
constexpr std::string_view no_epoch_change = "Not supported: only the move of a slot changes an epoch.";
constexpr std::string_view no_slot_removal = "Not supported: move the slots to another shard instead.";
constexpr std::string_view no_replication = "Not supported: the nodes of a shard replicate with Raft.";
constexpr std::string_view no_reset =
    "Not supported: use TROUPE REMOVE for a node, and CLUSTER FORGET for a shard.";

constexpr store::command_info table[] = {
    {"CLUSTER ADDSLOTS", -3, if_sharded<add_slots>, change_flags, no_keys, "cluster", "slot [slot ...]",
     "Claims slots for a shard that has not met another."},
    {"CLUSTER ADDSLOTSRANGE", -4, if_sharded<add_slots_range>, change_flags, no_keys, "cluster",
     "start-slot end-slot [start-slot end-slot ...]", "Like ADDSLOTS, for ranges."},
    {"CLUSTER COUNTKEYSINSLOT", 3, read_slot, stale, no_keys, "cluster", "slot",
     "Returns the number of keys that this shard has in a slot."},
    {"CLUSTER GETKEYSINSLOT", 4, read_slot, stale, no_keys, "cluster", "slot count",
     "Returns keys that this shard has in a slot."},
    {"CLUSTER FORGET", -3, if_sharded<forget>, change_flags, no_keys, "cluster", "node-id [FORCE]",
     "Removes the node's whole shard, which must have no slots. FORCE gives up a lost shard."},
    {"CLUSTER MEET", -4, if_sharded<meet>, change_flags, no_keys, "cluster", "host port [peer-port]",
     "Links this shard with that of another node."},
    {"CLUSTER SETSLOT", -4, if_sharded<set_slot>, change_flags, no_keys, "cluster",
     "slot <IMPORTING node-id | MIGRATING node-id | NODE node-id [FORCE] | STABLE [FORCE]>",
     "MIGRATING moves the slot with its keys. NODE waits until this node knows the new owner. FORCE serves "
     "or "
     "discards a copy that was kept when a shard was lost."},
    {"CLUSTER BUMPEPOCH", 2, if_sharded<reject_epoch>, admin_flags, no_keys, "cluster", "", no_epoch_change},
    {"CLUSTER DELSLOTS", -3, if_sharded<reject_slot_removal>, admin_flags, no_keys, "cluster", "",
     no_slot_removal},
    {"CLUSTER DELSLOTSRANGE", -4, if_sharded<reject_slot_removal>, admin_flags, no_keys, "cluster", "",
     no_slot_removal},
    {"CLUSTER FAILOVER", -2, if_sharded<reject_replication>, admin_flags, no_keys, "cluster", "",
     no_replication},
    {"CLUSTER FLUSHSLOTS", 2, if_sharded<reject_slot_removal>, admin_flags, no_keys, "cluster", "",
     no_slot_removal},
    {"CLUSTER REPLICATE", 3, if_sharded<reject_replication>, admin_flags, no_keys, "cluster", "",
     no_replication},
    {"CLUSTER RESET", -2, if_sharded<reject_reset>, admin | noscript | stale, no_keys, "cluster", "",
     no_reset},
    {"CLUSTER SET-CONFIG-EPOCH", 3, if_sharded<reject_epoch>, admin_flags, no_keys, "cluster", "",
     no_epoch_change},
};

} // namespace
} // namespace shard_handlers

std::span<const store::command_info> shard_admin_commands() { return shard_handlers::table; }

} // namespace troupe::resp
