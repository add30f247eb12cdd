#pragma once
// Client connection with failover, for `troupe-server-tools live`.

#include "server/net/resp_client.hpp"
#include "server/tools/lists.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>

namespace troupe::tools {

struct target_cluster {
  std::vector<std::string> addresses; ///< HOST:PORT
  std::string sentinel_master;        ///< Sentinel master name; empty if `addresses` are data nodes
  std::string password;
  int wait_replicas = 0; ///< replicas that must confirm each write; 0 sends no WAIT
  int database = 0;
};

/// A connection to a node that accepts writes. Moves to the next address after any error.
class failover_client {
 public:
  failover_client(const target_cluster& target, std::size_t first_address)
      : target_(target), next_address_(first_address) {}

  /// HOST:PORT of the node that has received the latest command.
  const std::string& server() const { return server_; }

  /// Returns nullopt if the connection failed, in which case the outcome is indeterminate.
  std::optional<net::resp_reply> execute(const std::vector<std::string>& command);
  /// Pipelines the commands, and returns all their replies, or nullopt if the connection failed.
  std::optional<std::vector<net::resp_reply>>
  execute_all(const std::vector<std::vector<std::string>>& commands,
              std::size_t max_reply_bytes = net::max_status_reply_bytes);
  /// Like execute(), but also returns nullopt if WAIT reports fewer than `wait_replicas` replicas.
  std::optional<net::resp_reply> execute_write(const std::vector<std::string>& command);
  /// Runs `attempt`, which sends commands for one slot and returns the decisive reply. After MOVED, runs it
  /// again with the node that is named. No slots are cached, so the own node must keep deciding correctly.
  std::optional<net::resp_reply>
  follow_redirects(const std::function<std::optional<net::resp_reply>()>& attempt);
  std::size_t redirects() const { return redirects_; }
  /// Unless already connected, tries one address. Returns false if it is unreachable or not a master.
  bool ensure_connected();
  void disconnect();
  /// Why the last attempt to connect and log in failed.
  const std::string& dial_error() const { return dial_error_; }

 private:
  bool dial(const std::string& address, const std::string& password);
  bool follow_sentinel(const std::string& address);
  bool switch_to(const std::string& address);
  bool accepts_writes();
  void connect();
  void back_off();

  const target_cluster& target_;
  std::size_t next_address_;
  std::string server_;
  std::string dial_error_;
  std::unique_ptr<net::resp_client> session_;
  std::map<std::string, std::unique_ptr<net::resp_client>> parked_; ///< to other nodes, by address
  std::size_t redirects_ = 0;
};

/// A key under one of a few hash tags, from `{0}` to `{7}`, so that a test of shards knows the slots in use.
std::string tagged_key(std::string_view name, int tag);

/// Classifies a reply. Only errors that guarantee that the command had no effect count as failed.
outcome outcome_of(const std::optional<net::resp_reply>& reply);

} // namespace troupe::tools
