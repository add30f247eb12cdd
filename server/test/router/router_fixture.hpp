#pragma once
// Two real routers, with the test acting as Raft, the network, the log store and the clock.

#include "server/router/core.hpp"

#include <deque>
#include <utility>

namespace troupe::test {

struct router_setup {
  resp::topology topology = resp::topology::standalone;
  router::options options = {};
  /// The highest cluster version of the remote node.
  std::uint32_t remote_version = store::latest_cluster_version;
  /// The nodes never get each other's status reports.
  bool loses_reports = false;
  /// These must outlive the fixture.
  store::memory_budget* local_budget = &store::memory_budget::unlimited();
  store::memory_budget* remote_budget = &store::memory_budget::unlimited();
};

/// The cluster `aa`. Its node 1, `local`, is under test, and follows node 2, `remote`. Each function returns
/// when both routers are idle. Entries commit at once, and no time passes except in `advance`.
class router_fixture {
 public:
  virtual ~router_fixture() = default;

  /// Submits a read or a write as a client of the remote node. Returns the formatted reply.
  std::string run_remote(cluster::operation operation, cluster::database_index database = 0);
  std::string apply_remote(std::string_view command, cluster::database_index database = 0);
  std::string change_shard(cluster::shard_change change) {
    return run_remote(cluster::change_shard{std::move(change)});
  }
  /// Gives the local router an input, such as a message from another shard.
  void deliver(router::input input);
  /// Begins a new term, which the local node leads or follows.
  void set_leader(bool is_leader);
  void advance(std::chrono::milliseconds time);

  /// The local node, a follower, gets no more entries until `install_snapshot`.
  void fall_behind();
  /// The remote node takes a snapshot, which replaces the local state.
  void install_snapshot();

  /// From now on, the local node's entries wait on their way to Raft. While it is a follower, so do its
  /// requests for a read index, unless only read barriers wait for one.
  void hold() { is_holding_ = true; }
  /// Releases the oldest entry or, if there is none, the request for a read index.
  void step();
  /// Releases all that is held now. What follows from it is held in turn.
  void step_all();
  /// The writes in the held entries and then the waiting reads, such as `2: retry BLPOP q 0` for client 2.
  /// They are separated by `; `.
  std::string in_flight() const;

  const router::core& local() const { return local_.core; }
  const router::core& remote() const { return remote_.core; }
  static constexpr std::chrono::milliseconds request_timeout = router::server_timeouts{}.request;

 protected:
  explicit router_fixture(const router_setup& setup);
  /// Starts both nodes. It calls the virtual functions, so it belongs in the constructor of a derived class.
  void start();
  /// Sees the effects of each step of the local router, and may take those that are meant for its clients.
  virtual void on_local_effects(router::effects&) {}
  virtual void on_time_passed() {}

  /// Queues an input for the local router, until `run_until_idle`.
  void post(router::input input) { post(local_, std::move(input)); }
  void run_until_idle();
  instant now() const { return now_; }
  std::chrono::milliseconds unix_time() const;
  const std::shared_ptr<actors::running_script>& script() const { return local_.script; }

  // ---- for a test that takes the local router's steps by hand, and acts on their effects itself

  /// @param length  the time that passes between the beginning of the step and its first look at the clock
  router::effects step_local(router::input input, duration length = {}) {
    return local_.core.step(std::exchange(now_, now_ + length), std::move(input));
  }
  struct raft_response {
    actors::proposal_outcomes outcomes;
    actors::committed commit;
  };
  /// Appends to the log, and returns what the leader's router must be told.
  raft_response append(const raft::propose& proposal);

  std::vector<std::string> log_lines;  ///< of both nodes
  std::vector<router::effects> yields; ///< what slow scripts have passed to their actor

 private:
  struct node {
    node(router_fixture& fixture, std::uint16_t number, const router_setup& setup);

    replica_id id;
    std::shared_ptr<actors::running_script> script = std::make_shared<actors::running_script>();
    router::core core;
    instant next_deadline = never;
    instant next_step_at = never;
    std::optional<std::chrono::microseconds> log_clock;
    raft::memory_stager storage;
  };

  node& peer_of(const node& self) { return &self == &local_ ? remote_ : local_; }
  bool is_local_leader() const { return leader_ == &local_; }
  void post(node& to, router::input input) { mailbox_.emplace_back(&to, std::move(input)); }
  bool fire_timer();
  void act_as_network(node& from, router::effects& effects);
  void send_to_peer(node& from, cluster::message message);
  void act_as_raft(node& from, router::effects& effects);
  void act_as_remote_client(const resp::response_batch& batch);
  raft::entry_ptr append_entry(raft::payload payload, std::optional<wall_time> time = std::nullopt);
  void commit(const actors::committed& entries);
  void propose(const raft::propose& proposal);
  void release_entry();
  void release_read();
  std::vector<const replication::pending_request*> client_reads() const;

  instant now_{std::chrono::seconds(1)};
  bool loses_reports_;
  actors::host host_;
  node local_;
  node remote_;
  std::deque<std::pair<node*, router::input>> mailbox_;
  std::string remote_reply_;

  node* leader_ = &remote_;
  term_number term_{1};
  raft::entry_ptr last_entry_ = std::make_shared<raft::entry>();
  std::optional<actors::snapshot_taken> remote_snapshot_;
  bool is_local_behind_ = false;

  bool is_holding_ = false;
  std::deque<raft::entry_data> held_entries_;
  std::uint64_t held_round_ = 0; ///< of their `forward_request`
  std::optional<cluster::read_index_request> held_read_;
};

/// The bytes that a snapshot of the router's keyspace would have.
std::string keyspace_snapshot(const router::core& node);

} // namespace troupe::test
