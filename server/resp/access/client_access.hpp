#pragma once
// All access checks of one connection. See docs/decisions/0027-replicated-users.md.

#include "server/resp/access/login.hpp"
#include "server/resp/connection/gates.hpp"
#include "server/resp/connection/reply_queue.hpp"

namespace troupe::redis {

class client_access {
 public:
  client_access(connection& client, server_state& server, const socket_opened& socket);

  const redis::login& login() const { return login_; }

  // ---- before a command

  /// A client that may turn out to need no password must not hit the limits for unauthenticated ones.
  bool may_send_large_commands() const;
  /// Call before the first attempt of each command.
  void begin_command() { barrier_ = 0; }
  /// The gate: checks the login and its permissions, against current users where that is needed.
  verdict check(command_attempt& attempt);

  // ---- for commands

  /// Returns the error, or an empty string on success.
  /// @param command  the name that ACL LOG shows for a failure
  std::string authenticate(std::string_view command, std::string_view name, std::string_view password);
  /// Checks a local command of a transaction again. Returns the error, or an empty string.
  std::string authorize_queued(const store::command_info& info, arg_span args);
  /// See `login::reset`.
  void reset_login();
  /// Whether a local command must not submit its operation, which the store would not check again.
  bool is_unverified_administration() const;

  // ---- from the router

  /// A store command that has succeeded confirms the login.
  void on_reply(std::uint64_t ticket, const pending_reply& pending, const cluster::typed_reply& reply);
  /// See `request_denied`.
  void on_denied(std::uint64_t ticket, cluster::access_denied denial);
  /// Disconnects the client if its user is gone, or may no longer receive what it subscribes to.
  void on_users_changed();

 private:
  std::optional<cluster::access_denied> find_denial(const store::command_info& info, arg_span args) const;
  bool needs_current_users(const store::command_info& info, arg_span args) const;
  bool waits_for_users();
  /// Whether the current command has waited for a read barrier in vain.
  bool has_stale_users() const;
  bool may_keep_listening() const;
  std::string_view unauthenticated_error() const;
  void log_denial(cluster::access_denied denial);
  void begin_login();

  connection& client_;
  server_state& server_;
  redis::login login_;
  std::uint64_t first_ticket_of_login_ = 0;
  barrier_id barrier_ = 0; ///< that the current command has waited for; 0: none
};

} // namespace troupe::redis
