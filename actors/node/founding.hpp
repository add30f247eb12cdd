#pragma once
// How a node's directory gets its id. An id belongs to one directory for ever, because a node that had lost
// its votes and entries would break Raft's promises under it. So a cluster is founded by all listed members
// together, and a directory that was not among them is refused. protocol/cluster/bootstrapper.hpp has the
// protocol.

#include "actors/disk/recover.hpp"
#include "protocol/cluster/bootstrapper.hpp"

namespace troupe::actors {

/// Who a node is, according to its options.
struct node_identity {
  std::string application;
  std::string name;
  std::vector<cluster::listed_member> members; ///< sorted by name. The ids are the positions here

  replica_id id() const { return id_of(name); }
  /// Returns `no_replica` for an unknown name.
  replica_id id_of(std::string_view member) const;
  std::vector<replica_id> ids() const;
};

/// The metadata file that marks a node's directory.
struct node_file {
  std::uint32_t version = 1;
  std::string application;
  std::string name;
  cluster::bootstrap_state bootstrap;
  bool has_log = false; ///< Raft may have used the directory, so a missing log has been lost
  TROUPE_FIELDS("node", version, application, name, bootstrap, has_log);
};

/// A node's directory, until Raft uses it. After an exception, the object must not be used again.
class founding {
 public:
  /// Examines the directory, and marks an empty one as this node's.
  /// @param files  locked by the caller. Both arguments must outlive this object
  /// @throws disk::disk_error if the directory is unusable, damaged, or another node's
  founding(disk::file_system& files, const node_identity& identity);

  bool is_done() const { return file_.bootstrap.outcome.has_value(); }
  /// Empty until the founding is done.
  std::string cluster_name() const { return is_done() ? file_.bootstrap.outcome->cluster_name : ""; }

  // ---- until it is done. The caller repeats its requests, and calls `advance` after each result.

  cluster::bootstrap_request request_for(replica_id peer) const;
  void on_response(replica_id peer, cluster::bootstrap_response response);
  void on_unreachable(replica_id peer, std::string reason);
  /// Returns whether the node has made a step, which the peers should learn of.
  /// @throws disk::disk_error
  bool advance();
  std::string describe_wait() const { return bootstrapper_.describe_wait(); }

  /// Answers a peer, also when the founding is done.
  cluster::bootstrap_response respond(const cluster::bootstrap_request& request) const;

  // ---- when it is done

  disk::log_identity log_identity() const { return {identity_.id(), identity_.ids(), cluster_name()}; }
  /// Call when the log exists, before Raft sends a message.
  /// @throws disk::disk_error
  void on_log_created();

 private:
  std::size_t contact_of(replica_id peer) const;
  void check_founders() const;

  disk::file_system& files_;
  const node_identity& identity_;
  node_file file_;
  cluster::bootstrapper bootstrapper_;
};

/// Words an error, and adds what to do if it shows that data was lost.
std::string describe_node_error(const std::exception& error, const node_identity& identity);

} // namespace troupe::actors
