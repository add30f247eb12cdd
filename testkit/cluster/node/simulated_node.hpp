#pragma once
// One start of a node on a simulated machine: the `node_runtime` of `troupe::node`, with virtual connections,
// a virtual disk and virtual time. Private to node_cluster.

#include "actors/node/node_runtime.hpp"
#include "testkit/cluster/node/node_cluster.hpp"
#include "testkit/cluster/node/virtual_connection.hpp"

namespace troupe::testkit {

class node_cluster::simulated_node final : public simulated_process, actors::node_host {
 public:
  /// @throws disk::disk_error if the node refuses to start
  simulated_node(node_cluster& cluster, machine& host);
  /// Closes the connections, and leaves the pending requests without a known outcome.
  ~simulated_node() override;

  actors::actor_group* actors() override { return runtime_.actors(); }
  std::uint64_t checksum() const override;
  void read_queued_input() override;
  void on_shut_down() override;

  /// Submits a tracked request, and returns its MID.
  std::string submit(request_number number);
  /// Submits what is no command. The result is set when it completes, or when the node crashes.
  void submit_admin(actors::submission request, std::shared_ptr<admin_call> result, reply_callback on_reply);
  const node_status& status() const { return status_; }
  node_metrics metrics() const;
  void reset_connections();
  /// Makes the open connections discard what this node sends, or what it is sent.
  void silence_connections(bool inbound);

 private:
  class call;

  instant now() override { return host_.clock.to_local(sim_.now()); }
  void schedule(duration delay, std::function<void()> action) override;
  void dial(const actors::endpoint& peer, const actors::dial_hints&) override;
  actors::storage& open_log(const disk::log_identity& identity) override;
  trace::recorder* open_trace(const disk::log_identity&) override { return sim_.trace().recorder(); }
  void on_status(const node_status& status) override;
  void trace_change(const std::string& line) override;
  void on_sending(replica_id to, const peer_message& message) override;
  void on_receiving(const actors::peer_events& events) override;

  actors::node_runtime_setup make_setup();
  actors::host make_host();
  void take_time(actors::state_call kind);
  void announce_status();
  void finish_dial(const actors::endpoint& peer);
  /// Returns the MID.
  std::string accept(actors::submission& request, std::shared_ptr<call> from);
  void pass_on(actors::submission request);
  std::shared_ptr<virtual_connection> make_end(replica_id remote);
  /// Runs the action as soon as the thread of Raft runs.
  void input(std::function<void()> action);
  void run(const std::function<void()>& action);

  node_cluster& cluster_;
  simulation& sim_ = cluster_.sim_;
  machine& host_;
  std::deque<std::pair<std::function<void()>, trace::context>> queued_input_;
  std::vector<std::weak_ptr<virtual_connection>> ends_;
  std::set<request_number> pending_;
  std::vector<std::shared_ptr<call>> admin_calls_;
  node_status status_;
  std::optional<node_status> announced_; ///< without indexes
  bool has_unannounced_status_ = false;
  std::shared_ptr<actors::node_meters> meters_ = std::make_shared<actors::node_meters>();
  mutable actors::node_runtime runtime_;
};

} // namespace troupe::testkit
