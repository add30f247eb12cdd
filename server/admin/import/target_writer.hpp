#pragma once
// Pipelines writes to the target.

#include "server/admin/import/command_stream.hpp"
#include "server/admin/import/shard_client.hpp"

#include <functional>
#include <map>

namespace troupe::admin {

/// Uses one connection and never sends a command twice. Troupe executes the commands of a connection in order
/// and exactly once, also across leader changes. A lost connection, or an error reply that concerns
/// the target as a whole, such as OOM, is thrown by a later call, as a std::runtime_error. For a sharded
/// target, `shard_client` executes each batch: the order is kept within each slot, and transactions are not.
class target_writer {
 public:
  /// The errors of the commands that the target has rejected, by their position among those since the
  /// previous handler. An aborted transaction rejects all its commands.
  using rejections = std::map<std::size_t, std::string>;
  using reply_handler = std::function<void(const rejections&)>;

  explicit target_writer(const endpoint& target);

  /// If so, it has only database 0.
  bool is_sharded() const { return shards_.has_value(); }

  /// Blocks while the pipeline is full.
  void send(std::uint64_t database, arg_list command);
  /// Sends the commands as one transaction. If they exceed its size limit, sends them singly and returns
  /// false.
  bool send_transaction(std::vector<replicated_command> commands);
  /// Calls `handler` once the commands since the previous handler have been answered. Handlers run in order,
  /// inside later calls, and must not use the writer.
  void then(reply_handler handler);
  /// Waits for all replies. Throws a rejection that no handler has received.
  void drain();
  /// An upper bound on how far the target's clock is ahead of this machine's; 0 if it refuses TIME.
  std::chrono::milliseconds measure_clock_lead();

  /// Labels the commands so far with a replication offset.
  void mark(std::uint64_t offset) { marked_ = offset; }
  /// The last label whose commands have all succeeded.
  std::uint64_t confirmed() const { return confirmed_; }

 private:
  struct batch {
    std::vector<arg_list> commands;
    std::vector<std::pair<std::size_t, reply_handler>> handlers; ///< each after that many commands
    std::size_t bytes = 0;
  };

  void select(std::uint64_t database);
  void add(arg_list command);
  void flush_if_full();
  void flush();
  void complete(const batch& sent, const reply_list& replies);
  void check(const arg_list& command, const resp_reply& reply);

  admin_client target_;
  std::optional<shard_client> shards_;
  std::uint64_t database_ = 0;
  batch batch_;
  std::size_t answered_ = 0; ///< the caller's commands since the last handler
  rejections rejections_;
  std::size_t batches_in_flight_ = 0;
  std::uint64_t marked_ = 0;
  std::uint64_t confirmed_ = 0;
};

} // namespace troupe::admin
