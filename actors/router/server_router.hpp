#pragma once
// The router of a server. Its clients stay connected when the leader changes, and expect their commands to
// take effect once and in order.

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
  /// How many writes may be on their way into the log. The others wait here, in their order.
  nodes::outbox::window window = {8'192, 32 << 20};
  /// After this long without a majority, clients get an error.
  duration patience = server_timeouts{}.request;
  /// After this long without an answer, the server asks the leader again.
  duration silence = std::chrono::seconds(1);
  /// Long replies beyond this, for one client in one turn, become errors. The first one always passes.
  std::size_t answered_at_once_bytes = SIZE_MAX;
  /// The same for all clients together.
  std::size_t max_reply_batch_bytes = SIZE_MAX;
};

/// Hands its clients' writes to the leader, and answers them when it has applied them itself. A read waits
/// until all earlier writes of its client are applied, and until this server's state is as new as the read. A
/// leader also puts the writes of other servers into the log.
class server_router : public room<server_router_actor> {
 public:
  /// @param session  is in the ids of all requests that come from here, up to and with its `/`; no two lives
  ///                 of a server have the same
  server_router(caf::actor_config& c, rooms_ptr r, nodes::contact self, std::string session,
                std::unique_ptr<nodes::cluster_state> state, server_router_options o, host h);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  // ---- For those who run in the same thread, while no actor runs.

  const nodes::cluster_state& cluster() const { return cluster_; }
  /// Who votes and who learns, as far as that is committed.
  const raft::configuration& configuration() const { return configuration_; }
  /// All servers that this one has to talk to.
  std::vector<nodes::contact> contacts() const;
  const raft::standing& standing() const { return standing_; }
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout() const { return options_.patience + timeout_extension_; }
  log_index applied() const { return state_.applied(); }
  /// What the state was like when all servers were to compare theirs last.
  const nodes::state_digest& compared() const { return state_.compared(); }
  /// How long writes of this server's clients took, from their arrival until they had taken effect here.
  const histogram& write_delays() const { return write_delays_; }
  /// How long it took to apply what was committed together.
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
    std::uint64_t number; ///< of the write; 0: it has none
  };
  struct timekeeping {
    instant next_poll;
    std::vector<instant> timers; ///< pending `look_at_time` messages, the earliest last
    term_number leader_term;     ///< in which the clock was last told that this node leads
    std::optional<std::chrono::microseconds> published_origin; ///< last sent to Raft
    bool is_entry_requested = false; ///< `pass_time` was sent, and nothing has been committed since
    std::set<replica_id> skewed;     ///< nodes whose clocks have been warned about
  };

  bool leads() const { return standing_.leader == self_.id; }
  std::string_view session_name() const { return nodes::session_of(session_); }
  void end_turn();
  void change_standing(const raft::standing& s);

  // this server's clients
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

  // the log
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

  // as leader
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
  nodes::cluster_state& cluster_; ///< the machine in `state_`
  raft::standing standing_;
  raft::configuration configuration_;
  std::uint64_t configuration_changes_ = 0;

  nodes::outbox outbox_;
  nodes::read_queue reads_{nodes::initial_request_id(session_)};
  bool is_open_ = false;                                      ///< the log knows this server's session
  bool is_opening_ = false;                                   ///< whoever leads was asked to put it there
  std::uint64_t round_ = nodes::initial_request_id(session_); ///< counts up with each retransmission
  std::uint64_t turned_down_round_ = 0;
  instant heard_at_; ///< when something of what was handed in last went on
  instant asked_at_;
  duration timeout_extension_{0};
  std::optional<instant> lease_until_; ///< on this replica's clock
  bool is_watching_ = false;           ///< a timer is set to look at what waits
  std::string reason_to_end_;          ///< why this server is about to end; empty: it is not
  std::vector<instant> arrivals_;      ///< of those writes that take effect now
  histogram write_delays_, apply_delays_;

  // As leader.
  bool knows_log_ = false; ///< it has applied the entries of earlier terms, and its clock is ready
  nodes::admission admission_;
  std::vector<std::pair<replica_id, nodes::handed_in>> early_; ///< that came before
  std::deque<proposed> proposed_;                              ///< what raft has not answered yet
  std::map<replica_id, std::uint64_t> turned_down_; ///< the last round of each server, where one was
  std::map<std::uint64_t, question> questions_;     ///< that raft was asked
  std::uint64_t last_question_ = 0;
  std::uint64_t told_contacts_ = UINT64_MAX;  ///< changes that the link knows of
  std::uint64_t wanted_members_ = UINT64_MAX; ///< that raft knows of

  instant last_time_at_; ///< when an entry or a snapshot was last applied
  nodes::cluster_clock clock_{self_.id};
  timekeeping time_;

  // What the current message leads to. All of it leaves when the message is done.
  propose proposals_;
  read_requests read_requests_;
  client_answers answers_;
  std::map<std::string, std::size_t> long_answers_; ///< how many bytes of them each client has in `answers_`
  std::size_t long_answer_bytes_ = 0;               ///< their sum
  to_servers to_servers_;
};

} // namespace troupe::actors
