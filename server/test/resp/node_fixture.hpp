#pragma once
// The Redis protocol layer and the router's blocked requests on top of a real keyspace, without sockets or
// Raft.

#include "server/resp/frontend.hpp"
#include "server/router/clients/blocked_requests.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <deque>
#include <map>
#include <set>

namespace troupe::test {

/// Accepts all output at once, but never completes a write to a stalled client.
struct fake_sockets : resp::client_sockets {
  void read(resp::client_id) override {}
  bool write(resp::client_id to, resp::output_chunk& chunk) override {
    output[to] += chunk.bytes();
    return !stalled.contains(to);
  }
  void half_close(resp::client_id id) override { half_closed.insert(id); }
  void close(resp::client_id id) override { closed.insert(id); }

  std::map<resp::client_id, std::string> output;
  std::set<resp::client_id> stalled;
  std::set<resp::client_id> half_closed;
  std::set<resp::client_id> closed;
};

/// One node with three clients, and a replica that applies the same writes.
class node_fixture {
 public:
  using client = resp::client_id;

  explicit node_fixture(const resp::settings& config = {});

  client connect();
  /// Sends inline commands, separated by `;`, in one packet. Returns the replies as `read` does.
  std::string send(client from, std::string commands);
  void receive(client from, std::string bytes, bool is_at_end = false);
  /// The client's unread replies, formatted by `format_reply` and separated by `; `.
  std::string read(client from);
  std::string read_bytes(client from) { return std::exchange(sockets_.output[from], {}); }
  /// The client stops reading, until `resume_reading`.
  void stall(client id) { sockets_.stalled.insert(id); }
  /// Precondition: a write to the client has stalled.
  void resume_reading(client id);
  bool is_closed(client id) const { return sockets_.closed.contains(id); }
  bool is_half_closed(client id) const { return sockets_.half_closed.contains(id); }
  resp::connection& connection(client id) { return *server().connections().at(id); }
  resp::server_state& server() { return frontend_.server(); }

  /// Applies a command from a client of another node.
  void apply_remote(std::string_view command, cluster::database_index database = 0);
  /// Applies a change of the shard's state. Returns the formatted reply.
  std::string change_shard(cluster::shard_change change);
  /// Reports the shard's state, with `other_shards`, as the router does after each change.
  void report_shards();
  /// Replaces the local state with a snapshot of the replica.
  void install_snapshot();
  /// Reports a status in which this node is, or is not, the leader.
  void set_leader(bool is_leader);
  void advance(std::chrono::milliseconds time);

  bool has_withheld_replies() const { return !withheld_.is_empty(); }

  /// From now on, requests stay in flight until `step`.
  void hold() { is_holding_ = true; }
  /// Executes one of the requests in flight.
  void step(std::size_t index = 0);
  /// The requests in flight, such as `2: retry BLPOP q 0` for client 2, separated by `; `.
  std::string in_flight() const;

  keyspace_fixture local;
  keyspace_fixture replica;
  std::vector<resp::shard_view::shard> other_shards;
  std::vector<resp::shard_request> shard_requests; ///< each has got OK
  static constexpr std::chrono::seconds request_timeout{5};

 private:
  void on_requests(resp::request_batch batch);
  store::result execute(const cluster::operation& op, cluster::database_index database);
  void check_shard();
  void execute_request(std::size_t index);
  void run_until_idle();

  instant now_{std::chrono::seconds(1)};
  router::options options_;
  actors::response_builder responses_{options_};
  actors::withheld_replies withheld_{local.state, responses_};
  router::blocked_requests blocked_{local.state, responses_, withheld_};
  cluster::shard_state_ptr shard_;
  std::deque<replication::pending_request> in_flight_;
  bool is_holding_ = false;
  fake_sockets sockets_;
  client last_client_ = 0;
  resp::frontend frontend_;

 public:
  const client first = connect();
  const client second = connect();
  const client third = connect();
};

} // namespace troupe::test
