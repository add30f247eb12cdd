#pragma once
// A virtual_cluster of course replicas.
//
//   replica_cluster cluster({.replicas = 3, .seed = 7});
//   cluster.on_send([&](replica_id from, std::string_view bytes) {
//     cluster.deliver(destination(bytes), std::string(bytes), cluster.now() + 50us);
//   });
//   cluster.start_all();
//   cluster.elect();
//
// The caller provides the network through `on_send` and `deliver`; networked_cluster adds a network and
// clients.

#include "actors/json/codec.hpp"
#include "actors/replica.hpp"
#include "testkit/cluster/checkers/request_checker.hpp"
#include "testkit/cluster/simulation/virtual_cluster.hpp"
#include "testkit/cluster/test_cluster.hpp"

namespace troupe::testkit {

/// What a trace shows of a message; see trace::network_event. A field that the message lacks is empty.
struct message_labels {
  std::string from;
  std::string type;
  std::string mid;
  std::string key;
};

struct replica_settings {
  actors::router_options router{.reply_overflow_bytes = 0}; ///< as in troupe-replica
  json::limits transport{};
  bool needs_hello = false; ///< whether replicas send `hello` at startup
  /// Creates the replicated state machine.
  state_machine_factory make_state = actors::make_key_value_store;
};

class replica_cluster : public virtual_cluster {
 public:
  using send_hook = std::function<void(replica_id from, std::string_view bytes)>;

  /// Starts no replicas. Throws `usage_error` for invalid options.
  explicit replica_cluster(virtual_cluster_options options, replica_settings settings = {});
  ~replica_cluster() override { tear_down(); }

  /// Called synchronously with every encoded message that a replica sends.
  void on_send(send_hook hook) { on_send_ = std::move(hook); }
  /// Schedules a delivery. The message is lost if the replica is down at that time, or if it is paused and
  /// its socket buffer is full.
  void deliver(replica_id to, std::string bytes, instant when);

  // ---- inspection, between steps. These throw unless the replica is running.

  /// Returns a course replica's router.
  const actors::router& router(replica_id id, call_name call = "router") const;
  /// The state machine, including what recognizes duplicates.
  actors::wrapped_state& state(replica_id id, call_name call = "state") const;
  /// Reads a key from the replica's local state; "" if it is missing. Throws if `GET` is not a read.
  std::string value(replica_id id, std::string_view key) const;

  /// Compares the replicas' logs, and their state machines at equal applied indexes. Adds to `violations`.
  void compare_replicas();

 protected:
  const replica_settings& settings() const { return settings_; }
  /// Throws if the function is empty. The result throws if the function returns null.
  static state_machine_factory checked_factory(state_machine_factory make_state, call_name call);
  /// What a trace shows of an encoded message.
  static message_labels labels_of(std::string_view bytes);
  void trace_drop(replica_id to, std::string_view bytes, std::string_view reason);
  std::unique_ptr<node_process> make_process(virtual_node& node) override;
  virtual actors::wrapped_state& state_of(const actors::actor_group& node) const;

 private:
  class transport;
  class process;

  void check_idle(const virtual_node& node, const actors::actor_group& replica) const;
  instant router_lease_expiry(const virtual_node& node) const override;
  json::directory directory_of(replica_id self) const;

  replica_settings settings_;
  send_hook on_send_;
  request_checker requests_;
};

} // namespace troupe::testkit
