#pragma once
// The entries of ACL LOG. Each node keeps its own in memory, so failed logins never reach the Raft log.

#include "server/cluster/client_messages.hpp"

#include <deque>

namespace troupe::resp {

class acl_log {
 public:
  /// The bound on `acllog-max-len` that keeps a node's entries within one peer message.
  static constexpr std::size_t max_entries = 4'096;

  /// Most recently updated first.
  const std::deque<cluster::acl_log_entry>& entries() const { return entries_; }
  /// Assigns the id, or merges the entry with a recent one for the same denial.
  void add(cluster::acl_log_entry entry, std::size_t max_length);
  void clear() { entries_.clear(); }

  /// Combines the `entries` of several nodes as if one node had logged them all. They keep their ids.
  static std::deque<cluster::acl_log_entry> merge(std::vector<cluster::acl_log_entry> all);

 private:
  /// Returns whether it was merged.
  bool push(cluster::acl_log_entry entry);

  std::deque<cluster::acl_log_entry> entries_;
  std::uint64_t next_id_ = 0;
};

} // namespace troupe::resp
