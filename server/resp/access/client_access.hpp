#pragma once
// All access checks of one connection. See decisions 27 and 39.

#include "server/resp/access/login.hpp"
#include "server/resp/connection/gates.hpp"
#include "server/resp/connection/reply_queue.hpp"

#include <utility>

namespace troupe::resp {

class client_access {
 public:
  client_access(connection& client, server_state& server, const socket_opened& socket);

  const resp::login& login() const { return login_; }

  // ---- before a command

  /// A client that may turn out to need no password must not hit the limits for unauthenticated ones.
  bool may_send_large_commands() const;
  /// New commands have arrived, which an earlier read barrier does not cover.
  void on_input() { has_new_input_ = true; }
  /// Call before the first attempt of each command.
  void begin_command() {
    if (std::exchange(has_new_input_, false))
      barrier_ = 0;
  }
  /// The gate: checks the login and its permissions, against current users where that is needed.
  verdict check(command_attempt& attempt);
  /// The gate that refuses a command with the flag `beyond_node`, unless `check` has had current users.
  verdict require_current_users(command_attempt& attempt);

  // ---- for commands

  /// Returns the error, or an empty string on success.
  /// @param command  the name that ACL LOG shows for a failure
  std::string authenticate(std::string_view command, std::string_view name, std::string_view password);
  /// Checks a local command of a transaction again. Returns the error, or an empty string.
  std::string authorize_queued(const store::command_info& info, arg_span args);
  /// See `login::reset`.
  void reset_login();
  /// Whether the current command has been checked against users that include every change that was
  /// acknowledged before it arrived. If not, it must not act on other nodes.
  bool may_act_beyond_node() const;
  /// The error for a command that needed `may_act_beyond_node`.
  std::string_view outdated_users_error() const;

  // ---- from the router

  /// A store command that has succeeded confirms the login, unless it was a stale read.
  void on_reply(std::uint64_t ticket, const pending_reply& pending, const cluster::typed_reply& reply);
  /// See `request_denied`.
  void on_denied(std::uint64_t ticket, cluster::access_denied denial);
  /// Disconnects the client if its user is gone, or may no longer receive what it subscribes to.
  void on_users_changed();

 private:
  std::optional<cluster::access_denied> find_denial(const store::command_info& info, arg_span args) const;
  /// Whether the command, or one that its EXEC runs, has one of these flags.
  bool involves(const command_attempt& attempt, store::command_flag any_of) const;
  bool acts_beyond_node(const command_attempt& attempt) const;
  bool needs_current_users(const command_attempt& attempt) const;
  bool waits_for_users(const command_attempt& attempt);
  /// Whether the current command has waited for a read barrier in vain.
  bool has_stale_users() const;
  bool may_keep_listening() const;
  std::string_view unauthenticated_error() const;
  void log_denial(cluster::access_denied denial);
  void begin_login();

  connection& client_;
  server_state& server_;
  resp::login login_;
  std::uint64_t first_ticket_of_login_ = 0;
  barrier_id barrier_ = 0; ///< one that began after the current command had arrived; 0: none
  bool has_new_input_ = false;
};

} // namespace troupe::resp
