#pragma once
// The course simulator as a pure state machine: eight clients, a lossy network, faults and statistics.
// It has no clock, socket or thread: the caller supplies the time and the messages, and executes
// the resulting actions. A scenario that checks linearizability gets other clients, and is spared the
// course simulator's quirks.
//
//   while (!simulation.finished()) {
//     wait for a message, at most until simulation.next_due();
//     simulation.receive(...) for each message;
//     while (simulation.advance(now, actions)) execute the actions;
//   }
//   simulation.finish(now);

#include "protocol/random_source.hpp"
#include "testkit/course/adversary.hpp"
#include "testkit/course/chaos_clients.hpp"
#include "testkit/course/clients.hpp"
#include "testkit/course/events.hpp"
#include "testkit/course/lossy_network.hpp"
#include "testkit/course/maelstrom.hpp"
#include "testkit/course/run_log.hpp"
#include "testkit/course/scenario.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::course {

/// Sets the replica's address to the source of its latest datagram.
struct update_address {
  replica_id replica;
};
struct kill {
  replica_id victim;
  bool force = false; ///< SIGKILL instead of a graceful shutdown
};
/// Suspends the replica (SIGSTOP).
struct freeze {
  replica_id victim;
};
/// Resumes a suspended replica (SIGCONT).
struct thaw {
  replica_id victim;
};
/// Starts a killed replica again.
struct restart {
  replica_id replica;
};
using action = std::variant<deliver, update_address, kill, freeze, thaw, restart>;
/// The caller must execute the actions immediately and in order.
using action_list = std::vector<action>;

struct simulation_options {
  /// Gives each request and event its own random choices, so that `as_replayed` can repeat the run. A
  /// scenario with a workload always has them.
  bool is_replayable = false;
  /// How long the simulator is busy with a `fail` or a `redirect`, and the retry that follows. Further
  /// retries and the messages between replicas wait their turn, as in the course's single thread. Only
  /// virtual time needs this.
  duration retry_cost{0};
  /// Is called for each message that needs no delivery: a reply to a client, with the outcome "sent", or a
  /// dropped message. See trace::network_event::outcome.
  std::function<void(const deliver& message, std::string_view outcome)> on_consumed = {};
  /// If set, it takes the place of the lossy network. It must outlive the simulation, whose scenario must
  /// check linearizability.
  course::adversary* adversary = nullptr;
};

class simulation {
 public:
  /// The maximum time that an idle simulator sleeps.
  static constexpr duration max_sleep = std::chrono::milliseconds(100);

  /// `start` is when the replicas were started. All random choices derive from `seed`.
  /// Precondition: a scenario that checks linearizability has a workload, and one for Maelstrom checks it.
  simulation(const course::scenario& scenario, std::uint64_t seed, instant start,
             simulation_options options = {});
  simulation(const simulation&) = delete;
  simulation& operator=(const simulation&) = delete;

  /// Every replica of the scenario, in order.
  std::vector<replica_id> replicas() const;

  /// Sends one due request or fires one due event at `now`, appending to `actions`. Returns false if nothing
  /// was due; until then, call again with the current time.
  bool advance(instant now, action_list& actions);
  /// A replica connected. Datagram replicas send a hello instead. For a Maelstrom node, `init` becomes due.
  void on_connected(replica_id id);
  /// Handles a message from this replica's socket.
  void receive(replica_id from, std::string_view message, instant now, action_list& actions);
  /// A replica exited. This fails the run unless the scenario killed it. `reason` appears in the report.
  void on_exit(replica_id id, const std::string& reason, instant now);
  /// A message was dropped because the replica's socket buffer is full.
  void on_send_blocked(replica_id id, instant now);
  /// Fails and ends the run, because the course simulator would hang at this point.
  /// @param kind  not_reading, not_exiting or not_waiting
  void on_hang(replica_id id, replica_error kind, const std::string& reason, instant now);

  /// The deadline for calling advance() if no message arrives.
  instant next_due() const;
  /// True when the time is up, max_packets is reached, or all replicas are dead. A run that checks
  /// linearizability also ends with its first failure, or when its final requests are answered.
  bool finished() const;
  /// Ends the run now. It then fails only those checks that no continuation could have passed.
  void cut_short() { finished_ = log_.stats.is_partial = true; }
  /// The scheduled end of the run.
  instant end_time() const;
  /// Finalizes the statistics. Call once, at the end of the run.
  void finish(instant now);

