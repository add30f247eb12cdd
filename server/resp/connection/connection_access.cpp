// The access control of a connection. See docs/decisions/0027-replicated-users.md.

#include "server/resp/clients/client_operations.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/text.hpp"
#include "server/store/commands.hpp"

#include <algorithm>

namespace troupe::redis {

namespace {

constexpr std::string_view stale_users_note = " (the users of this node may be outdated)";

bool mentions(arg_span args, std::string_view word) {
  return std::ranges::any_of(args, [&](std::string_view arg) { return equals_ignore_case(arg, word); });
}

bool reads_or_changes_users(const store::command_info& info, arg_span args) {
  if (info.name.starts_with("ACL "))
    return info.has(store::command_flag::admin);
  return info.name == "AUTH" || (info.name == "HELLO" && mentions(args, "AUTH")) ||
         (info.name == "CONFIG SET" && mentions(args, "requirepass"));
}

} // namespace

// ---- before a command

std::optional<cluster::access_denied> connection::find_denial(const store::command_info& info,
                                                              arg_span args) const {
  return login_.user().is_unrestricted() ? std::nullopt : check_permission(login_.user(), info, args);
}

bool connection::needs_current_users(const store::command_info& info) const {
  const auto& users = server_.node().users();
  if (!login_.is_authenticated() && !info.has(store::command_flag::no_auth))
    return true;
  if (!is_local(info) && !info.has(store::command_flag::admin)) // the store would reject an outdated login
    return users.is_starting() && users.replicated() && !users.table()->is_initial();
  return users.is_starting() || reads_or_changes_users(info, args_) ||
         (info.has(store::command_flag::admin) && !users.table()->is_initial());
}

/// The client's earlier commands complete first, because they may change the users.
bool connection::waits_for_users() {
  auto& users = server_.node().users();
  if (users_barrier_ == 0 && !replies_.is_empty() && !server_.busy_script())
    return true;
  if (users_barrier_ == 0)
    users_barrier_ = users.request_barrier();
  if (!server_.is_barrier_pending(users_barrier_))
    return false;
  server_.resume_after_barrier(*this, users_barrier_);
  return true;
}

bool connection::has_stale_users() const { return !server_.node().users().has_passed(users_barrier_); }

bool connection::is_unverified_administration() const {
  const auto& info = last_command_->info();
  return has_stale_users() && is_local(info) && info.has(store::command_flag::admin) &&
         (!server_.node().users().table()->is_initial() || reads_or_changes_users(info, args_));
}

/// A client that may turn out to need no password must not hit the limits for unauthenticated ones.
bool connection::may_send_large_commands() const {
  return login_.is_authenticated() || (login_.is_trusted() && !server_.node().users().replicated());
}

bool connection::check_access(registered_command& command) {
  const auto& info = command.info();
  auto denial = login_.is_authenticated() ? find_denial(info, args_) : std::nullopt;
  if ((denial || needs_current_users(info)) && waits_for_users()) {
    wait_ = wait::postponed;
    put_back();
  } else if (!login_.is_authenticated() && !info.has(store::command_flag::no_auth)) {
    reject(&command, unauthenticated_error());
  } else if (denial) {
    last_command_ = &command;
    const auto error = store::denial_error(*denial) + std::string(has_stale_users() ? stale_users_note : "");
    denial->context =
        transaction_.is_open() ? cluster::denial_context::multi : cluster::denial_context::toplevel;
    log_denial(std::move(*denial));
    reject_or_abort(command, error);
  } else {
    if (is_local(info) && login_.is_provisional()) // the reply to a store command confirms it too
      server_.node().users().request_barrier();
    return true;
  }
  return false;
}

std::string_view connection::unauthenticated_error() const {
  if (server_.node().users().replicated() || !server_.settings().password.empty())
    return store::noauth_error;
  return server_.node().loading() ? "LOADING Redis is loading the dataset in memory"
                                  : "CLUSTERDOWN This node has not loaded the users yet";
}

// ---- for commands

std::string connection::authenticate(std::string_view name, std::string_view password) {
  const auto barrier = users_barrier_ != 0 ? users_barrier_ : server_.node().users().request_barrier();
  if (login_.authenticate(name, password, barrier)) {
    first_ticket_of_login_ = replies_.last_ticket() + 1;
    return {};
  }
  log_denial(
      {cluster::denial_reason::auth, cluster::denial_context::toplevel,
       std::string(last_command_ != nullptr && last_command_->info().name == "HELLO" ? "HELLO" : "AUTH"),
       std::string(name.substr(0, cluster::access_denied::max_text_bytes))});
  return "WRONGPASS invalid username-password pair or user is disabled." +
         std::string(has_stale_users() ? stale_users_note : "");
}

void connection::reset_login() {
  login_.reset();
  first_ticket_of_login_ = replies_.last_ticket() + 1;
}

std::string connection::authorize_queued(const store::command_info& info, arg_span args) {
  auto denial = find_denial(info, args);
  if (!login_.is_authenticated() || !denial)
    return std::string(login_.is_authenticated() ? "" : store::noauth_error);
  denial->context = cluster::denial_context::multi;
  auto error = store::denial_error(*denial);
  log_denial(std::move(*denial));
  return error;
}

void connection::log_denial(cluster::access_denied denial) {
  constexpr std::size_t max_client_info_bytes = 2'048;
  ++server_.statistics().denials[static_cast<std::size_t>(denial.reason)];
  auto info = describe_client(server_, *this);
  info.resize(std::min(info.size() - 1, max_client_info_bytes)); // without the newline
  const auto now = server_.unix_time().count();
  server_.acl_log().add({std::move(denial), std::move(info), 0, 1, now, now},
                        server_.settings().acl_log_length);
}

// ---- from the router

void connection::on_denied(std::uint64_t ticket, cluster::access_denied denial) {
  auto* const pending = is_closed() ? nullptr : replies_.find(ticket);
  if (pending != nullptr && pending->command != nullptr &&
      denial.context == cluster::denial_context::toplevel)
    ++std::exchange(pending->command, nullptr)->statistics.rejected;
  log_denial(std::move(denial));
}

void connection::confirm_login(std::uint64_t ticket, const pending_reply& pending, std::string_view reply) {
  if (ticket >= first_ticket_of_login_ && pending.command != nullptr && !is_local(pending.command->info()) &&
      !reply.starts_with('-'))
    login_.confirm();
}

bool connection::may_keep_listening() const {
  const auto is_denied = [this](std::string_view name) {
    return find_denial(server_.commands().find(name)->info(), {&name, 1}).has_value();
  };
  if ((server_.is_monitor(*this) && is_denied("MONITOR")) ||
      (is_exporting() && is_denied(last_command_->info().name)))
    return false;
  using enum subscription_kind;
  for (const auto kind : {channel, pattern, shard_channel})
    for (const auto& name : subscriptions_.of(kind))
      if (!can_access_channel(login_.user(), name, kind == pattern))
        return false;
  return true;
}

void connection::on_users_changed() {
  const auto* const before = &login_.user(); // not used once `refresh` has released it
  const bool was_authenticated = login_.is_authenticated();
  const bool is_valid = login_.refresh();
  if (!was_authenticated)
    first_ticket_of_login_ = replies_.last_ticket() + 1;
  // A client that has not run a command yet only has to authenticate.
  if (is_valid ? before == &login_.user() || may_keep_listening() : last_command_ == nullptr)
    return;
  if (replies_.is_empty() || is_blocked() || is_exporting() || !subscriptions_.is_empty() ||
      server_.is_monitor(*this))
    return close();
  close_after_reply(); // the client may have deleted its own user
}

} // namespace troupe::redis
