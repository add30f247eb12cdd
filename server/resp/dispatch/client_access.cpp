#include "server/resp/dispatch/client_access.hpp"

#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

constexpr std::string_view stale_users_note = " (the users of this node may be outdated)";

bool checks_password(const store::command_info& info, arg_span args) {
  const auto is_keyword = [&](std::string_view arg) { return equals_ignore_case(arg, info.users_keyword); };
  return info.has(store::command_flag::uses_users) ||
         (!info.users_keyword.empty() && std::ranges::any_of(args, is_keyword));
}

std::optional<cluster::access_denied> find_denial(const connection& client, const store::command_info& info,
                                                  arg_span args) {
  const auto& user = client.login.user();
  return user.is_unrestricted() ? std::nullopt : check_permission(user, info, args);
}

void log_denial(server_state& server, const connection& client, cluster::access_denied denial) {
  constexpr std::size_t max_client_info_bytes = 2'048;
  ++server.statistics().denials[static_cast<std::size_t>(denial.reason)];
  auto info = describe_client(client, server.now());
  info.resize(std::min(info.size() - 1, max_client_info_bytes)); // without the newline
  const auto now = server.unix_time().count();
  server.acl_log().add({std::move(denial), std::move(info), 0, 1, now, now},
                       server.settings().acl_log_length);
}

/// A subscriber on the Sentinel port receives only this node's announcements, and needs them during
/// elections.
bool acts_beyond_node(const command_attempt& attempt) {
  return attempt.involves(store::command_flag::beyond_node) &&
         !(attempt.server.settings().service == service::sentinel &&
           attempt.has(store::command_flag::pubsub));
}

bool needs_current_users(const command_attempt& attempt) {
  using enum store::command_flag;
  const auto& node = attempt.server.node();
  const auto& config = attempt.server.settings();
  if (!attempt.client.login.is_authenticated() && !attempt.has(no_auth))
    return true;
  // The store checks these. Waiting only spares a valid client the rejection of an outdated login.
  if (!is_local(attempt.info()) && !attempt.has(admin))
    return node.is_starting() && node.users().replicated() && !node.users().table()->is_initial();
  // redis-cli compares the slots of all nodes, and a follower may not have applied the last move yet.
  if (attempt.has(lists_owners) && config.is_shard())
    return true;
  // Sentinel's discovery commands count as administration, but must not wait for an election.
  return node.is_starting() || checks_password(attempt.info(), attempt.args) || acts_beyond_node(attempt) ||
         (config.service == service::data && attempt.involves(admin));
}

/// The client's earlier commands complete first, because they may change the users.
bool waits_for_users(const command_attempt& attempt) {
  if (!attempt.client.output.replies.is_empty() && !attempt.server.busy_script())
    return true;
  auto& barrier = attempt.progress.users_barrier;
  if (barrier == 0)
    barrier = attempt.server.node().barriers().request();
  auto& waiters = attempt.server.barrier_waiters();
  if (acts_beyond_node(attempt) && waiters.may_still_pass(barrier))
    waiters.add_for_outcome(attempt.client.id(), barrier);
  else if (waiters.is_worth_waiting_for(barrier))
    waiters.add_for_users(attempt.client.id(), barrier);
  else
    return false;
  return true;
}

/// Whether the current command has waited for a read barrier in vain.
bool has_stale_users(const backend& node, const connection& client) {
  return !node.barriers().has_passed(client.input.progress.users_barrier);
}

std::string_view unauthenticated_error(const backend& node, const settings& config) {
  if (node.users().replicated() || !config.password.empty())
    return store::noauth_error;
  return node.loading() ? node.condition().error() : "CLUSTERDOWN This node has not loaded the users yet";
}

void begin_login(connection& client) {
  client.first_ticket_of_login = client.output.replies.last_ticket() + 1;
}

bool may_keep_listening(dispatch_table& commands, const connection& client) {
  const auto is_denied = [&](std::string_view name) {
    return find_denial(client, commands.find(name)->info(), {&name, 1}).has_value();
  };
  if ((client.is_monitor && is_denied("MONITOR")) ||
      (client.requests.is_exporting() && is_denied(client.usage.last_command->info().name)))
    return false;
  for (const auto kind : all_subscription_kinds)
    for (const auto& name : client.subscriptions.of(kind))
      if (!can_access_channel(client.login.user(), name, kind == subscription_kind::pattern))
        return false;
  return true;
}

} // namespace

// ---- before a command

