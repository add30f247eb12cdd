#pragma once
// Receives the replication stream on a thread of its own.

#include "server/admin/import/replication.hpp"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <exception>
#include <mutex>
#include <thread>

namespace troupe::admin {

/// Spools the stream to disk however slow the target is, because the master disconnects a replica whose
/// output buffer grows. Acknowledges regularly, and reconnects with a partial resync. Offsets are the
/// master's.
class replica_link {
 public:
  struct backlog {
    std::uint64_t bytes = 0;
    std::chrono::duration<double> age{0}; ///< since the oldest of them arrived
  };

  /// @param established  has just received the snapshot for `start`
  replica_link(endpoint master, std::unique_ptr<replica_connection> established, replication_position start);
  ~replica_link();

  /// The next bytes of the stream; empty if none arrive within `timeout`. Throws if there will be no more.
  std::string read(std::chrono::milliseconds timeout = std::chrono::milliseconds(100));
  bool has_unread() const { return received().offset > start_offset_ + read_bytes_; }
  /// Reports that the target has committed the stream up to `offset`, which WAIT on the master then sees.
  void set_applied(std::uint64_t offset);
  /// The end of what has arrived.
  replication_position received() const;
  /// What has arrived but is not applied.
  backlog lag() const;

 private:
  struct arrival {
    std::uint64_t offset; ///< of the first byte
    std::chrono::steady_clock::time_point time;
  };

  void run();
  /// Returns the reason if the connection is lost.
  std::optional<std::string> receive_until_lost();
  void store(std::string_view bytes);
  void reconnect();

  const endpoint master_;
  const std::uint64_t start_offset_;
  std::unique_ptr<replica_connection> connection_; ///< used by the thread
  spool_file spool_;
  std::uint64_t read_bytes_ = 0;
  std::atomic<std::uint64_t> applied_ = 0; ///< 0 while the snapshot is loading
  std::atomic<bool> is_stopping_ = false;

  mutable std::mutex mutex_; ///< guards the next four members
  std::condition_variable changed_;
  replication_position received_;
  std::deque<arrival> arrivals_;
  std::exception_ptr error_;

  std::thread thread_;
};

} // namespace troupe::admin
