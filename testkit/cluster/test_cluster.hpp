#pragma once
// An in-process cluster for tests and experiments: replicas, a network with fault injection, and clients.
//
//   troupe::testkit::test_cluster cluster({.replicas = 5, .seed = 7});
//   cluster.elect();
//   cluster.put("colour", "blue");
//   cluster.crash(*cluster.leader());
//   assert(cluster.get("colour") == "blue");  // runs until the next leader replies
//   assert(cluster.verify().empty());         // no invariant violation, no wrong reply
//
// Time is virtual and advances only in `run_for`, `run_until`, `elect` and the calls that wait for a reply.
// The same seed and calls produce an identical history. See virtual_cluster.hpp for process control, clocks
// and inspection, and virtual_network.hpp for links.

#include "actors/json/simulator_codec.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/cluster/replica_cluster.hpp"
#include "testkit/cluster/virtual_network.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe::testkit {

struct retry_policy {
  /// After this long without a reply, resend to a random replica with the same message id (MID). 0: never.
  duration retry_after = std::chrono::seconds(2);
  /// Includes redirects.
  std::size_t max_attempts = 1'000;
};

/// A client request and the replies it has received.
struct tracked_request {
  replica_id client;
  std::string mid;
  troupe::command command;
  retry_policy retry;
  instant sent_at;                       ///< time of the first attempt
  std::optional<instant> replied_at;     ///< time of the first `ok` reply
  std::optional<json::envelope> reply{}; ///< the first `ok` reply
  replica_id last_target = no_replica;
  std::size_t attempts = 0;
  std::size_t ok_replies = 0;
  std::size_t redirects = 0;
  std::size_t fail_replies = 0;
};
using request_number = std::size_t;

struct cluster_options {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  std::uint64_t seed = 1;
  raft::options raft{};
  actors::router_options router{};
  json::limits transport{};      ///< for `wire_format::course_json`
  link_quality network{};        ///< between replicas
  link_quality client_network{}; ///< between replicas and clients
  /// The remaining fields are described in virtual_cluster_options.
  std::vector<raft::stored_state> stored{};
  std::vector<raft::entry_ptr> committed{};
  std::optional<raft::configuration> members{};
  std::vector<std::int64_t> clock_rates{};
  std::vector<duration> clock_offsets{};
  duration storage_latency{0};
  bool durable = false;
  trace::recorder* recorder = nullptr;
  actors::state_machine_factory make_state = actors::make_key_value_store;
  wire_format wire = wire_format::binary;
};

class test_cluster : public replica_cluster {
 public:
  /// Starts all replicas.
  explicit test_cluster(cluster_options options);

  virtual_network& network() { return network_; }
  /// Reports the delivery status of every message, including client traffic.
  void on_delivery_status(virtual_network::status_hook hook) { on_delivery_status_ = std::move(hook); }

  // ---- faults (virtual_cluster has more)

  /// Partitions these replicas from the rest until `heal`. Clients still reach every replica.
  void isolate(const std::vector<replica_id>& inside) { network_.cut(inside, ids()); }
  void heal() { network_.heal(); }

  // ---- clients (ids start at C000)

  /// Sends a request without waiting. `to` defaults to the client's last known leader, else a random replica.
  /// Throws std::invalid_argument if the command is empty, or larger than `raft.max_uncommitted_bytes`.
  request_number submit(command cmd, replica_id client = first_client, replica_id to = no_replica,
                        retry_policy retry = {});
  /// Tracks a request without sending it. For requests that are already in an initial log, with the MID given
  /// by `mid_of`.
  request_number register_request(command cmd, replica_id client, retry_policy retry = {});
  static std::string mid_of(request_number request_no);
  /// Resends a request with the same MID, even if it has completed.
  void resend(request_number request_no, replica_id to);
  const tracked_request& request(request_number request_no) const { return requests_.at(request_no); }
  const std::vector<tracked_request>& requests() const { return requests_; }
  /// Returns nullptr for an unknown MID.
  const tracked_request* find_request(const std::string& mid) const;

  /// Submits a command and runs until its reply arrives. Returns nullopt on timeout. Throws like `submit`.
  std::optional<std::string> execute(command cmd, duration timeout = std::chrono::seconds(30));
  /// Returns the value, "" for a missing key, or nullopt on timeout.
  std::optional<std::string> get(const std::string& key);
  /// Returns false on timeout.
  bool put(const std::string& key, const std::string& value);

  // ---- verification

  /// The history of all single-key string operations, for the linearizability checker.
  history::operations history() const;
  /// Compares the replicas with each other and the replies with the committed log, and checks that the
  /// state machine is deterministic and its snapshots are complete. Returns all violations since the start.
  std::vector<std::string> verify();

 private:
  void validate(const client_request& request) const;
  std::optional<json::envelope> parse_envelope(std::string_view bytes, std::string& error) const;
  void route(replica_id from, std::string_view bytes);
  void transmit(replica_id from, replica_id to, std::string_view bytes);
  void record_delivery_status(replica_id from, replica_id to, std::string_view bytes, delivery_status status);
  void try_send(request_number request_no, replica_id to);
  void schedule_retry(request_number request_no, duration delay);
  void on_reply(replica_id from, const std::string& bytes);
  replica_id random_replica();
  instant next_timestamp();
  bool is_read(const command& cmd) const;

  random_source rng_;
  std::size_t max_command_bytes_;
  std::unique_ptr<state_machine> machine_; ///< only used to classify commands as reads or writes
  virtual_network network_;
  virtual_network::status_hook on_delivery_status_;
  std::vector<tracked_request> requests_;
  std::map<std::string, request_number> by_mid_;
  std::map<replica_id, replica_id> leader_hints_; ///< by client
  instant last_timestamp_{};
};

} // namespace troupe::testkit