  const course::run_stats& stats() const { return log_.stats; }
  /// The operations of all clients, for the linearizability checker.
  history::operations history() const { return clients_.history(); }
  /// The scenario with this run's seed and requests, which repeats a replayable run.
  course::scenario as_replayed() const;
  const course::error_map& errors() const { return log_.errors(); }
  std::vector<log_message> take_log_messages() { return log_.take_log_messages(); }
  /// The presumed leader. May be `no_replica`, a dead replica or an invalid id.
  replica_id leader() const { return leader_; }
  /// Also true for a replica that has not connected yet.
  bool is_alive(replica_id id) const;
  bool is_connected(replica_id id) const { return find(id)->state == peer_state::alive; }
  /// Whether a partition currently separates the two replicas.
  bool separated(replica_id a, replica_id b) const { return network_.inside(a) != network_.inside(b); }
  /// Whether replicas announce themselves with a hello instead of connecting.
  bool expects_hello() const;

 private:
  enum class peer_state { not_connected, alive, killed, dead };
  struct peer_info {
    replica_id id;
    peer_state state = peer_state::not_connected; ///< until it connects or sends hello
    std::uint64_t messages = 0;                   ///< peer messages sent
    bool has_sent = false;                        ///< sent a message other than hello
    bool paused = false;
    bool is_started = false; ///< has said hello, connected or answered `init` at least once
    instant killed_at = never;
    instant stopped_at = never;     ///< since when it has been paused or killed, without running in between
    std::vector<deliver> held = {}; ///< while it is paused
    instant last_sent = {};
    instant first_ignored = never;    ///< the first request since `last_sent`
    std::uint64_t other_messages = 0; ///< sent to clients, to the simulator, or malformed
  };
  bool is_course() const { return scenario_.checks == check_set::course; }

  // Inbound messages.
  std::optional<json::envelope> parse(peer_info& sender, std::string_view bytes, instant now);
  bool is_greeting(peer_info& sender, const json::envelope& message, instant now, action_list& actions);
  void check_ids(const peer_info& sender, const json::envelope& message, instant now);
  void update_leader(const json::envelope& message, instant now);
  void dispatch(peer_info& sender, const json::envelope& message, std::string_view bytes, instant now,
                action_list& actions);
  void forward(peer_info& sender, peer_info& receiver, const json::envelope& message, std::string_view bytes,
               instant now, action_list& actions);
  void on_client_reply(peer_info& sender, json::envelope message, std::string_view bytes, instant now,
                       action_list& actions);
  void consume(const deliver& message, std::string_view outcome) const;

  // Deliveries and requests.
  void deliver_at(instant arrival, deliver message, instant now, action_list& actions);
  void deliver_now(deliver message, instant now, action_list& actions);
  void send_next_request(instant now, action_list& actions);
  void send(std::optional<outgoing_request> request, instant now, action_list& actions);
  void report_absent(peer_info& peer, instant now);
  instant next_request_time() const;
  instant next_event_time() const;
  instant healing_time() const;
  instant adversary_time() const;
  void follow_adversary(instant now, action_list& actions);

  // Fault events, in simulation_events.cpp.
  void heal(instant now, action_list& actions);
  std::vector<replica_id> restart_all(action_list& actions);
  void fire_event(const event& event, instant now, action_list& actions);
  std::vector<replica_id> apply_event(const event& event, instant now, action_list& actions);
  std::vector<replica_id> kill_leader(bool force, instant now, action_list& actions);
  bool fail_on_invalid_leader(event_type type, instant now);
  std::vector<replica_id> kill_replica(std::optional<replica_id> victim, bool force, instant now,
                                       action_list& actions);
  std::vector<replica_id> pause_replica(std::optional<replica_id> victim, instant now, action_list& actions);
  std::vector<replica_id> resume_all(instant now, action_list& actions);
  std::vector<replica_id> start_partition(event_type type);
  void forget_leader();

  void mark_dead(peer_info& peer, replica_error kind, const std::string& detail, instant now);
  void check_max_packets(instant now);
  void count_other_message(peer_info& sender, instant now);
  void warn_of_silence(const peer_info& peer, instant now);
  void annotate_unanswered();
  client_pool& make_clients();
  cluster_view view() const;
  std::vector<replica_id> live_replicas() const;
  peer_info* find(replica_id id);
  const peer_info* find(replica_id id) const;

  course::scenario scenario_;
  std::uint64_t seed_;
  instant start_;
  simulation_options options_;
  run_log log_;
  std::optional<course::clients> course_clients_;
  std::optional<course::chaos_clients> chaos_clients_;
  client_pool& clients_; ///< whichever of the two exists
  course::lossy_network network_;
  random_source event_rng_;
  std::vector<peer_info> peers_;
  std::multimap<instant, deliver> delayed_; ///< by arrival
  maelstrom::leader_guess leader_guess_;
  replica_id leader_ = no_replica;
  replica_id last_known_leader_ = no_replica;
  std::size_t requests_sent_ = 0;
  std::uint64_t attempts_sent_ = 0; ///< requests, with their retries
  std::uint64_t last_serial_ = 0;
  std::size_t events_done_ = 0;
  instant last_wakeup_;
  instant busy_until_{}; ///< see `retry_cost`
  bool is_healed_ = false;
  bool finished_ = false;
};

} // namespace troupe::course
