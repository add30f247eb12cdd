#pragma once
// One incarnation of a simulated server. It drives `disk::lifecycle`, as troupe-server does: it waits for an
// id and then restarts, or it runs the server's actors.

#include "server/actors/server.hpp"
#include "server/disk/lifecycle.hpp"
#include "server/sim/server_cluster.hpp"
#include "server/sim/virtual_budget.hpp"

#include <deque>

namespace troupe::testkit {

class server_process final : public simulated_process {
 public:
  /// @throws disk::disk_error if the node refuses to start
  server_process(server_cluster& cluster, machine& node);
  ~server_process() override;

  actors::actor_group* actors() override { return server_ ? &*server_ : nullptr; }
  std::uint64_t checksum() const override;
  void read_queued_input() override;
  void on_idle() override;
  void on_shut_down() override {
    if (witness_)
      witness_->sync_now();
  }

  /// Adds the current state to the history. Precondition: the actors are running.
  void sample_checksum();
  void on_link_event(cluster::link_event event);

 private:
  void serve();
  actors::server_setup make_setup();
  actors::server_hooks make_hooks();

  // ---- in server_process_lifecycle.cpp

  void open_directory();
  void start_lifecycle();
  void drive(const std::function<void()>& input);
  void restart();
  void poll_bootstrap();
  void send_request(const disk::lifecycle::request& request);
  void on_bootstrap_response(const std::string& address, const cluster::bootstrap_response& response);
  void poll_rejoin();
  void add_lifecycle_hooks(actors::server_hooks& hooks);

  void send_to_shard(cluster::to_shard envelope);
  void deliver(cluster::link_event event);
  void after_step(const raft::core& core, const raft::effects& effects);
  void check_no_view_before_session(const raft::entry& entry);
  void check_mailboxes();
  std::uint64_t data_bytes() const;
  const router::state_machine& state() const { return cluster_.state(node_.id); }
  virtual_disk& disk() const { return *node_.storage.disk; }

  server_cluster& cluster_;
  simulation& sim_ = cluster_.sim_;
  machine& node_;
  server_cluster::installation& machine_;
  std::string session_;
  virtual_budget budget_{
      sim_, cluster_.started_at_, node_.id, cluster_.settings_.memory_faults, machine_.memory, [this] {
        return data_bytes();
      }};
  virtual_link link_;
  std::optional<actors::rollback_witness> witness_;
  std::optional<actors::server> server_;
  std::optional<disk::lifecycle> lifecycle_;
  std::optional<disk::serving_node> serving_;
  struct bootstrap_contact {
    std::string address;
    std::uint64_t responses = 0;
  };
  std::map<std::size_t, bootstrap_contact> contacts_; ///< by `lifecycle::request::contact`
  /// What has arrived from peers while the Raft thread was suspended.
  std::deque<std::pair<cluster::link_event, trace::context>> socket_buffer_;
  std::size_t router_inputs_ = 0; ///< messages from clients and peers since the router was last idle
  log_index next_checksum_;       ///< the applied index at which the next sample is due
};

} // namespace troupe::testkit
