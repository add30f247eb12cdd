#pragma once
// The router of a server node. Its clients stay connected across leader changes, and their commands execute
// exactly once and in order.

#include "actors/router/replicated_state.hpp"
#include "actors/runtime/room.hpp"
#include "actors/server_timeouts.hpp"
#include "protocol/cluster/admission.hpp"
#include "protocol/cluster/cluster_clock.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/numbered.hpp"
#include "protocol/cluster/outbox.hpp"
#include "protocol/cluster/read_queue.hpp"
#include "protocol/histogram.hpp"

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::actors {

struct server_router_options {
  saving_options saving = {};
  /// Backpressure: limits the writes in flight to the leader. Further writes queue in the outbox, in order.
  nodes::outbox::window window = {8'192, 32 << 20};
  /// After this long without a quorum, clients get an error.
  duration patience = server_timeouts{}.request;
  /// After this long without a response, requests to the leader are retransmitted.
  duration silence = std::chrono::seconds(1);
  /// Limits one client's large replies per batch. Replies over the limit become errors, except the first.
  std::size_t answered_at_once_bytes = SIZE_MAX;
  /// The same for all clients together.
  std::size_t max_reply_batch_bytes = SIZE_MAX;
};

/// Forwards client writes to the leader and replies once they are applied locally. A read waits until its
/// client's earlier writes are applied and the applied index has reached the read index (Raft thesis 6.4). On
/// the leader, the router also proposes the writes that peers forward.
class server_router : public room<server_router_actor> {
 public:
  /// @param session  prefix of all request ids from this node, including the trailing `/`; unique per
  ///   incarnation
  server_router(caf::actor_config& c, rooms_ptr r, nodes::contact self, std::string session,
                std::unique_ptr<nodes::cluster_state> state, server_router_options o, host h);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  // ---- Accessors. Only valid on the router's thread, while no actor is running.

  const nodes::cluster_state& cluster() const { return cluster_; }
  /// The committed Raft configuration.
  const raft::configuration& configuration() const { return configuration_; }
  /// All nodes that need a connection, including this one.
  std::vector<nodes::contact> contacts() const;
  const raft::standing& standing() const { return standing_; }
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout() const { return options_.patience + timeout_extension_; }
  log_index applied() const { return state_.applied(); }
  /// The most recent state checksum; see TROUPE CHECKSUM.
  const nodes::state_digest& compared() const { return state_.compared(); }
  /// Latency of local clients' writes, from arrival until they are applied here.
  const histogram& write_delays() const { return write_delays_; }
  /// Time to apply each batch of committed entries.
  const histogram& apply_delays() const { return apply_delays_; }
  /// Cluster time since 1970, at a current reading of the monotonic clock.
  std::chrono::microseconds unix_time(instant at) const { return clock_.unix_time(clock_context(at)); }

 private:
  struct question {
    replica_id from;
    std::uint64_t number;
  };
  struct proposed {
    replica_id from;
    std::uint64_t round;
    std::uint64_t number; ///< the write's sequence number; 0 if it has none
  };
  struct timekeeping {
    instant next_poll;
    std::vector<instant> timers; ///< pending `expiry_tick` messages, the earliest last
    term_number leader_term;     ///< the last term in which `become_leader` was called
    std::optional<std::chrono::microseconds> published_origin; ///< last sent to Raft
    bool is_entry_requested = false; ///< `advance_time` was sent, and nothing has committed since
    std::set<replica_id> skewed;     ///< nodes whose clocks have been warned about
  };

  bool leads() const { return standing_.leader == self_.id; }
  std::string_view session_name() const { return nodes::session_of(session_); }
  void end_turn();
  void change_standing(const raft::standing& s);

  // local clients
  void take(client_request& r, instant now);
  void read(client_request r, instant since);
  bool read_by_lease(const client_request& r);
  void hand_in();
  void hand_in_all_again();
  void send_to_leader(std::vector<client_request> writes);
  void note_turned_down(std::uint64_t round);
  void ask_how_far();
  void request_read_index(std::uint64_t id);
  void note_read_index(const nodes::read_answer& response);
  void serve_reads();
  void watch_waiting();
  void look_at_waiting_ones();
  void give_up(instant before);
  void give_up(nodes::outbox::write w, bool may_take_effect);

  // applying the log
  void apply(const committed& c);
  bool apply(const raft::entry& e);
  std::vector<client_request> take_reads_before_first_write();
  void note_own(const client_request& r, std::string answer);
  void install(const install_snapshot& s);
  void end_as_too_old();
  void change_configuration(const raft::configuration& c);
  void look_at_session();
  void tell_members();
  void save_some();

  // time
  wall_time log_time() { return clock_.log_time(now()); }
  nodes::cluster_clock::context clock_context(instant at) const;
  void poll_clocks();
  bool prepare_leader_clock();
  void apply_adjustment(const nodes::cluster_clock::adjustment& adjustment);
  void log_clock_skew();
  void publish_log_clock();
  instant request_expiry();
  void watch_time();

  // peer messages and leader duties
  void hear(from_server& m);
  void let_in(replica_id from, nodes::handed_in m);
  void let_in_early_ones();
  void log_replacement(replica_id old_id);
  void turn_down(replica_id from, std::uint64_t round);
  void note(const raft::proposal_outcome& o);
  void ask_raft(question q);
  void note_ready(const raft::read_ready& r);

  void answer(const request_id& id, std::string text);
  void tell(replica_id to, nodes::message m) { to_servers_.messages.push_back({to, std::move(m)}); }

  nodes::contact self_;
  std::string session_;
  server_router_options options_;
  replicated_state state_;
  nodes::cluster_state& cluster_; ///< owned by `state_`
  raft::standing standing_;
  raft::configuration configuration_;
  std::uint64_t configuration_changes_ = 0;

  nodes::outbox outbox_;
  nodes::read_queue reads_{nodes::initial_request_id(session_)};
  bool is_open_ = false;                                      ///< this node's session is committed
  bool is_opening_ = false;                                   ///< `.open` was sent to the leader
  std::uint64_t round_ = nodes::initial_request_id(session_); ///< counts up with each retransmission
  std::uint64_t turned_down_round_ = 0;
  instant heard_at_; ///< when a forwarded write was last sent or applied; drives retransmission
  instant asked_at_;
  duration timeout_extension_{0};
  std::optional<instant> lease_until_; ///< on this replica's clock
  bool is_watching_ = false;           ///< a `timeout_tick` is pending
  std::string reason_to_end_;          ///< non-empty if the node is about to stop
  std::vector<instant> arrivals_;      ///< arrival times of the writes being applied
  histogram write_delays_, apply_delays_;

  // Leader state.
  bool knows_log_ = false; ///< earlier terms are applied, and the clock is ready
  nodes::admission admission_;
  std::vector<std::pair<replica_id, nodes::handed_in>> early_; ///< received before the leader was ready
  std::deque<proposed> proposed_;                              ///< awaiting an outcome from Raft
  std::map<replica_id, std::uint64_t> turned_down_;            ///< the last rejected round of each node
  std::map<std::uint64_t, question> questions_;                ///< awaiting confirmation from Raft
  std::uint64_t last_question_ = 0;
  std::uint64_t told_contacts_ = UINT64_MAX;  ///< membership version last sent to the network actor
  std::uint64_t wanted_members_ = UINT64_MAX; ///< membership version last sent to the Raft actor

  instant last_time_at_; ///< when an entry or a snapshot was last applied
  nodes::cluster_clock clock_{self_.id};
  timekeeping time_;

  // Output batches, sent after the current message has been handled.
  propose proposals_;
  read_requests read_requests_;
  client_answers answers_;
  std::map<std::string, std::size_t> long_answers_; ///< per client, within `replies_`
  std::size_t long_answer_bytes_ = 0;
  to_servers to_servers_;
};

} // namespace troupe::actors
