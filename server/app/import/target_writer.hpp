#pragma once
// Pipelines writes to the target.

#include "server/app/import/command_stream.hpp"

namespace troupe::app::migration {

/// Uses one connection and never sends a command twice. Troupe executes the commands of a connection in order
/// and exactly once, also across leader changes. An error reply or a lost connection is thrown by a later
/// call, as a std::runtime_error that names the command.
class target_writer {
 public:
  explicit target_writer(const endpoint& target) : target_(target) {}

  /// Blocks while the pipeline is full.
  void send(std::uint64_t database, arg_list command);
  /// Sends the commands as one transaction. If they exceed its size limit, sends them singly and returns
  /// false.
  bool send_transaction(std::vector<replicated_command> commands);
  /// Waits for all replies.
  void drain();

  /// Labels the commands so far with a replication offset.
  void mark(std::uint64_t offset) { marked_ = offset; }
  /// The last label whose commands have all succeeded.
  std::uint64_t confirmed() const { return confirmed_; }

 private:
  void select(std::uint64_t database);
  void add(arg_list command);
  void flush_if_full();
  void flush();
  void check(const std::vector<arg_list>& commands, const reply_list& replies);

  connection target_;
  std::uint64_t database_ = 0;
  std::vector<arg_list> batch_;
  std::size_t batch_bytes_ = 0;
  std::size_t batches_in_flight_ = 0;
  std::uint64_t marked_ = 0;
  std::uint64_t confirmed_ = 0;
};

} // namespace troupe::app::migration
