#pragma once
// What a simulation needs from the program that runs on its machines.

#include "actors/actor_group.hpp"

#include <set>

namespace troupe::testkit {

class machine;

/// One start of a program on a machine.
class simulated_process {
 public:
  virtual ~simulated_process() = default;
  /// Null while the process runs without Raft, as a server does until it has joined its cluster.
  virtual actors::actor_group* actors() = 0;
  /// Hashes the applied state. Precondition: `actors` is not null.
  virtual std::uint64_t checksum() const = 0;
  /// Handles the input that arrived while the process was paused or stalled.
  virtual void read_queued_input() = 0;
  /// Called whenever no actor of the cluster is runnable.
  virtual void on_idle() {}
  /// Called at a clean stop, after the log has been closed.
  virtual void on_shut_down() {}
  /// The expiry of the router's read lease, in the machine's own time.
  virtual std::optional<instant> lease_until() const { return std::nullopt; }
};

class simulated_program {
 public:
  virtual ~simulated_program() = default;
  /// Starts a process. It must get its storage from the machine's `open_log`, and report to its `after_step`
  /// and `check_message`.
  /// @throws disk::disk_error if it refuses to start
  virtual std::unique_ptr<simulated_process> make_process(machine& host) = 0;
  /// Erases the storage of a machine that is down.
  virtual void wipe_disk(machine& host) = 0;
  /// Called when a process stops itself. Returns whether it had a good reason, other than a disk failure.
  virtual bool on_fatal(machine&, const std::string& /*reason*/) { return false; }
  /// The same when it refuses to start.
  virtual bool on_refused_start(machine&, const std::string& /*reason*/) { return false; }
  /// Runs until the followers of a new leader are ready, but not beyond the deadline.
  virtual void await_followers(replica_id /*leader*/, instant /*deadline*/) {}
  /// Whether the machine has the directory of a former member that the cluster no longer needs.
  virtual bool has_left(replica_id) const { return false; }
  /// Whether the machine's state lacks entries that it has committed.
  virtual bool is_applying(replica_id) const { return false; }
  /// Whether clients are served without these machines, given that a majority of voters remains.
  virtual bool serves_without(const std::set<replica_id>& /*faulty*/) const { return true; }
};

} // namespace troupe::testkit
