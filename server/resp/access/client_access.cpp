#include "server/resp/access/client_access.hpp"

#include "server/resp/clients/client_operations.hpp"
#include "server/resp/connection/connection.hpp"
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

} // namespace

client_access::client_access(connection& client, server_state& server, const socket_opened& socket)
    : client_(client), server_(server), login_(server.node().users(), server.node().barriers(), socket) {}

// ---- before a command

std::optional<cluster::access_denied> client_access::find_denial(const store::command_info& info,
                                                                 arg_span args) const {
  return login_.user().is_unrestricted() ? std::nullopt : check_permission(login_.user(), info, args);
}

bool client_access::involves(const command_attempt& attempt, store::command_flag any_of) const {
  return attempt.has(any_of) ||
         (attempt.has(store::command_flag::runs_transaction) && client_.transaction().has(any_of));
}

/// A subscriber on the Sentinel port receives only this node's announcements, and needs them during
/// elections.
bool client_access::acts_beyond_node(const command_attempt& attempt) const {
  return involves(attempt, store::command_flag::beyond_node) &&
         !(server_.settings().service == service::sentinel && attempt.has(store::command_flag::pubsub));
}

bool client_access::needs_current_users(const command_attempt& attempt) const {
  using enum store::command_flag;
  const auto& users = server_.node().users();
  if (!login_.is_authenticated() && !attempt.has(no_auth))
    return true;
  // The store checks these. Waiting only spares a valid client the rejection of an outdated login.
  if (!is_local(attempt.info()) && !attempt.has(admin))
    return server_.node().is_starting() && users.replicated() && !users.table()->is_initial();
  // redis-cli compares the slots of all nodes, and a follower may not have applied the last move yet.
  if (attempt.has(lists_owners) && server_.is_shard())
    return true;
  // Sentinel's discovery commands count as administration, but must not wait for an election.
  return server_.node().is_starting() || checks_password(attempt.info(), attempt.args) ||
         acts_beyond_node(attempt) ||
         (server_.settings().service == service::data && involves(attempt, admin));
}

/// The client's earlier commands complete first, because they may change the users.
bool client_access::waits_for_users(const command_attempt& attempt) {
  if (!client_.output().replies().is_empty() && !server_.busy_script())
    return true;
  if (barrier_ == 0)
    barrier_ = server_.node().barriers().request();
  auto& waiters = server_.barrier_waiters();
  if (acts_beyond_node(attempt) && waiters.may_still_pass(barrier_))
    waiters.add_for_outcome(client_.id(), barrier_);
  else if (waiters.is_worth_waiting_for(barrier_))
    waiters.add_for_users(client_.id(), barrier_);
  else
    return false;
  return true;
}

bool client_access::has_stale_users() const { return !server_.node().barriers().has_passed(barrier_); }

bool client_access::may_act_beyond_node() const { return barrier_ != 0 && !has_stale_users(); }

std::string_view client_access::outdated_users_error() const {
  return server_.node().loading() ? "LOADING Redis is loading the dataset in memory"
                                  : "CLUSTERDOWN No quorum is reachable. This command has had no effect.";
}

bool client_access::may_send_large_commands() const {
  return login_.is_authenticated() || (login_.is_trusted() && !server_.node().users().replicated());
}

verdict client_access::check(command_attempt& attempt) {
  const auto& info = attempt.info();
  auto denial = login_.is_authenticated() ? find_denial(info, attempt.args) : std::nullopt;
  if ((denial || needs_current_users(attempt)) && waits_for_users(attempt))
    return attempt.wait_for(wait_reason::retry);
  if (!login_.is_authenticated() && !info.has(store::command_flag::no_auth))
    return attempt.reject(unauthenticated_error());
  if (denial) {
    client_.usage().last_command = &attempt.command;
    const auto error = store::denial_error(*denial) + std::string(has_stale_users() ? stale_users_note : "");
    denial->context =
        client_.transaction().is_open() ? cluster::denial_context::multi : cluster::denial_context::toplevel;
    log_denial(std::move(*denial));
    return attempt.reject(error);
  }
  if (is_local(info) && login_.is_provisional()) // the reply to a store command confirms it too
    server_.node().barriers().request();
  return verdict::run;
}

verdict client_access::require_current_users(command_attempt& attempt) {
  if (!acts_beyond_node(attempt))
    return verdict::run;
  if (may_act_beyond_node()) {
    attempt.progress.has_read_barrier |= !has_new_input_; // a subscription needs no second one
    return verdict::run;
  }
  if (attempt.has(store::command_flag::pubsub)) // many libraries subscribe again only on a new connection
    client_.close_after_reply();
  return attempt.reject(outdated_users_error());
}

