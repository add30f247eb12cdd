#pragma once
// A replica_cluster with a network and clients: the implementation of test_cluster. It has what is the same
// for both products. course_cluster runs course replicas, and node_cluster runs nodes.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "testkit/check/history/history.hpp"
#include "testkit/check/replay/upgrade_checker.hpp"
#include "testkit/cluster/replica/replica_cluster.hpp"
#include "testkit/cluster/simulation/virtual_network.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe::testkit {

/// The options of a `test_cluster`, and those that only Troupe's own tools need.
struct cluster_setup : cluster_options {
  /// These four are described in virtual_cluster_options.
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
};

/// Throws the `usage_error` for a call or an option that only course replicas have.
[[noreturn]] void throw_needs_course(std::string_view reason, call_name call);

class networked_cluster : public replica_cluster {
 public:
  /// Sets the hook for the delivery status of every message, including client traffic.
  void on_delivery_status(virtual_network::status_hook hook) {
    set_hook(on_delivery_status_, std::move(hook));
  }
  /// Returns the committed entries, with a no-op in place of each write that has not been executed.
  virtual std::vector<raft::entry_ptr> executed_log() const { return committed(); }
  /// Returns the message id (MID) that a course replica's request with this number has.
  static std::string mid_of(request_number request_no);
  /// Returns the request with this MID, or null.
  const tracked_request* find_request(const std::string& mid) const;
  /// Whether the state machine takes the command for a read.
  bool is_read(const command& cmd) const;

  // ---- test_cluster.hpp describes the following

  virtual_network& network() { return network_; }
  void isolate(const std::vector<replica_id>& inside) { network_.isolate(inside, ids()); }
  void heal() { network_.heal(); }
  virtual replica_id elect(duration timeout = default_timeout) { return replica_cluster::elect(timeout); }
  virtual bool has_converged() const { return replica_cluster::has_converged(); }

  request_number submit(command cmd, replica_id client = first_client, replica_id to = no_replica,
                        retry_policy retry = {}, call_name call = "submit");
  const tracked_request& request(request_number request_no, call_name call = "request") const;
  const std::deque<tracked_request>& requests() const { return requests_; }
  std::optional<std::string> execute(command cmd, duration timeout = default_timeout,
                                     call_name call = "execute");
  std::optional<std::string> get(const std::string& key);
  bool put(const std::string& key, const std::string& value);

  history::operations history() const;
  std::vector<std::string> verify();

 protected:
  static constexpr duration default_timeout = std::chrono::seconds(30);
  using replica_cluster::deliver;
  using replica_cluster::on_send;
  using replica_cluster::reconfigure;
  using replica_cluster::router;

  /// Consumes the options that it needs, and starts no replicas. Throws `usage_error` for invalid ones.
  networked_cluster(cluster_setup& options, virtual_network::traffic traffic,
                    virtual_network::deliver_hook on_arrival);
  /// Gives the links their quality, and starts all replicas. A subclass calls it last in its constructor.
  void connect_and_start(const cluster_setup& options);
  /// Removes the hooks, and ends all processes. A subclass calls it in its destructor.
  virtual void disconnect();

  // ---- what differs between the products

  /// Runs before the links have any delay or fault.
  virtual void found() {}
  virtual void trace_delivery_status(replica_id, replica_id, std::string_view, delivery_status) {}
  /// Throws for a request that the replicas would drop or refuse, which its client would retry in vain.
  virtual void check_request_size(const client_request& request, call_name call) const = 0;
  virtual request_number send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                                      call_name call) = 0;
  virtual std::optional<std::string> execute_until(command cmd, instant deadline, call_name call) = 0;
  /// @param current  set to the request that a state machine is executing, so that an exception has a cause
  virtual std::vector<std::string> find_violations(request_id& current) = 0;
  /// May name one cause of all replies that a replay does not confirm.
  virtual std::optional<replay::violation> explain_mismatches(const replay::recorded_run&) const {
    return std::nullopt;
  }

  // ---- what they share

  /// Checks a request, and adds it to `requests_`.
  request_number track(command cmd, replica_id client, retry_policy retry, call_name call);
  void check_entry_size(const command& cmd, std::size_t bytes, call_name call) const;
  instant next_timestamp();
  bool throws_on_purpose() const;
  bool has_custom_state() const;
  /// False if a part of the log is known only as a snapshot.
  static bool is_replayable(const std::vector<raft::entry_ptr>& log);
  std::vector<replay::observation> observations() const;
  /// The option `invariant`, or an empty function if that is for another class than the run's.
  state_invariant invariant_for(const replay::recorded_run& run) const;
  /// Returns the violations so far, and those that a replay of the log shows.
  std::vector<std::string> check_replay(const replay::recorded_run& run, request_id& current);
  /// Returns the violations so far, with their cause in front.
  std::vector<std::string> violations_after(std::string cause, const request_id& request);

  random_source rng_; ///< of the clients
  virtual_network network_;
  std::deque<tracked_request> requests_;
  std::map<std::string, request_number> by_mid_;
  /// With a trace: the record of each request's reply, or else of its first sending. By MID.
  std::map<std::string, trace::context> request_records_;

 private:
  std::vector<std::string> find_violations_or_exception();
  std::string trace_with_cause(std::string violation, const request_id& request);
  std::optional<std::string> compare_with_replay(state_machine& replayed);

  raft::options raft_options_;
  std::unique_ptr<state_machine> initial_state_; ///< stays in the initial state
  virtual_network::status_hook on_delivery_status_;
  instant last_timestamp_{};
  state_invariant invariant_;
};

} // namespace troupe::testkit
