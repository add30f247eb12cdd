#pragma once
// This node's copy of the ACL users (server/docs/design/clients.md). It may lag. The store checks its own
// commands again, and other decisions that must not be stale wait for a read barrier, after which the copy is
// current.

#include "server/store/acl/user_table.hpp"

namespace troupe::resp {

class user_directory {
 public:
  /// `--password-file`: protects `default` on this node while that user has `nopass`. Empty: none.
  void set_node_password(std::string_view password);
  /// For a node that may not be new. Call before the first client connects.
  /// @param saved  `replicated()` of an earlier run; null if unknown
  void restore(store::user_table_ptr saved);

  /// The users to check against. Never null.
  const store::user_table_ptr& table() const { return table_; }
  /// As of some position of the log, without the node's password. Null if none is known yet; `table()` then
  /// admits only the node's password and certificates.
  const store::user_table_ptr& replicated() const { return replicated_; }
  /// The hash of the node's password if it is in effect, otherwise empty.
  std::string_view node_password_in_effect() const;
  /// Whether the node may not be new; see `restore`.
  bool is_restored() const { return is_restored_; }

  // ---- for the owner

  /// The router has applied a change. It may still be replaying changes that precede the saved table.
  void on_applied(store::user_table_ptr applied);
  /// Call when a barrier has passed, and check the logins against `table()` before `read_barriers::finish`.
  void adopt_applied();

 private:
  void update_table();

  std::string node_password_; ///< its hash
  store::user_table_ptr replicated_ = store::user_table::initial();
  store::user_table_ptr applied_;
  store::user_table_ptr table_ = replicated_;
  bool is_restored_ = false;
};

} // namespace troupe::resp
