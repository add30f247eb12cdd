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

#include "actors/network/json/simulator_codec.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/cluster/virtual_cluster.hpp"
#include "testkit/cluster/virtual_network.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

struct manners {
  /// After this long without a reply, resend to a random replica with the same message id (MID). 0: never.
  duration repeat_after = std::chrono::seconds(2);
  /// Includes redirects.
  std::size_t most_attempts = 1'000;
};

/// A client request and the replies it has received.
struct request {
  replica_id client;
  std::string mid;
  troupe::command command;
  troupe::manners manners;
  instant asked;                          ///< time of the first attempt
  std::optional<instant> answered;        ///< time of the first `ok` reply
  std::optional<wire::envelope> answer{}; ///< the first `ok` reply
  replica_id at = nobody;
  std::size_t attempts = 0;
  std::size_t oks = 0;
  std::size_t redirects = 0;
  std::size_t fails = 0;
};
using request_number = std::size_t;

struct cluster_setup {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  std::uint64_t seed = 1;
  raft::options raft{};
  actors::router_options router{};
  wire::limits transport{};
  link_quality network{};        ///< between replicas
  link_quality client_network{}; ///< between replicas and clients
  /// The remaining fields are described in virtual_cluster_options.
  std::vector<raft::stored_state> stored{};
  std::vector<raft::entry_ptr> committed{};
  std::optional<raft::configuration> members{};
  std::vector<std::int64_t> clock_rates{};
  std::vector<duration> clock_offsets{};
  duration storage_takes{0};
  bool durable = false;
  trace::recorder* recorder = nullptr;
  actors::make_state_machine make_state = actors::make_keyspace;
};

class cluster : public virtual_cluster {
 public:
  /// Starts all replicas.
  explicit cluster(cluster_setup setup);

  virtual_network& network() { return network_; }
  /// Reports the delivery status of every message, including client traffic.
  void on_fate(virtual_network::watch w) { on_fate_ = std::move(w); }

  // ---- time

  using virtual_cluster::run_until;
  void run_for(duration d) { run_until(now() + d); }
  /// Runs until a majority follows a leader that has committed an entry of its term. Returns that leader, or
  /// `no_replica` on timeout.
  replica_id elect(duration limit = std::chrono::seconds(30));

  // ---- faults (virtual_cluster has more)

  /// Partitions these replicas from the rest until `heal`. Clients still reach every replica.
  void isolate(const std::vector<replica_id>& inside);
  void heal() { network_.heal(); }
  /// Crashes the leader and returns its id, or `no_replica` if there is no leader.
  replica_id crash_leader();

  // ---- clients (ids start at C000)

  /// Sends a request without waiting. `to` defaults to the client's last known leader, else a random replica.
  request_number ask(command c, replica_id client = first_client, replica_id to = nobody, manners m = {});
  /// Tracks a request without sending it. For requests that are already in an initial log, with the MID given
  /// by `mid_of`.
  request_number remember(command c, replica_id client, manners m = {});
  static std::string mid_of(request_number n);
  /// Resends a request with the same MID, even if it has completed.
  void ask_again(request_number n, replica_id to);
  const troupe::request& request(request_number n) const { return requests_.at(n); }
  const std::vector<troupe::request>& requests() const { return requests_; }
  /// Returns nullptr for an unknown MID.
  const troupe::request* find_request(const std::string& mid) const;

  /// Submits a command and runs until its reply arrives. Returns nullopt on timeout.
  std::optional<std::string> ask_and_wait(command c, duration limit = std::chrono::seconds(30));
  /// Returns the value, "" for a missing key, or nullopt on timeout.
  std::optional<std::string> get(const std::string& key);
  /// Returns false on timeout.
  bool put(const std::string& key, const std::string& value);

  // ---- verification

  /// The history of all single-key string operations, for the linearizability checker.
  history::operations history() const;
  /// Compares the replicas with each other and the replies with the committed log. Returns all invariant
  /// violations since the start.
  std::vector<std::string> verify();

 private:
  void route(replica_id from, std::string_view bytes);
  void post(replica_id from, replica_id to, std::string_view bytes);
  void note_fate(replica_id from, replica_id to, std::string_view bytes, fate f);
  void attempt(request_number n, replica_id to);
  void repeat_later(request_number n, duration wait);
  void take_answer(replica_id from, const std::string& bytes);
  replica_id somebody();
  instant stamp();
  bool is_settled() const;
  bool is_read(const command& c) const;

  random_source choices_;
  actors::make_state_machine make_state_;
  std::unique_ptr<state_machine> machine_; ///< only used to classify commands as reads or writes
  virtual_network network_;
  virtual_network::watch on_fate_;
  std::vector<troupe::request> requests_;
  std::map<std::string, request_number> by_mid_;
  std::map<replica_id, replica_id> believed_; ///< by client
  instant last_stamp_{};
};

} // namespace troupe