std::string_view client_access::unauthenticated_error() const {
  if (server_.node().users().replicated() || !server_.settings().password.empty())
    return store::noauth_error;
  return server_.node().loading() ? "LOADING Redis is loading the dataset in memory"
                                  : "CLUSTERDOWN This node has not loaded the users yet";
}

// ---- for commands

std::string client_access::authenticate(std::string_view command, std::string_view name,
                                        std::string_view password) {
  const auto barrier = barrier_ != 0 ? barrier_ : server_.node().barriers().request();
  const auto* const before = &login_.user();
  if (login_.authenticate(name, password, barrier)) {
    begin_login();
    if (before != &login_.user())
      server_.tracking().on_user_changed(client_);
    return {};
  }
  log_denial({cluster::denial_reason::auth, cluster::denial_context::toplevel, std::string(command),
              std::string(name.substr(0, cluster::access_denied::max_text_bytes))});
  return "WRONGPASS invalid username-password pair or user is disabled." +
         std::string(has_stale_users() ? stale_users_note : "");
}

/// The replies to earlier commands say nothing about the new login.
void client_access::begin_login() { first_ticket_of_login_ = client_.output().replies().last_ticket() + 1; }

void client_access::reset_login() {
  login_.reset();
  begin_login();
}

std::string client_access::authorize_queued(const store::command_info& info, arg_span args) {
  auto denial = find_denial(info, args);
  if (!login_.is_authenticated() || !denial)
    return std::string(login_.is_authenticated() ? "" : store::noauth_error);
  denial->context = cluster::denial_context::multi;
  auto error = store::denial_error(*denial);
  log_denial(std::move(*denial));
  return error;
}

void client_access::log_denial(cluster::access_denied denial) {
  constexpr std::size_t max_client_info_bytes = 2'048;
  ++server_.statistics().denials[static_cast<std::size_t>(denial.reason)];
  auto info = describe_client(server_, client_);
  info.resize(std::min(info.size() - 1, max_client_info_bytes)); // without the newline
  const auto now = server_.unix_time().count();
  server_.acl_log().add({std::move(denial), std::move(info), 0, 1, now, now},
                        server_.settings().acl_log_length);
}

// ---- from the router

void client_access::on_denied(std::uint64_t ticket, cluster::access_denied denial) {
  auto* const pending = client_.is_closed() ? nullptr : client_.output().replies().find(ticket);
  if (pending != nullptr && pending->command != nullptr &&
      denial.context == cluster::denial_context::toplevel)
    ++std::exchange(pending->command, nullptr)->statistics.rejected;
  log_denial(std::move(denial));
}

void client_access::on_reply(std::uint64_t ticket, const pending_reply& pending,
                             const cluster::typed_reply& reply) {
  if (ticket < first_ticket_of_login_ || pending.command == nullptr || is_local(pending.command->info()) ||
      reply.has_failed())
    return;
  if (!pending.may_be_stale)
    login_.confirm();
  else if (login_.is_provisional()) // the store may have checked it against outdated users
    server_.node().barriers().request();
}

bool client_access::may_keep_listening() const {
  const auto is_denied = [this](std::string_view name) {
    return find_denial(server_.commands().find(name)->info(), {&name, 1}).has_value();
  };
  if ((server_.monitors().contains(client_) && is_denied("MONITOR")) ||
      (client_.requests().is_exporting() && is_denied(client_.usage().last_command->info().name)))
    return false;
  using enum subscription_kind;
  for (const auto kind : {channel, pattern, shard_channel})
    for (const auto& name : client_.subscriptions().of(kind))
      if (!can_access_channel(login_.user(), name, kind == pattern))
        return false;
  return true;
}

void client_access::on_users_changed() {
  const auto* const before = &login_.user(); // not used once `refresh` has released it
  const bool was_authenticated = login_.is_authenticated();
  const bool is_valid = login_.refresh();
  if (!was_authenticated)
    begin_login();
  if (before != &login_.user())
    server_.tracking().on_user_changed(client_);
  // A client that has not run a command yet only has to authenticate.
  if (is_valid ? before == &login_.user() || may_keep_listening() : client_.usage().last_command == nullptr)
    return;
  if (client_.output().replies().is_empty() || client_.requests().is_blocked() ||
      client_.requests().is_exporting() || !client_.subscriptions().is_empty() ||
      server_.monitors().contains(client_))
    return client_.close();
  client_.close_after_reply(); // the client may have deleted its own user
}

} // namespace troupe::resp
