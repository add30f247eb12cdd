#pragma once
// Course replicas with a network and clients. They exchange JSON in datagrams, and their clients are remote.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "actors/json/simulator_codec.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/replica/replica_cluster.hpp"

namespace troupe::testkit {

class course_cluster final : public client_cluster {
 public:
  /// Starts all replicas. It ignores the option `wire`, and throws `usage_error` if another is invalid.
  explicit course_cluster(cluster_setup options);
  simulation& internals() const override { return sim_; }
  const reply_checker& checker() const override { return checker_; }
  course_cluster& replicas(std::string_view, call_name) override { return *this; }

  /// Tracks a request that is already in an initial log, without sending it. Throws like `submit`.
  request_number register_request(command cmd, replica_id client, retry_policy retry = {},
                                  call_name call = "register_request");
  /// Schedules the delivery of a message that is held, or was.
  void deliver(const network_links::held_message& message, instant when);
  /// Removes a held message, and records its loss. Throws if it is not held.
  void drop(std::uint64_t number);
  json::directory directory_of(replica_id self) const { return replicas_.directory_of(self); }

  // ---- test_cluster.hpp describes the following

  void deliver(replica_id to, std::string bytes, instant when);
  void resend(request_number request_no, replica_id to);
  const actors::router& router(replica_id id) const { return replicas_.router(id); }
  actors::wrapped_state& state(replica_id id, call_name call = "state") const override {
    return replicas_.state(id, call);
  }

 private:
  request_log& log() const override { return requests_; }
  void check_request_size(const client_request& request, call_name call) const override;
  request_number send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                              call_name call) override;
  std::optional<std::string> execute_until(command cmd, instant deadline, call_name call) override;
  std::vector<std::string> find_violations(request_id& current) override;

  void schedule_delivery(replica_id to, std::string bytes, instant when);
  trace::context cause_of_held(std::uint64_t number) const;
  void route(replica_id from, std::string_view bytes);
  void transmit(replica_id from, replica_id to, std::string_view bytes);
  void trace_transit(replica_id from, replica_id to, std::string_view bytes, virtual_network::transit sent);
  void try_send(request_number request_no, replica_id to);
  void schedule_retry(request_number request_no, duration delay);
  void on_reply(const json::envelope& reply);
  std::optional<std::string> find_late_retry(request_id& current) const;

  replica_cluster replicas_;
  simulation& sim_ = replicas_.internals();
  mutable request_log requests_;
  reply_checker checker_;
  random_source rng_; ///< of the clients
  bool checks_datagrams_;
  std::map<replica_id, replica_id> leader_hints_; ///< by client: where it sends its next request
  // With a trace, these link the delivery of a held message to its sending.
  std::map<std::uint64_t, trace::context> held_causes_;                       ///< by number
  std::map<std::pair<replica_id, std::string>, std::uint64_t> taken_numbers_; ///< by receiver and bytes
};

} // namespace troupe::testkit