verdict check_access(command_attempt& attempt) {
  auto& client = attempt.client;
  auto& node = attempt.server.node();
  auto denial =
      client.login.is_authenticated() ? find_denial(client, attempt.info(), attempt.args) : std::nullopt;
  if ((denial || needs_current_users(attempt)) && waits_for_users(attempt))
    return attempt.wait_for(wait_reason::retry);
  if (!client.login.is_authenticated() && !attempt.has(store::command_flag::no_auth))
    return attempt.reject(unauthenticated_error(node, attempt.server.settings()));
  if (denial) {
    client.usage.last_command = &attempt.command;
    const auto error =
        store::denial_error(*denial) + std::string(has_stale_users(node, client) ? stale_users_note : "");
    denial->context =
        client.transaction.is_open() ? cluster::denial_context::multi : cluster::denial_context::toplevel;
    log_denial(attempt.server, client, std::move(*denial));
    return attempt.reject(error);
  }
  if (is_local(attempt.info()) &&
      client.login.is_provisional()) // the reply to a store command confirms it too
    node.barriers().request();
  return verdict::run;
}

verdict require_current_users(command_attempt& attempt) {
  if (!acts_beyond_node(attempt))
    return verdict::run;
  if (may_act_beyond_node(attempt.server.node(), attempt.client)) {
    attempt.progress.has_read_barrier |=
        !attempt.progress.has_new_input; // a subscription needs no second one
    return verdict::run;
  }
  if (attempt.has(store::command_flag::pubsub)) // many libraries subscribe again only on a new connection
    attempt.client.close_after_reply();
  return attempt.reject(outdated_users_error(attempt.server.node()));
}

// ---- for commands

bool authenticate(local_context& ctx, std::string_view name, std::string_view password) {
  auto& client = ctx.client;
  const auto awaited = client.input.progress.users_barrier;
  const auto* const before = &client.login.user();
  if (client.login.authenticate(name, password,
                                awaited != 0 ? awaited : ctx.server.node().barriers().request())) {
    begin_login(client);
    if (before != &client.login.user())
      ctx.server.tracking().on_user_changed(client);
    return true;
  }
  log_denial(ctx.server, client,
             {cluster::denial_reason::auth, cluster::denial_context::toplevel, std::string(ctx.command.name),
              std::string(name.substr(0, cluster::access_denied::max_text_bytes))});
  ctx.reply.error("WRONGPASS invalid username-password pair or user is disabled." +
                  std::string(has_stale_users(ctx.server.node(), client) ? stale_users_note : ""));
  return false;
}

bool authorize_queued(local_context& ctx) {
  if (!ctx.client.login.is_authenticated()) {
    ctx.reply.error(store::noauth_error);
    return false;
  }
  auto denial = find_denial(ctx.client, ctx.command, ctx.args);
  if (!denial)
    return true;
  denial->context = cluster::denial_context::multi;
  ctx.reply.error(store::denial_error(*denial));
  log_denial(ctx.server, ctx.client, std::move(*denial));
  return false;
}

void reset_login(connection& client) {
  client.login.reset();
  begin_login(client);
}

bool may_act_beyond_node(const backend& node, const connection& client) {
  return client.input.progress.users_barrier != 0 && !has_stale_users(node, client);
}

std::string_view outdated_users_error(const backend& node) {
  const auto error = node.condition().error();
  return error.empty() ? "CLUSTERDOWN No quorum is reachable. This command has had no effect." : error;
}

// ---- from the router

void confirm_login(backend& node, connection& client, std::uint64_t ticket, const pending_reply& pending,
                   const cluster::typed_reply& reply) {
  if (ticket < client.first_ticket_of_login || pending.command == nullptr ||
      is_local(pending.command->info()) || reply.has_failed())
    return;
  if (!pending.may_be_stale)
    client.login.confirm();
  else if (client.login.is_provisional()) // the store may have checked it against outdated users
    node.barriers().request();
}

void on_denied(server_state& server, connection& client, std::uint64_t ticket,
               cluster::access_denied denial) {
  auto* const pending = client.is_closed() ? nullptr : client.output.replies.find(ticket);
  if (pending != nullptr && pending->command != nullptr &&
      denial.context == cluster::denial_context::toplevel)
    ++std::exchange(pending->command, nullptr)->statistics.rejected;
  log_denial(server, client, std::move(denial));
}

void on_users_changed(server_state& server, connection& client) {
  const auto* const before = &client.login.user(); // not used once `refresh` has released it
  const bool was_authenticated = client.login.is_authenticated();
  const bool is_valid = client.login.refresh();
  const bool has_changed = before != &client.login.user();
  if (!was_authenticated)
    begin_login(client);
  if (has_changed)
    server.tracking().on_user_changed(client);
  // A client that has not run a command yet only has to authenticate.
  if (is_valid ? !has_changed || may_keep_listening(server.commands(), client)
               : client.usage.last_command == nullptr)
    return;
  if (client.output.replies.is_empty() || client.requests.is_blocked() || client.requests.is_exporting() ||
      client.is_listener())
    return server.clients().close(client);
  client.close_after_reply(); // the client may have deleted its own user
}

} // namespace troupe::resp
