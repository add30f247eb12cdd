#pragma once
// The replica's side of Redis's replication protocol.

#include "server/admin/import/snapshot.hpp"

namespace troupe::admin {

/// The server has replied with an error to PSYNC.
struct sync_refused : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class replica_connection {
 public:
  enum class purpose : unsigned char { snapshot_only, replicate };

  /// Connects, and announces the replica's capabilities.
  replica_connection(const endpoint& master, purpose use);

  /// Receives a snapshot, from the master's disk or diskless.
  /// @throws sync_refused
  snapshot full_sync();
  /// Asks the master to continue after `position`, and updates its id, which a failover changes. Returns
  /// false if the master no longer has that part of the stream.
  /// @throws sync_refused
  bool partial_sync(replication_position& position);

  /// The next bytes of the stream; empty if none arrive within `timeout`. Throws if the master has been
  /// silent for a minute.
  std::string receive(std::chrono::milliseconds timeout);
  void acknowledge(std::uint64_t offset);

 private:
  /// Skips the newlines with which the master keeps the connection alive.
  std::string read_line();
  /// @throws sync_refused if it is an error
  std::string read_reply_line();
  void read_more();
  void receive_file(const std::string& header, spool_file& file);

  admin_client master_;
  std::string input_;
  std::chrono::steady_clock::time_point last_input_at_ = std::chrono::steady_clock::now();
};

/// Takes a snapshot as a replica or, if the server refuses that, with `scan_snapshot`.
snapshot take_snapshot(const endpoint& server);

} // namespace troupe::admin
