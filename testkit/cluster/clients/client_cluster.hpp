#pragma once
// What course replicas and nodes have in common: clients whose requests are tracked and verified.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "actors/json/codec.hpp"
#include "actors/state/wrapped_state.hpp"
#include "testkit/check/replay/upgrade_checker.hpp"
#include "testkit/cluster/clients/reply_checker.hpp"

namespace troupe::testkit {

class course_cluster;
class node_cluster;

/// The stream of the random choices of clients; distinct from those of the simulation.
inline constexpr std::uint64_t client_rng_stream = 103;

/// The options of a `test_cluster`, and those that only Troupe's own tools need.
struct cluster_setup : cluster_options {
  /// These four are described in simulation_options.
  trace::recorder* recorder = nullptr;
  std::vector<raft::stored_state> stored{};
  std::vector<raft::entry_ptr> committed{};
  bool syncs_in_background = false;
  json::limits transport{}; ///< for `wire_format::course_json`
  /// Sends commands that the wire format cannot carry, instead of throwing. The replicas refuse them.
  bool sends_any_command = false;
  /// What a crash report says about the run, instead of `describe_run`.
  std::string description{};
  /// If set, nodes begin with this program instead of `make_state`; see `node_cluster::install`.
  std::optional<replay::program> previous{};
  /// How long a user's actor may now and then have to wait for its turn.
  duration max_actor_delay{0};
};

/// Throws the `usage_error` for a call or an option that only course replicas have.
[[noreturn]] void throw_needs_course(std::string_view reason, call_name call);

/// Checks the options of the links, and moves those of the machines into the result.
simulation_options take_simulation_options(cluster_setup& options, network_options network);

/// The implementation of a `test_cluster`, whose header describes the calls.
class client_cluster : public cluster_controls {
 public:
  request_number submit(command cmd, replica_id client = first_client, replica_id to = no_replica,
                        retry_policy retry = {}, call_name call = "submit");
  request_number submit(command cmd, reply_callback on_reply, replica_id client, replica_id to);
  const tracked_request& request(request_number number, call_name call = "request") const;
  const std::deque<tracked_request>& requests() const { return log().all; }
  /// Returns the request with this MID, or null.
  const tracked_request* find_request(const std::string& mid) const { return log().find(mid); }
  std::optional<std::string> execute(command cmd, duration timeout = default_timeout,
                                     call_name call = "execute");
  std::optional<std::string> get(const std::string& key) {
    return execute({"GET", key}, default_timeout, "get");
  }
  bool put(const std::string& key, const std::string& value);

  /// The state machine, including what recognizes duplicates.
  virtual actors::wrapped_state& state(replica_id id, call_name call = "state") const = 0;
  std::string value(replica_id id, std::string_view key) const;
  virtual const reply_checker& checker() const = 0;
  history::operations history() const { return checker().history(); }
  std::vector<std::string> verify() {
    return checker().verify(std::bind_front(&client_cluster::find_violations, this));
  }

  /// Returns the calls that only nodes have, or throws.
  /// @param what  completes the error "only nodes have"
  virtual node_cluster& nodes(std::string_view what = "this call", call_name call = {});
  /// Returns the calls that only course replicas have, or throws.
  /// @param reason  why nodes lack the call
  virtual course_cluster& replicas(std::string_view reason, call_name call = {}) {
    throw_needs_course(reason, call);
  }

 protected:
  static constexpr duration default_timeout = std::chrono::seconds(30);

  /// Gives the links their quality, and starts all replicas.
  void connect_and_start(const cluster_setup& options);
  /// Checks a request, and adds it to the log.
  request_number track(command cmd, replica_id client, retry_policy retry, call_name call);
  void check_entry_size(const command& cmd, std::size_t bytes, call_name call) const;
  /// Call when a request has got its outcome.
  void announce(request_number number);
  /// Calls the function, if there is one, outside the actors.
  void call_soon(reply_callback on_reply, reply result);

 private:
  virtual request_log& log() const = 0;
  /// Throws for a request that the replicas would drop or refuse, which its client would retry in vain.
  virtual void check_request_size(const client_request& request, call_name call) const = 0;
  virtual request_number send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                                      call_name call) = 0;
  virtual std::optional<std::string> execute_until(command cmd, instant deadline, call_name call) = 0;
  /// See `reply_checker::search`.
  virtual std::vector<std::string> find_violations(request_id& current) = 0;
};

/// Returns the implementation of a cluster.
client_cluster& clients_of(test_cluster& cluster);

} // namespace troupe::testkit
