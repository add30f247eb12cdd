// The CLIENT subcommands for client-side caching.

#include "server/resp/commands/client_operations.hpp"
#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace tracking_handlers {
namespace {

/// The options of CLIENT TRACKING, as given.
struct tracking_arguments {
  std::optional<std::int64_t> redirect;
  std::vector<std::string_view> prefixes;
  bool broadcast = false;
  bool opt_in = false;
  bool opt_out = false;
  bool no_loop = false;

  tracking_mode mode() const {
    return broadcast ? tracking_mode::broadcast
           : opt_in  ? tracking_mode::opt_in
           : opt_out ? tracking_mode::opt_out
                     : tracking_mode::all_reads;
  }
};

constexpr std::string_view unknown_target_error = "ERR The client ID you want redirect to does not exist";

// These functions return an error, or an empty string on success.

std::string_view parse(arg_span args, tracking_arguments& parsed) {
  for (std::size_t n = 0; n < args.size(); ++n) {
    const auto is = [option = args[n]](std::string_view name) { return equals_ignore_case(option, name); };
    const bool has_value = n + 1 < args.size();
    if (is("REDIRECT") && has_value) {
      if (parsed.redirect)
        return "ERR A client can only redirect to a single other client";
      parsed.redirect = store::parse_integer(args[++n]);
      if (!parsed.redirect)
        return "ERR value is not an integer or out of range";
    } else if (is("PREFIX") && has_value) {
      parsed.prefixes.push_back(args[++n]);
    } else if (is("BCAST")) {
      parsed.broadcast = true;
    } else if (is("OPTIN")) {
      parsed.opt_in = true;
    } else if (is("OPTOUT")) {
      parsed.opt_out = true;
    } else if (is("NOLOOP")) {
      parsed.no_loop = true;
    } else {
      return "ERR syntax error";
    }
  }
  return {};
}

std::string_view check_mode(const tracking_arguments& wanted, tracking_mode current) {
  if (!wanted.broadcast && !wanted.prefixes.empty())
    return "ERR PREFIX option requires BCAST mode to be enabled";
  if (current != tracking_mode::off && wanted.broadcast != (current == tracking_mode::broadcast))
    return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then "
           "re-enabling it with a different mode.";
  if (wanted.broadcast && (wanted.opt_in || wanted.opt_out))
    return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  if (wanted.opt_in && wanted.opt_out)
    return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((wanted.opt_in && current == tracking_mode::opt_out) ||
      (wanted.opt_out && current == tracking_mode::opt_in))
    return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then "
           "re-enabling it with a different mode.";
  return {};
}

std::string add_prefixes(const tracking_arguments& wanted, prefix_set& prefixes) {
  constexpr std::string_view rule = "Prefixes for a single client must not overlap.";
  prefix_set added;
  for (const auto prefix : wanted.prefixes) {
    if (const auto* const existing = prefixes.find_overlap(prefix))
      return fmt::format("ERR Prefix '{}' overlaps with an existing prefix '{}'. {}", prefix, *existing,
                         rule);
    if (const auto* const earlier = added.find_overlap(prefix))
      return fmt::format("ERR Prefix '{}' overlaps with another provided prefix '{}'. {}", *earlier, prefix,
                         rule);
    added.add(prefix);
    if (prefixes.bytes() + added.bytes() > max_tracking_prefix_bytes)
      return "ERR Too many prefixes: the limit is 1 MB for each client";
  }
  if (wanted.broadcast && wanted.prefixes.empty())
    added.add({});
  for (const auto& prefix : added.all())
    prefixes.add(prefix);
  return {};
}

void turn_on_if_target_exists(local_context& ctx, const tracking_options& options) {
  const auto finish = [&client = ctx.client, &server = ctx.server,
                       options](store::reply& out, const cluster::client_result& result) {
    if (result.count == 0)
      return out.error(unknown_target_error);
    server.tracking().enable(client, options);
    out.ok();
  };
  run_on_all_nodes(ctx, cluster::list_clients{{.ids = {options.redirect}}}, finish);
}

void turn_on(local_context& ctx, const tracking_arguments& wanted) {
  const auto& current = ctx.client.session.tracking;
  if (const auto error = check_mode(wanted, current.mode); !error.empty())
    return ctx.reply.error(error);
  tracking_options options;
  options.mode = wanted.mode();
  options.no_loop = wanted.no_loop;
  options.redirect = static_cast<client_id>(wanted.redirect.value_or(0));
  options.prefixes = current.prefixes;
  if (const auto error = add_prefixes(wanted, options.prefixes); !error.empty())
    return ctx.reply.error(error);
  if (wanted.redirect && ctx.server.clients().find(options.redirect) == nullptr) {
    options.redirect_node = ctx.server.peers().node_of(options.redirect);
    if (!options.redirect_node)
      return ctx.reply.error(unknown_target_error);
    ctx.server.tracking().announce_redirect(*options.redirect_node, options.redirect);
    if (!ctx.is_in_transaction) // EXEC needs tracking to be on when this returns
      return turn_on_if_target_exists(ctx, options);
  }
  ctx.server.tracking().enable(ctx.client, std::move(options));
  ctx.reply.ok();
}

void tracking(local_context& ctx) {
  tracking_arguments wanted;
  if (const auto error = parse(ctx.args.subspan(3), wanted); !error.empty())
    return ctx.reply.error(error);
  if (equals_ignore_case(ctx.args[2], "ON"))
    return turn_on(ctx, wanted);
  if (!equals_ignore_case(ctx.args[2], "OFF"))
    return ctx.reply.error("ERR syntax error");
  ctx.server.tracking().disable(ctx.client);
  ctx.reply.ok();
}

void caching(local_context& ctx) {
  auto& options = ctx.client.session.tracking;
  if (!options.is_on())
    return ctx.reply.error("ERR CLIENT CACHING can be called only when the client is in tracking mode with "
                           "OPTIN or OPTOUT mode enabled");
  const bool is_yes = equals_ignore_case(ctx.args[2], "YES");
  if (!is_yes && !equals_ignore_case(ctx.args[2], "NO"))
    return ctx.reply.error("ERR syntax error");
  if (options.mode != (is_yes ? tracking_mode::opt_in : tracking_mode::opt_out))
    return ctx.reply.error(
        fmt::format("ERR CLIENT CACHING {} is only valid when tracking is enabled in {} mode.",
                    is_yes ? "YES" : "NO", is_yes ? "OPTIN" : "OPTOUT"));
  options.has_caching_command = !ctx.is_in_transaction; // EXEC has taken it into account
  ctx.reply.ok();
}

void get_redirect(local_context& ctx) {
  const auto& options = ctx.client.session.tracking;
  ctx.reply.integer(options.reported_redirect());
}

void tracking_info(local_context& ctx) {
  const auto& options = ctx.client.session.tracking;
  const bool is_opt_in = options.mode == tracking_mode::opt_in;
  const bool is_opt_out = options.mode == tracking_mode::opt_out;
  const std::pair<bool, std::string_view> flags[] = {
      {true, options.is_on() ? "on" : "off"},
      {options.mode == tracking_mode::broadcast, "bcast"},
      {is_opt_in, "optin"},
      {is_opt_out, "optout"},
      {options.has_caching_command, is_opt_in ? "caching-yes" : "caching-no"},
      {options.no_loop, "noloop"},
      {options.is_redirect_broken, "broken_redirect"},
  };
  ctx.reply.map(3);
  ctx.reply.bulk("flags");
  ctx.reply.set(
      static_cast<std::size_t>(std::ranges::count_if(flags, [](auto& flag) { return flag.first; })));
  for (const auto& [is_set, name] : flags)
    if (is_set)
      ctx.reply.bulk(name);
  add_field(ctx.reply, "redirect", options.reported_redirect());
  ctx.reply.bulk("prefixes");
  ctx.reply.array(options.prefixes.all().size());
  for (const auto& prefix : options.prefixes.all())
    ctx.reply.bulk(prefix);
}

using enum store::command_flag;
using store::no_keys;

constexpr auto client_flags = noscript | loading | stale | keeps_caching;

constexpr store::command_info table[] = {
    {"CLIENT CACHING", 3, caching, client_flags | sets_caching, no_keys, "connection", "YES | NO",
     "Decides whether the keys of the next command are tracked."},
    {"CLIENT GETREDIR", 2, get_redirect, client_flags, no_keys, "connection", "",
     "Returns the id of the client that receives the invalidation messages."},
    {"CLIENT TRACKING", -3, tracking, client_flags | barrier | sets_tracking | beyond_node, no_keys,
     "connection", "ON | OFF [REDIRECT target-id] [PREFIX prefix] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
     "Turns invalidation messages for client-side caching on or off."},
    {"CLIENT TRACKINGINFO", 2, tracking_info, client_flags, no_keys, "connection", "",
     "Returns the tracking settings of the connection."},
};

} // namespace
} // namespace tracking_handlers

std::span<const store::command_info> tracking_commands() { return tracking_handlers::table; }

} // namespace troupe::resp
