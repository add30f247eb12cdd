#pragma once
// The Redis protocol layer, with the test acting as sockets, router and clock.

#include "server/resp/dispatch/dispatcher.hpp"
#include "server/resp/dispatch/pending_requests.hpp"

#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::test {

/// A small part of the store's command table.
std::vector<const store::command_info*> fake_store_commands();

/// Describes a request on one line, such as `db3 GET a` or `exec watching 0:a=7; SET a 1; db5 GET b`.
std::string describe(const cluster::store_request& request);

/// The outcome that the store would report together with this reply.
cluster::outcome outcome_of(const cluster::operation& operation, std::string_view reply);

class redis_fixture {
 public:
  explicit redis_fixture(resp::settings config = {});

  /// A new client, with the next id.
  resp::connection& connect(std::string address = "127.0.0.1:50002", bool has_certificate = false) {
    return server.clients().add(
        {++last_client_, std::move(address), "127.0.0.1:6379", resp::service::data, has_certificate});
  }

  /// Sends input and returns the immediate output.
  std::string send(std::string_view bytes) { return send(client, bytes); }
  std::string send(resp::connection& connection, std::string_view bytes);
  /// Returns the client's pending output.
  std::string read(resp::connection& connection);
  /// Returns the requests submitted since the last call, one per line.
  std::string submitted();
  /// Replies to the oldest pending request, and returns its client's output.
  std::string reply(std::string_view text) { return reply_nth(0, text); }
  /// Like `reply`, for the pending request at `index`.
  std::string reply_nth(std::size_t index, std::string_view text);
  std::size_t pending_count() {
    run();
    return pending_.size();
  }
  void advance(std::chrono::microseconds time) {
    backend_.update_time(server.now() + time);
    server.check_timeouts();
    run();
  }
  /// Whether the connection was woken since the last call.
  bool was_woken(const resp::connection& connection);
  /// Returns the number of receivers.
  std::size_t publish(std::string_view channel, std::string_view message, bool is_sharded = false) {
    const auto kind = is_sharded ? resp::subscription_kind::shard_channel : resp::subscription_kind::channel;
    return server.channels().publish(kind, channel, message);
  }
  /// Passes `stats` and `status` to the server.
  void report_status();

 private:
  void run();
  bool answer_settings(const cluster::store_request& request);

  resp::client_id last_client_ = 0;
  std::deque<cluster::store_request> pending_;
  std::string submitted_;
  resp::backend backend_{std::chrono::seconds(1'700'000'000), std::chrono::seconds(1'700'000'000)};

 public:
  resp::node_stats stats;
  resp::cluster_status status;
  std::optional<resp::loading_status> loading;
  bool answers_settings = true; ///< requests for the cluster-wide settings succeed at once
  std::vector<resp::trace_request> traces;
  resp::server_state server;
  resp::connection& client = connect("127.0.0.1:50001");
};

} // namespace troupe::test
