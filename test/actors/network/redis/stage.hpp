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
std::vector<const kv::command_info*> some_commands();

class redis_stage : public redis::surroundings {
 public:
  explicit redis_stage(redis::settings s = {});

  /// Sends input and returns the immediate output.
  std::string send(std::string_view bytes) { return send(client, bytes); }
  std::string send(redis::connection& c, std::string_view bytes);
  /// Returns the client's pending output.
  std::string read(redis::connection& c);

  /// Returns the requests submitted since the last call, one per line.
  std::string asked();
  /// Replies to the oldest pending request, and returns its client's output.
  std::string answer(std::string_view text) { return answer_nth(0, text); }
  /// Like `reply`, for the pending request at position `n`.
  std::string answer_nth(std::size_t n, std::string_view text);
  std::size_t waiting() {
    server.run_deferred();
    return waiting_.size();
  }

  void pass(std::chrono::microseconds time) {
    server.time_is(server.now() + time);
    server.run_deferred();
  }

  void submit(redis::connection& from, redis::request r) override;
  void record(redis::connection&, std::uint64_t ticket, std::chrono::seconds length) override {
    recordings.emplace_back(ticket, length);
  }
  void wake(redis::connection& c) override { woken.push_back(&c); }
  redis::facts describe() override { return facts; }
  redis::cluster_facts cluster() override { return cluster_facts; }
  std::uint64_t used_memory() override { return facts.used_memory; }
  kv::holding held_by(int database, std::string_view key) override {
    const auto found = held.find({database, std::string(key)});
    return found == held.end() ? kv::holding() : found->second;
  }

  /// Sets a key in database 0 and reports the change.
  void hold(const std::string& key, kv::holding h) {
    held[{0, key}] = h;
    server.key_changed(0, key, kv::change::written, {});
    server.run_deferred();
  }

  std::map<std::pair<int, std::string>, kv::holding> held;
  redis::facts facts;
  redis::cluster_facts cluster_facts;
  std::vector<redis::connection*> woken;
  std::vector<std::pair<std::uint64_t, std::chrono::seconds>> recordings; ///< ticket and duration
  redis::server server;
  redis::connection client;

 private:
  struct question {
    redis::connection* from;
    redis::request request;
  };
  std::vector<question> waiting_;
  std::string asked_;
};

} // namespace troupe::test
