#pragma once
// How a node with a data directory starts (server/docs/design/membership.md). troupe-server and the simulator
// both run this state machine, and supply its files, its time and its messages.
//
//   directory        without a list           with --initial-cluster
//   empty            creates a lone node      bootstraps: founds or joins the cluster
//   a backup         refused                  refused
//   restored         serves as a lone node    serves, and refuses writes until others have joined
//   a lone node's    serves                   serves, and refuses writes until the others were seen empty
//   a member's       refused                  serves
//   damaged          refused                  rejoins under a new id, if it has peers
//
// A new id ends the `lifecycle` object. The driver then creates another one, as it does after a crash.

#include "server/cluster/bootstrap.hpp"
#include "server/cluster/forming_gate.hpp"
#include "server/disk/rejoin.hpp"

#include <functional>

namespace troupe::disk {

/// The directory cannot be used with this command line. `what()` tells the operator what to do.
struct start_refused : disk_error {
  using disk_error::disk_error;
};

/// The evidence of the damage, and what the operator of this node should do. It replaces the advice in
/// `what()`, which is meant for a replica that cannot repair itself.
/// @throws disk_error
std::string describe_damage(file_system& files, const log_damaged& damage);

/// Throws start_refused for a backup or a set of backups, which a server would consume. It only reads, so a
/// driver can call it before it locks the directory.
/// @throws disk_error
void refuse_backup(file_system& files);

/// The directory belongs to a member that was removed from its cluster.
struct member_removed : start_refused {
  using start_refused::start_refused;
};

/// Another process is running with the identity that the directory holds (server/docs/design/membership.md).
struct original_found : start_refused {
  /// @param address  of the other process; may be empty
  explicit original_found(const std::string& directory, const std::string& address = {});
};

struct lifecycle_options {
  std::string name;
  std::vector<cluster::listed_member> list; ///< `--initial-cluster`; empty for a lone node
  std::uint32_t version = 0;                ///< the highest cluster version that this node supports
  /// How long empty nodes wait before they found a cluster, so that unlisted members can show that one
  /// exists.
  duration founding_delay{0};
  /// The members before the first log entry. The first one's id is that of a lone node or the first founder.
  std::vector<replica_id> initial_members = {cluster::first_member_id};
  log_options log = {};
};

/// A node in the phase `serving`. The methods record its later transitions, and throw disk_error. Threads may
/// call different ones concurrently, each with its own `file_system`.
class serving_node {
 public:
  serving_node(log_identity identity, cluster::forming_gate gate, bool is_new);

  /// For opening the log, or creating it if `is_new`.
  const log_identity& identity() const { return identity_; }
  const cluster::forming_gate& gate() const { return gate_; }
  /// Whether this start creates a lone node.
  bool is_new() const { return is_new_; }

  /// Call periodically with the node's status, and then `record_open_gate` if it returns true.
  bool must_record_open_gate(bool has_caught_up, bool is_forming) const {
    return has_gate_files_ && has_caught_up && !is_forming;
  }
  /// Keeps the gate open after a restart.
  void record_open_gate(file_system& files);
  void on_members_changed(file_system& files, std::vector<cluster::peer_info> members) const;
  /// Bars the node from Raft. The driver must then stop it, and start again.
  /// @param member  the id under which the cluster knows this node
  void on_data_loss(file_system& files, replica_id member, const std::string& evidence) const;

 private:
  log_identity identity_;
  cluster::forming_gate gate_;
  bool is_new_;
  bool has_gate_files_;
};

/// After an exception from any method, the object must not be used again.
class lifecycle {
 public:
  enum class phase {
    bootstrapping, ///< call `on_tick` periodically, and send its requests
    rejoining,     ///< ask `known_peers` for a new id until one of them answers
    has_new_id,    ///< the directory has a log for its new id: start again
    serving,       ///< run the server's actors; see `node`
  };
  enum class severity { info, warning, error };
  using logger = std::function<void(severity, const std::string&)>;

  /// The driver reports each request's result to `on_response` or `on_failure`, or no further one is made.
  struct request {
    std::size_t contact = 0;
    cluster::listed_member to;
    cluster::bootstrap_request message;
  };

  /// Examines the directory, and completes what a crash has interrupted.
  /// @param files  locked by the caller; must outlive this object
  /// @throws start_refused, disk_error
  lifecycle(file_system& files, lifecycle_options options, instant now, logger log);

  /// Call if the log of a serving node cannot be opened because it is damaged, and then start again.
  /// @throws start_refused, changing nothing, if the node has no cluster to rejoin; disk_error
  static void on_log_damaged(file_system& files, const log_damaged& damage);

  phase current() const { return phase_; }
  /// Precondition: the phase is `serving`.
  const serving_node& node() const { return node_.value(); }
  /// Whether the new id is a founder's.
  bool has_founded() const;

  /// Answers other nodes that need an id, in the phases before `serving`. Ignores other events.
  void on_event(const cluster::link_event& event, cluster::cluster_link& link) const;

  // ---- bootstrapping. These do nothing in other phases, and throw disk_error.

  /// Returns the requests that are due.
  [[nodiscard]] std::vector<request> on_tick(instant now);
  void on_response(std::size_t contact, cluster::bootstrap_response response, instant now);
  void on_failure(std::size_t contact, std::string reason, instant now);
  /// A member of some cluster has tried to connect.
  void on_member_seen(cluster::listed_member member);
  /// For the operator: which nodes this one waits for, and why.
  std::string describe_wait() const;

  // ---- rejoining

  /// This node's old identity, and the members that it remembers.
  const peer_list& known_peers() const { return known_peers_; }
  /// Does nothing in other phases.
  /// @throws member_removed, disk_error
  void on_rejoin_response(const cluster::rejoin_response& response);

 private:
  bool is_lone() const { return options_.list.empty(); }
  void open();
  void check_name() const;
  void adopt_backup();
  void create_lone_node();
  void serve(log_identity identity);
  std::vector<std::string> other_listed_names() const;

  void begin_bootstrap(const std::optional<cluster::bootstrap_state>& stored);
  void advance_bootstrap(instant now);
  void finish_bootstrap();
  void report_wait(instant now);

  void begin_rejoin();
  void finish_rejoin();
  std::string describe_old_member() const;

  file_system& files_;
  lifecycle_options options_;
  logger log_;
  phase phase_ = phase::serving;
  std::optional<serving_node> node_;

  std::optional<cluster::bootstrapper> bootstrap_;
  std::vector<instant> next_request_at_; ///< by contact; `never` while a request is pending
  std::vector<instant> last_request_at_; ///< by contact
  instant started_at_;
  instant logged_at_;
  std::string logged_wait_;

  std::optional<rejoin_marker> rejoin_;
  peer_list known_peers_;
};

} // namespace troupe::disk
