// The ACL subcommands that read this node's copy of the users. SETUSER and DELUSER are store commands.

#include "server/resp/commands/client_operations.hpp"
#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/text.hpp"
#include "server/store/acl/rules.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>

namespace troupe::resp {

namespace acl_handlers {
namespace {

constexpr std::string_view not_an_integer = "ERR value is not an integer or out of range";

/// For the subcommands that take one optional argument.
bool reject_extra_arguments(local_context& ctx) {
  if (ctx.args.size() > 3)
    ctx.reply.error(fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.",
                                ctx.args[1]));
  return ctx.args.size() > 3;
}

// ---- users

const store::user_table& all_users(local_context& ctx) { return *ctx.server.node().users().table(); }

void whoami(local_context& ctx) { ctx.reply.bulk(ctx.client.login.user().name); }

template <bool with_rules>
void list_users(local_context& ctx) {
  std::map<std::string_view, const store::acl_user*> by_name;
  for (const auto& entry : all_users(ctx).entries())
    by_name.emplace(entry.user->name, entry.user.get());
  ctx.reply.array(by_name.size());
  for (const auto& [name, user] : by_name)
    ctx.reply.bulk(with_rules ? fmt::format("user {} {}", name, store::join_rules(describe_user(*user)))
                              : std::string(name));
}

void add_selector_fields(store::reply& out, const store::acl_selector& selector) {
  add_field(out, "commands", store::join_rules(describe_commands(selector)));
  add_field(out, "keys", store::join_rules(describe_keys(selector)));
  add_field(out, "channels", store::join_rules(describe_channels(selector)));
}

void getuser(local_context& ctx) {
  const auto& user = all_users(ctx).find(ctx.args[2]);
  if (!user)
    return ctx.reply.null();
  constexpr std::size_t selector_fields = 3;
  ctx.reply.map(3 + selector_fields);
  ctx.reply.bulk("flags");
  const auto flags = describe_flags(*user);
  ctx.reply.set(flags.size());
  for (const auto& flag : flags)
    ctx.reply.bulk(flag);
  ctx.reply.bulk("passwords");
  add_array(ctx.reply, user->passwords);
  add_selector_fields(ctx.reply, user->selectors.front());
  ctx.reply.bulk("selectors");
  ctx.reply.array(user->selectors.size() - 1);
  for (const auto& selector : std::span(user->selectors).subspan(1)) {
    ctx.reply.map(selector_fields);
    add_selector_fields(ctx.reply, selector);
  }
}

void dryrun(local_context& ctx) {
  const auto& user = all_users(ctx).find(ctx.args[2]);
  if (!user)
    return ctx.reply.error(fmt::format("ERR User '{}' not found", ctx.args[2].substr(0, max_name_bytes)));
  const auto args = ctx.args.subspan(3);
  std::string error;
  const auto* const command = ctx.server.commands().find(args, error);
  if (command == nullptr)
    return ctx.reply.error(fmt::format("ERR Command '{}' not found", args[0].substr(0, max_name_bytes)));
  if (error = store::validate_command(&command->info(), args); !error.empty())
    return ctx.reply.error(error);
  const auto denial = check_permission(*user, command->info(), args);
  denial ? ctx.reply.bulk(store::describe_denial(*denial, true)) : ctx.reply.ok();
}

void cat(local_context& ctx) {
  if (reject_extra_arguments(ctx))
    return;
  std::vector<std::string> names;
  if (ctx.args.size() == 2) {
    for (const auto& [category, name] : store::acl_category_names)
      names.emplace_back(name.substr(1));
    return add_array(ctx.reply, names);
  }
  const auto category = store::parse_acl_category(ctx.args[2]);
  if (category == store::acl::none)
    return ctx.reply.error(fmt::format("ERR Unknown category '{}'", ctx.args[2].substr(0, 128)));
  for (const auto* const command : ctx.server.commands().all())
    if (intersects(acl_categories(command->info()), category))
      names.push_back(store::display_name(command->info()));
  add_array(ctx.reply, names);
}

void genpass(local_context& ctx) {
  constexpr std::int64_t default_bits = 256, max_bits = 4'096;
  if (reject_extra_arguments(ctx))
    return;
  const auto bits = ctx.args.size() == 3 ? store::parse_integer(ctx.args[2]) : default_bits;
  if (!bits)
    return ctx.reply.error(not_an_integer);
  if (*bits <= 0 || *bits > max_bits)
    return ctx.reply.error(fmt::format("ERR ACL GENPASS argument must be the number of bits for the output "
                                       "password, a positive number up to {}",
                                       max_bits));
  const auto digits = static_cast<std::size_t>((*bits + 3) / 4);
  std::string password;
  for (std::array<unsigned char, 32> random{}; password.size() < digits;) {
    if (::getentropy(random.data(), random.size()) != 0)
      return ctx.reply.error("ERR The operating system has no random numbers");
    for (const auto byte : random)
      password += fmt::format("{:02x}", byte);
  }
  ctx.reply.bulk(password.substr(0, digits));
}

void reject_load(local_context& ctx) {
  ctx.reply.error("ERR This instance is not configured to use an ACL file. Create users with ACL SETUSER: "
                  "they are replicated and durable.");
}

void save(local_context& ctx) { ctx.reply.ok(); }

// ---- LOG

void add_log_entry(store::reply& out, const cluster::acl_log_entry& entry, unix_micros now) {
  constexpr std::size_t fields = 10;
  constexpr std::int64_t thousand = 1'000;
  out.map(fields);
  add_field(out, "count", entry.count);
  add_field(out, "reason", to_string(entry.denial.reason));
  add_field(out, "context", to_string(entry.denial.context));
  add_field(out, "object", entry.denial.object);
  add_field(out, "username", entry.denial.user);
  out.bulk("age-seconds");
  const auto age_ms = std::max<std::int64_t>(now.count() - entry.updated_us, 0) / thousand;
  out.number(static_cast<double>(age_ms) / thousand);
  add_field(out, "client-info", entry.client_info);
  add_field(out, "entry-id", entry.id);
  add_field(out, "timestamp-created", entry.created_us / thousand);
  add_field(out, "timestamp-last-updated", entry.updated_us / thousand);
}

void log(local_context& ctx) {
  if (reject_extra_arguments(ctx))
    return;
  if (ctx.args.size() == 3 && equals_ignore_case(ctx.args[2], "RESET"))
    return confirm_on_all_nodes(ctx, cluster::reset_acl_log{});
  constexpr std::int64_t default_count = 10;
  const auto count = ctx.args.size() == 3 ? store::parse_integer(ctx.args[2]) : default_count;
  if (!count)
    return ctx.reply.error(not_an_integer);
  const auto wanted = static_cast<std::uint64_t>(std::max<std::int64_t>(*count, 0));
  run_on_all_nodes(
      ctx, cluster::read_acl_log{},
      [wanted, now = ctx.server.unix_time()](store::reply& out, const cluster::client_result& result) {
        auto entries = acl_log::merge(result.acl_log);
        entries.resize(std::min<std::uint64_t>(entries.size(), wanted));
        out.array(entries.size());
        for (const auto& entry : entries)
          add_log_entry(out, entry, now);
      });
}

using enum store::command_flag;
using store::no_keys;

constexpr auto acl_flags = noscript | loading | stale;
constexpr auto acl_admin_flags = acl_flags | admin;

constexpr store::command_info table[] = {
    {"ACL CAT", -2, cat, acl_flags, no_keys, "server", "[category]",
     "Lists the categories, or the commands in one."},
    {"ACL DRYRUN", -4, dryrun, acl_admin_flags | sensitive, no_keys, "server",
     "username command [arg [arg ...]]", "Reports whether a user may run a command."},
    {"ACL GENPASS", -2, genpass, acl_flags, no_keys, "server", "[bits]", "Generates a random password."},
    {"ACL GETUSER", 3, getuser, acl_admin_flags | sensitive, no_keys, "server", "username",
     "Returns the rules of a user."},
    {"ACL LIST", 2, list_users<true>, acl_admin_flags, no_keys, "server", "",
     "Lists the users with their rules."},
    {"ACL LOAD", 2, reject_load, acl_admin_flags, no_keys, "server", "",
     "Not supported: there is no ACL file."},
    {"ACL LOG", -2, log, acl_admin_flags, no_keys, "server", "[count | RESET]",
     "Lists or clears the recent denials on all nodes."},
    {"ACL SAVE", 2, save, acl_admin_flags, no_keys, "server", "",
     "No-op: users are persisted before the reply."},
    {"ACL USERS", 2, list_users<false>, acl_admin_flags, no_keys, "server", "", "Lists the user names."},
    {"ACL WHOAMI", 2, whoami, acl_flags, no_keys, "server", "", "Returns the user of the connection."},
};

} // namespace
} // namespace acl_handlers

std::span<const store::command_info> acl_commands() { return acl_handlers::table; }

} // namespace troupe::resp
