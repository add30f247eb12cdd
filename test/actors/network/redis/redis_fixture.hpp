#pragma once
// The Redis protocol layer, with the test acting as sockets, store and clock.

#include "actors/network/redis/connection.hpp"

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::test {

/// A small stand-in for the store's command table.
std::vector<const store::command_info*> fake_store_commands();

class redis_fixture : public redis::backend {
 public:
  explicit redis_fixture(redis::settings config = {});

  /// Sends input and returns the immediate output.
  std::string send(std::string_view bytes) { return send(client, bytes); }
  std::string send(redis::connection& connection, std::string_view bytes);
  /// Returns the client's pending output.
  std::string read(redis::connection& connection);

  /// Returns the requests submitted since the last call, one per line.
  std::string submitted();
  /// Replies to the oldest pending request, and returns its client's output.
  std::string reply(std::string_view text) { return reply_nth(0, text); }
  /// Like `reply`, for the pending request at `index`.
  std::string reply_nth(std::size_t index, std::string_view text);
  std::size_t pending_count() {
    server.run_deferred();
    return pending_.size();
  }

  void advance(std::chrono::microseconds time) {
    server.update_time(server.now() + time);
    server.run_deferred();
  }

  void submit(redis::connection& from, redis::request request) override;
  void start_trace(redis::connection&, std::uint64_t ticket, std::chrono::seconds length) override {
    traces.emplace_back(ticket, length);
  }
  void wake(redis::connection& connection) override { woken.push_back(&connection); }
  redis::node_stats get_stats() override { return stats; }
  redis::cluster_status get_cluster_status() override { return status; }
  std::uint64_t used_memory() override { return stats.used_memory; }
  store::key_info peek_key(int database, std::string_view key) override {
    const auto found = keys.find({database, std::string(key)});
    return found == keys.end() ? store::key_info() : found->second;
  }

  /// Sets a key in database 0 and reports the change.
  void set_key(const std::string& key, store::key_info info) {
    keys[{0, key}] = info;
    server.on_key_changed(0, key, store::key_change::written, {});
    server.run_deferred();
  }

  std::map<std::pair<int, std::string>, store::key_info> keys;
  redis::node_stats stats;
  redis::cluster_status status;
  std::vector<redis::connection*> woken;
  std::vector<std::pair<std::uint64_t, std::chrono::seconds>> traces; ///< ticket and duration
  redis::server_state server;
  redis::connection client;

 private:
  struct pending_request {
    redis::connection* from;
    redis::request request;
  };
  std::vector<pending_request> pending_;
  std::string submitted_;
};

} // namespace troupe::test
