#pragma once
// Unchecked load that runs next to the clients of `troupe-server-tools live`, in a database of its own.

#include "server/tools/failover_client.hpp"

#include <map>
#include <mutex>
#include <thread>

namespace troupe::tools {

struct load_options {
  double ballast_mb_per_s = 0; ///< The rate of large values, which make the log grow and snapshots due.
  /// The number of clients that send `amplifying_requests`. With any, the ballast accumulates until the
  /// cluster refuses it, and the database is flushed a little later. Otherwise the ballast overwrites a few
  /// keys.
  int hostile_clients = 0;
  std::uint64_t seed = 1;
};

/// Runs from its construction until `stop`, and reconnects as needed.
class background_load {
 public:
  static constexpr int database = 1;

  background_load(target_cluster servers, const load_options& options);

  /// Returns a summary of the replies, or an empty string if there was no load.
  std::string stop();
  /// Whether the servers have accepted any ballast. Call after `stop`.
  bool has_written() const { return ballast_bytes_ > 0; }

 private:
  void send_ballast(const std::stop_token& stop);
  void send_hostile_requests(const std::stop_token& stop, std::size_t client);
  bool reset_database(failover_client& conn);
  void count(const std::optional<net::resp_reply>& reply);

  target_cluster servers_;
  load_options options_;
  std::size_t ballast_bytes_ = 0; ///< Belongs to the ballast's thread.
  std::size_t flushes_ = 0;       ///< Belongs to the ballast's thread.
  std::mutex mutex_;
  std::map<std::string, std::size_t> replies_; ///< Counts the replies of each kind.
  std::vector<std::jthread> threads_;
};

} // namespace troupe::tools
