#pragma once
// Notices a member that comes back with an older copy of its directory, as from a disk image. That member has
// forgotten entries and votes, so it could help to elect a leader that lacks acknowledged writes.
//
// Each member of a node's or a server's cluster remembers the highest position that every peer has reported
// as synced. A peer whose process has recovered less than that is refused, and is told so.

#include "actors/clock_lag.hpp"
#include "actors/disk/slot_file.hpp"
#include "actors/messages.hpp"

#include <map>
#include <mutex>

namespace troupe::actors {

/// The contents of the witness's file.
struct peer_positions {
  struct peer {
    replica_id id;
    std::uint64_t incarnation = 0; ///< the last that was accepted
    std::uint64_t program = 0;     ///< of that incarnation
    cluster::stored_position synced = {};
    TROUPE_FIELDS("peer", id, incarnation, program, synced);
  };
  std::string cluster;
  std::vector<peer> peers; ///< the most recent change is last
  TROUPE_FIELDS("peer-positions", cluster, peers);
};

/// Belongs to the thread of the network actor.
class rollback_witness {
 public:
  enum class finding {
    none,
    peer_has_started, ///< it is accepted, with another incarnation than before
    peer_is_older,    ///< from now on, drop what it sends. `report` tells it why
    self_is_older     ///< this member must never again take part in Raft under its id
  };

  /// Reads what earlier processes have remembered.
  /// @param files  must outlive this object. Only the jobs use it later
  /// @param own  with the incarnation and the program
  /// @param run  must have run or discarded its jobs before this object is destroyed
  /// @param on_error  gets the error of a job, on its thread
  /// @throws disk::disk_error
  rollback_witness(disk::file_system& files, std::string cluster, cluster::position_report own,
                   disk_job_runner run, std::function<void(const std::string&)> on_error);

  /// What to send first on each connection, and to all peers after `on_synced` and after a refusal.
  const cluster::position_report& report() const { return report_; }
  void on_synced(const log_synced& own);
  finding on_report(replica_id from, const cluster::position_report& report);
  const std::vector<peer_positions::peer>& peers() const { return memory_.peers; }
  bool is_refused(replica_id peer) const { return refused_.contains(peer); }
  /// Words a refusal, for the log.
  static std::string describe_refusal(std::string_view peer);

  /// Lets a job make the memory durable. Call once per second.
  void sync_soon();
  /// Does that at once. Call at a clean stop, when no job can run any more.
  void sync_now();

 private:
  struct pending_work {
    std::optional<peer_positions> write;
    bool syncs = false;
  };

  void remember(replica_id id, const cluster::position_report& report);
  void submit(pending_work work);
  void run_pending_work();

  disk::slot_file file_;
  disk_job_runner run_;
  std::function<void(const std::string&)> on_error_;
  peer_positions memory_;
  bool is_synced_ = true; ///< or a job will do that
  cluster::position_report report_;
  std::map<replica_id, std::uint64_t> refused_; ///< with their incarnations

  std::mutex mutex_; ///< guards `pending_`
  std::optional<pending_work> pending_;
};

} // namespace troupe::actors
