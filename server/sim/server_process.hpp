#pragma once
// One incarnation of a simulated server. Depending on its directory it founds or joins the cluster, rejoins
// it after a loss of data (decision 19), or runs the server's actors. The first two end with a restart.

#include "server/actors/server.hpp"
#include "server/cluster/bootstrap.hpp"
#include "server/disk/rejoin.hpp"
#include "server/sim/server_cluster.hpp"

#include <deque>

namespace troupe::testkit {

class server_process final : public node_process {
 public:
  /// @throws disk::disk_error if the node refuses to start
  server_process(server_cluster& cluster, virtual_node& node);
  ~server_process() override;

  actors::node* actors() override { return server_ ? &*server_ : nullptr; }
  std::uint64_t checksum() const override;
  void read_queued_input() override;
  void on_idle() override;

  /// Adds the current state to the history. Precondition: the actors are running.
  void sample_checksum();

 private:
  void open_directory();
  actors::server_setup make_setup(const disk::log_identity& identity);
  actors::server_hooks make_hooks(const disk::log_identity& identity);
  void restart();

  void begin_bootstrap();
  void poll_bootstrap();
  void on_bootstrap_response(const std::string& address, const cluster::bootstrap_response& response);
  void advance_bootstrap();
  void finish_bootstrap(const cluster::bootstrap_state& state);

  void poll_join(client_id client, std::string input);
  void poll_rejoin();
  void finish_rejoin(const cluster::rejoin_response& response);
  void on_data_loss(disk::log_identity identity, const std::string& evidence);

  void on_link_event(cluster::link_event event);
  void deliver(cluster::link_event event);
  void after_step(const raft::core& core, const raft::effects& effects);
  void check_mailboxes();
  const actors::server_state_machine& state() const { return cluster_.state(node_.id); }
  virtual_disk& disk() const { return *node_.storage.disk; }

  server_cluster& cluster_;
  virtual_node& node_;
  server_cluster::machine& machine_;
  std::string session_;
  virtual_link link_;
  std::optional<actors::server> server_;
  std::optional<cluster::bootstrapper> bootstrap_; ///< set while the node waits for its first id
  std::optional<disk::rejoin_marker> rejoin_;      ///< set while the node waits for a new id
  /// What has arrived from peers while the Raft thread was suspended.
  std::deque<std::pair<cluster::link_event, trace::context>> socket_buffer_;
  std::size_t router_inputs_ = 0; ///< messages from clients and peers since the router was last idle
  log_index next_checksum_;       ///< the applied index at which the next sample is due
  std::size_t join_attempts_ = 0;
};

} // namespace troupe::testkit
