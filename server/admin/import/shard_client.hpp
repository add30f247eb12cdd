#pragma once
// Sends commands to the shards that own their keys.

#include "server/admin/import/server_group.hpp"

#include <deque>
#include <map>

namespace troupe::admin {

/// In a pipeline, a write can take effect although an earlier one to the same key was redirected. So each
/// slot has one request in flight, and a slot's commands share a transaction, which is redirected as a whole.
/// All functions throw a std::runtime_error if a shard fails, and the object must not be used afterwards.
class shard_client {
 public:
  explicit shard_client(endpoint server);

  /// Executes the commands of each slot in order and once, and returns a reply for each. An error among them
  /// is a rejection; that includes a command with keys of several slots. FLUSHALL, FUNCTION and the like go
  /// to all shards. Precondition: no command is SELECT, MULTI or EXEC.
  reply_list execute(const std::vector<arg_list>& commands);
  /// Returns the reply of each shard.
  reply_list broadcast(const arg_list& command);

 private:
  struct unanswered {
    const arg_list* command;
    resp_reply* reply;
  };
  struct slot_queue {
    std::deque<unanswered> commands;
    std::size_t in_flight = 0;
    bool is_split = false; ///< a transaction was rejected as a whole, so the commands go singly
  };
  using queue_map = std::map<cluster::hash_slot, slot_queue>;

  void drain(queue_map& queues);
  /// Sends one request for each slot. Returns whether any was not redirected.
  bool run_round(queue_map& queues);
  static void add_request(slot_queue& queue, std::vector<arg_list>& pipeline);
  /// @param replies  to the request of `queue`
  bool complete(slot_queue& queue, std::span<const resp_reply> replies, const net::resp_client& sender);
  /// Returns false if the reply is not MOVED.
  bool follow_redirect(const resp_reply& reply, const net::resp_client& sender);

  resp_reply execute_everywhere(const arg_list& command);
  reply_list broadcast(const arg_list& command, const server_group& shards);
  void learn(const server_group& shards);
  net::resp_client& client_for(const std::string& address);
  void await_replies();

  endpoint server_;
  std::vector<std::string> owners_; ///< the address for each slot
  asio::io_context io_;
  std::map<std::string, net::resp_client> clients_;
};

} // namespace troupe::admin
