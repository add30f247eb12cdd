#pragma once
// Which ACL user a connection is.

#include "server/resp/client_sockets.hpp"
#include "server/resp/node/read_barriers.hpp"
#include "server/resp/node/user_directory.hpp"

namespace troupe::resp {

/// A login is checked against this node's copy of the users, which may lag. It is therefore provisional until
/// it is known to have been valid when it was made. From then on it survives password changes, as in Redis.
class login {
 public:
  /// Begins with `reset`.
  login(const user_directory& users, const read_barriers& barriers, const socket_opened& socket,
        const certificate_policy& certificates);

  bool is_authenticated() const { return is_authenticated_; }
  /// `default` until the client is authenticated.
  const store::acl_user& user() const { return *user_; }
  /// Whether the client may use a `default` that has no password: it is local, or has a certificate.
  bool is_trusted() const { return is_local_ || has_certificate_; }
  /// Whether the client has not logged in. False if it may turn out to need no password, because this node
  /// does not know the users yet.
  bool must_log_in() const { return !is_authenticated_ && !(is_trusted() && !users_.replicated()); }
  bool is_confirmed() const { return barriers_.has_passed(confirmed_by_); }
  bool is_provisional() const { return is_authenticated_ && !is_confirmed(); }
  cluster::caller caller() const { return {user_->id, is_confirmed() ? 0 : user_->credentials_revision}; }

  /// Logs in as the certificate's user, or else as `default` if that needs no password. Otherwise logs out.
  void reset();
  /// Returns false, and changes nothing, if the credentials are wrong.
  /// @param barrier  one that began after the client had sent them
  bool authenticate(std::string_view name, std::string_view password, barrier_id barrier);
  /// The store has accepted a request with `caller()`.
  void confirm() { confirmed_by_ = 0; }
  /// Call when the users have changed. If the login is no longer valid, logs out and returns false.
  bool refresh();

 private:
  bool is_certified(const store::acl_user& candidate) const;
  bool accepts(const store::user_ptr& candidate, std::string_view password_hash) const;

  const user_directory& users_;
  const read_barriers& barriers_;
  store::user_ptr user_;
  std::string password_hash_; ///< empty if the client has sent no password
  barrier_id confirmed_by_ = 0;
  bool is_authenticated_ = false;
  bool is_local_;
  bool has_certificate_;
  std::string certified_user_; ///< see `certificate_policy::user_of`
};

} // namespace troupe::resp
