#pragma once
// All ACL users. They are part of the replicated state.

#include "server/store/acl/user.hpp"

namespace troupe::store {

class user_table;
/// A table is never modified once it is shared, so savepoints, snapshots and other actors keep a pointer.
using user_table_ptr = std::shared_ptr<const user_table>;

class user_table {
 public:
  static constexpr std::size_t max_users = 4'096;
  static constexpr std::size_t max_bytes = 8 << 20; ///< see `used_bytes`
  static constexpr std::string_view default_name = "default";

  /// The table of a new cluster: `default` needs no password, and may do everything.
  static const user_table_ptr& initial();

  struct entry {
    user_ptr user;
    std::size_t bytes = 0;
  };
  /// In the order of their ids, so `default` is first.
  const std::vector<entry>& entries() const { return entries_; }
  const user_ptr& default_user() const { return entries_.front().user; }
  /// These return null if there is no such user.
  const user_ptr& find(cluster::user_id id) const {
    return id == cluster::default_user_id ? default_user() : search(id);
  }
  const user_ptr& find(std::string_view name) const;

  /// Increases with every change.
  std::uint32_t revision() const { return revision_; }
  bool is_initial() const { return revision_ == initial_revision; }
  /// Estimated from the rules, and equal on all nodes. Excludes `default`, which always exists.
  std::size_t used_bytes() const { return bytes_; }

  /// Adds the user, or replaces the one with its name. Assigns `id` and `credentials_revision`. Returns an
  /// error reply, and changes nothing, if that would exceed a limit.
  std::string put(acl_user user);
  /// Returns whether the user existed. Precondition: it is not `default`.
  bool erase(std::string_view name);
  /// For a node's own view: makes `default` require this password, without a new revision.
  void override_default_password(std::string hash);

  /// For snapshots. Equal tables have equal encodings.
  std::string encode() const;
  /// Returns null unless `bytes` is a result of `encode`.
  static user_table_ptr decode(std::string_view bytes);

 private:
  static constexpr std::uint32_t initial_revision = 1;

  user_table() = default;
  const user_ptr& search(cluster::user_id id) const;

  std::vector<entry> entries_;
  std::uint32_t revision_ = initial_revision;
  std::size_t bytes_ = 0;
};

} // namespace troupe::store
