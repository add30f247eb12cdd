// CONFIG and TROUPE LIMITS. The router reports the cluster-wide settings before any reply that follows a
// change, so this node's copy is current once a read or a write of the store has completed.

#include "server/resp/commands/config_commands.hpp"

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/text.hpp"
#include "server/store/replicated_settings.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace config_handlers {
namespace {

/// The cluster-wide settings are part of the data.
bool reject_if_loading(local_context& ctx) {
  if (ctx.server.node().loading())
    ctx.reply.error(ctx.server.node().condition().error());
  return ctx.server.node().loading().has_value();
}

/// Replies with `write(reply, settings)`, once the settings include every acknowledged change.
void reply_with_current_settings(local_context& ctx,
                                 const std::function<void(store::reply&, const settings&)>& write) {
  if (ctx.is_in_transaction) // its entry has just been applied
    return write(ctx.reply, ctx.server.settings());
  if (reject_if_loading(ctx))
    return;
  submit(ctx, cluster::get_settings{}, [&server = ctx.server, write](cluster::typed_reply& reply) {
    if (reply.has_failed())
      return;
    store::reply current;
    write(current, server.settings());
    reply = current.take_typed();
  });
}

void get(local_context& ctx) {
  std::vector<const parameter*> found;
  for (const auto& param : all_parameters())
    if (std::ranges::any_of(ctx.args.subspan(2),
                            [&](auto pattern) { return matches_ignore_case(pattern, param.name); }))
      found.push_back(&param);
  const auto write = [found](store::reply& reply, const settings& config) {
    reply.map(found.size());
    for (const auto* param : found)
      add_field(reply, param->name, param->value(config));
  };
  if (std::ranges::none_of(found, &parameter::is_replicated))
    return write(ctx.reply, ctx.server.settings()); // needs no quorum
  reply_with_current_settings(ctx, write);
}

config_changes parse_queued_changes(const settings& config, arg_span args) {
  auto changes = parse_changes(config, args);
  if (std::ranges::count(changes.replicated, store::default_password_setting, &cluster::setting::name) > 0)
    return {"ERR requirepass cannot be set inside a transaction: use ACL SETUSER default"};
  return changes;
}

/// The local changes wait until the replicated ones have succeeded.
void set(local_context& ctx) {
  const auto parse = ctx.is_in_transaction ? parse_queued_changes : parse_changes;
  auto changes = parse(ctx.server.settings(), ctx.args.subspan(2));
  if (!changes.error.empty())
    return ctx.reply.error(changes.error);
  if (changes.replicated.empty() || ctx.is_in_transaction) { // see `replicated_changes`
    apply_changes(ctx.server.settings(), changes.local);
    return ctx.reply.ok();
  }
  if (reject_if_loading(ctx))
    return;
  submit(ctx, cluster::change_settings{std::move(changes.replicated)},
         [&server = ctx.server, local = std::move(changes.local)](cluster::typed_reply& reply) {
           if (!reply.has_failed())
             apply_changes(server.settings(), local);
         });
}

/// A parameter that Troupe lacks may be a password in Redis, as `tls-key-file-pass` is. An unknown name may
/// be a part of a password that was not quoted, or a value in the wrong place.
bool is_config_secret(arg_span args, std::size_t position) {
  constexpr std::size_t first_name = 2;
  if (position % 2 == 0)
    return position > first_name && find_parameter(args[position]) == nullptr;
  const auto* const param = find_parameter(args[position - 1]);
  return param == nullptr || param->kind == parameter_kind::password;
}

void reset_statistics(local_context& ctx) {
  ctx.server.recorder().reset(ctx.server.commands());
  ctx.reply.ok();
}

void rewrite(local_context& ctx) {
  ctx.reply.error("ERR Troupe never writes a config file: cluster-wide parameters are durable without it");
}

void add_limits(store::reply& reply, const settings& config) {
  reply.map(std::size(store::named_limits));
  for (const auto& limit : store::named_limits)
    add_field(reply, limit.name, config.limits.*limit.value);
}

/// `TROUPE LIMITS [NAME VALUE]`: CONFIG for the limits only.
void limits(local_context& ctx) {
  if (ctx.args.size() == 2)
    return reply_with_current_settings(ctx, add_limits);
  if (ctx.args.size() != 4)
    return ctx.reply.error("ERR wrong number of arguments for 'troupe|limits' command");
  const auto name = ctx.args[2];
  if (std::ranges::none_of(store::named_limits,
                           [&](const auto& limit) { return equals_ignore_case(limit.name, name); }))
    return ctx.reply.error(
        fmt::format("ERR unknown limit '{}'; TROUPE LIMITS lists them", name.substr(0, max_name_bytes)));
  set(ctx);
}

using enum store::command_flag;
using store::no_keys;

constexpr auto config_flags = admin | noscript | loading | stale;

constexpr store::command_info table[] = {
    {"CONFIG GET", -3, get, config_flags, no_keys, "server", "parameter [parameter ...]",
     "Returns configuration parameters."},
    {"CONFIG RESETSTAT", 2, reset_statistics, config_flags | barrier | needs_status, no_keys, "server", "",
     "Resets this node's INFO statistics."},
    {"CONFIG REWRITE", 2, rewrite, config_flags, no_keys, "server", "",
     "Not supported: cluster-wide parameters are durable without it."},
    {"CONFIG SET", -4, set, config_flags | sensitive, no_keys, "server",
     "parameter value [parameter value ...]",
     "Sets parameters atomically. Most are cluster-wide and durable.", is_config_secret},
    {"TROUPE LIMITS", -2, limits, admin | noscript | stale | no_multi | allow_paused, no_keys, "cluster",
     "[name value]", "Shows the cluster-wide limits of a request, or changes one."},
};

} // namespace
} // namespace config_handlers

bool uses_settings(const transaction& txn) {
  return std::ranges::any_of(txn.commands(), [](const auto& queued) {
    const auto handler = queued.command->info().local_handler;
    return handler == config_handlers::get || handler == config_handlers::set;
  });
}

std::vector<cluster::setting> replicated_changes(const settings& config, const transaction& txn) {
  std::vector<cluster::setting> all;
  for (const auto& queued : txn.commands())
    if (queued.command->info().local_handler == config_handlers::set)
      for (auto& change :
           config_handlers::parse_queued_changes(config, queued.args.args().subspan(2)).replicated) {
        std::erase_if(all, [&](const auto& earlier) { return earlier.name == change.name; });
        all.push_back(std::move(change));
      }
  return all;
}

std::span<const store::command_info> config_commands() { return config_handlers::table; }

} // namespace troupe::resp
