#pragma once
// How a node's directory gets its id. An id belongs to one directory for ever, because a node that had lost
// its votes and entries would break Raft's promises under it. So a cluster is founded by all listed members
// together, and any later directory joins it under a new id. protocol/cluster/bootstrapper.hpp has the
// protocol.

#include "actors/disk/recover.hpp"
#include "actors/node/applier/replay_check.hpp"
#include "actors/node/network/frames.hpp"
#include "protocol/cluster/bootstrapper.hpp"

#include <map>

namespace troupe::actors {

/// Who a node is, according to its options.
struct node_identity {
  std::string application;
  std::string name;
  std::vector<endpoint> listed; ///< its `initial_cluster`, sorted by name
  bool uses_tls = false;        ///< otherwise it dials only loopback addresses
  std::uint32_t version = 1;    ///< of its program
  std::uint64_t program = 0;    ///< identifies that program and its version

  const endpoint& self() const { return *std::ranges::find(listed, name, &endpoint::name); }
};

/// The metadata file that marks a node's directory.
struct node_file {
  /// Also of the entries and the snapshots, which may be those of any earlier version too. Version 4 has
  /// added the hashes of the replies, and the cluster's version.
  std::uint32_t version = 4;
  std::string application;
  std::string name;
  cluster::bootstrap_state bootstrap; ///< its outcome has the founders, also if this node has joined
  bool has_log = false;               ///< Raft may have used the directory, so a missing log has been lost
  encoding::added<1, std::string> joined_at = {}; ///< its address, unless it is a founder
  encoding::added<2, bool> has_lost_entries = {}; ///< a member has said so
  /// `restore` has written it, or has begun to. It has finished once `has_log` is set.
  encoding::added<3, bool> is_restored = {};
  encoding::added<4, reply_checkpoint> last_stop = {}; ///< from before there were `reply_notes`
  encoding::added<5, std::string> witness = {}; ///< the name of the member that has noticed lost entries
  TROUPE_FIELDS("node", version, application, name, bootstrap, has_log, joined_at, has_lost_entries,
                is_restored, last_stop, witness);

  bool is_restore_unfinished() const { return is_restored.value && !has_log; }
};

/// Whether `restore` has written a directory, and whether its table of members is known to record that.
enum class restore_kind : unsigned char { none, recorded, unrecorded };

/// Returns the notes, or the last stop that the file has if that is later.
reply_notes with_last_stop(reply_notes notes, const node_file& file);

/// @throws disk::disk_error unless this version can read the directory that has the file, and that is
/// complete
void check_version(disk::file_system& files, const node_file& file);

/// A node's directory, apart from its log. After an exception, the object must not be used again.
class founding {
 public:
  /// Examines the directory, and marks an empty one as this node's.
  /// @param files  locked by the caller. Both arguments must outlive this object
  /// @throws disk::disk_error if the directory is unusable, damaged, or another node's
  founding(disk::file_system& files, const node_identity& identity);

  cluster::directory_id directory() const { return file_.bootstrap.directory; }
  /// Whether the directory has an id.
  bool is_done() const { return file_.bootstrap.outcome.has_value(); }

  // ---- until it is done. The caller repeats its requests, and calls `advance` after each result.

  /// The nodes to ask: the listed ones, and the members that this node has heard of.
  std::vector<endpoint> contacts() const;
  cluster::bootstrap_request request_for(const endpoint& contact) const;
  /// @throws std::runtime_error if that cluster has a later version than this program
  void on_reply(const endpoint& contact, frames::bootstrap_reply reply);
  void on_unreachable(const endpoint& contact, std::string reason);
  /// A member of some cluster has connected. This node then founds none.
  void on_member_seen(const endpoint& member);
  /// Returns whether the node has made a step. Then call `store_step` next, and let the peers learn of it.
  /// @param may_found  false while unlisted members still get time to connect
  bool advance(bool may_found) { return bootstrapper_.advance(may_found); }
  /// @throws disk::disk_error
  void store_step();
  cluster::bootstrap_response respond(const cluster::bootstrap_request& request) const {
    return bootstrapper_.respond(request);
  }
  bool has_found_cluster() const { return !answers_of_members_.empty(); }
  std::string describe_wait() const { return bootstrapper_.describe_wait(); }

  // ---- when it is done

  const cluster::bootstrap_outcome& outcome() const { return *file_.bootstrap.outcome; }
  bool has_joined() const { return !file_.joined_at.value.empty(); }
  restore_kind restore() const;
  disk::log_identity log_identity() const;
  const node_file& file() const { return file_; }
  /// Call when the log exists, before Raft sends a message.
  /// @throws disk::disk_error
  void on_log_created();
  /// Marks the directory, so that it never votes again, and throws the error that each later start gets.
  /// @param witness  the name of the member that has noticed the loss
  /// @throws disk::disk_error
  [[noreturn]] void on_entries_lost(std::string_view witness);

 private:
  std::optional<std::size_t> position_of(const endpoint& contact) const;
  void check_address() const;

  disk::file_system& files_;
  const node_identity& identity_;
  node_file file_;
  cluster::bootstrapper bootstrapper_;
  std::map<std::size_t, frames::bootstrap_reply> answers_of_members_; ///< the latest, by contact
};

/// Words an error, and adds what to do if it shows that data was lost.
std::string describe_node_error(const std::exception& error, const node_identity& identity);

} // namespace troupe::actors
