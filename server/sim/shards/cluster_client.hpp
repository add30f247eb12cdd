#pragma once
// A simulated client of a sharded_cluster, which follows MOVED:
//
//   cluster_client client(shards, {0, node});
//   const auto reply = co_await client.reply_to({"INCR", "n"});

#include "server/sim/shards/sharded_cluster.hpp"

namespace troupe::testkit {

class cluster_client {
 public:
  /// Stands for a node that does not accept the connection. The commands have had no effect.
  static constexpr std::string_view connection_refused = "-CLUSTERDOWN connection refused\r\n";
  static constexpr std::size_t max_redirects = 16;

  struct awaiter {
    cluster_client& client;

    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> waiter) const { client.call_ = client.call(waiter); }
    std::string await_resume() const { return std::move(client.reply_); }
  };

  cluster_client(sharded_cluster& shards, shard_machine first) : shards_(shards) { connect(first); }

  /// Replaces the connection.
  void connect(shard_machine node);
  /// Buffers a command. Several must form a transaction.
  void send(command request) { batch_.push_back(std::move(request)); }
  /// Sends the buffered commands, again after each MOVED, and waits for the reply to the last. That is empty
  /// if the connection is lost, and MOVED after `max_redirects`.
  awaiter reply() { return {*this}; }
  /// The same after one more command.
  awaiter reply_to(command last) { return send(std::move(last)), reply(); }

  /// For commands that must not be sent elsewhere.
  redis_client& connection() { return *connection_; }
  /// The number of redirects that the last `reply` has followed.
  std::size_t redirects() const { return redirects_; }

 private:
  task call(std::coroutine_handle<> waiter);
  std::optional<shard_machine> redirect_target() const;

  sharded_cluster& shards_;
  shard_machine node_;
  std::optional<redis_client> connection_;
  std::vector<command> batch_;
  std::string reply_;
  std::size_t redirects_ = 0;
  std::optional<task> call_;
};

} // namespace troupe::testkit
