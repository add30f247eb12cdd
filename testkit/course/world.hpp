#pragma once
// The course simulator as a pure state machine: eight clients, a lossy network, faults and statistics.
// It has no clock, socket or thread: the caller supplies the time and the messages, and executes
// the resulting actions.
//
//   while (!simulation.finished()) {
//     wait for a message, at most until simulation.next_due();
//     simulation.receive(...) for each message;
//     while (simulation.advance(now, actions)) execute the actions;
//   }
//   simulation.finish(now);

#include "store/random_source.hpp"
#include "testkit/course/clients.hpp"
#include "testkit/course/events.hpp"
#include "testkit/course/network.hpp"
#include "testkit/course/record.hpp"
#include "testkit/course/scenario.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::course {

struct deliver {
  replica_id to;
  std::string bytes;
};
/// Sets the replica's address to the source of its latest datagram.
struct locate {
  replica_id who;
};
struct kill {
  replica_id victim;
  bool at_once = false; ///< SIGKILL instead of a graceful shutdown
};
struct freeze {
  replica_id victim;
};
struct thaw {
  replica_id victim;
};
using action = std::variant<deliver, locate, kill, freeze, thaw>;
/// The caller must execute the actions immediately and in order.
using action_list = std::vector<action>;

class world {
 public:
  /// The maximum time that an idle simulator sleeps.
  static constexpr duration longest_sleep = std::chrono::milliseconds(100);

  /// `start` is when the replicas were started. All random choices derive from `seed`.
  world(const troupe::scenario& scenario, std::uint64_t seed, instant start);
  world(const world&) = delete;
  world& operator=(const world&) = delete;

  /// Every replica of the scenario, in order.
  std::vector<replica_id> replicas() const;

  /// Sends one due request or fires one due event at `now`, appending to `actions`. Returns false if nothing
  /// was due; until then, call again with the current time.
  bool advance(instant now, action_list& actions);
  /// A replica connected. Datagram replicas send a hello instead.
  void connected(replica_id id);
  /// Handles a message from this replica's socket.
  void receive(replica_id from, std::string_view message, instant now, action_list& actions);
  /// A replica exited. This fails the run unless the scenario killed it. `reason` appears in the report.
  void ended(replica_id id, const std::string& how, instant now);
  /// A message was dropped because the replica's socket buffer is full.
  void blocked(replica_id id, instant now);
  /// Fails and ends the run, because the course simulator would hang at this point.
  /// @param kind  not_reading or not_exiting
  void stands_still(replica_id id, misdeed kind, const std::string& why, instant now);

  /// The deadline for calling advance() if no message arrives.
  instant next_due() const { return last_look_ + longest_sleep; }
  /// True when the time is up, max_packets is reached, or all replicas are dead.
  bool finished() const { return finished_; }
  /// The scheduled end of the run.
  instant ends() const;
  /// Finalizes the statistics. Call once, at the end of the run.
  void finish(instant now);

  const course::figures& figures() const { return record_.figures; }
  /// The operations of all clients, for the linearizability checker.
  history::operations history() const { return clients_.history(); }
  const course::complaints& complaints() const { return record_.complaints(); }
  std::vector<news> take_news() { return record_.take_news(); }
  /// The presumed leader. May be `no_replica`, a dead replica or an invalid id.
  replica_id leader() const { return leader_; }
  /// Also true for a replica that has not connected yet.
  bool lives(replica_id id) const;
  /// Whether a partition currently separates the two replicas.
  bool separated(replica_id a, replica_id b) const { return network_.inside(a) != network_.inside(b); }
  /// Whether the simulator consumes the message instead of forwarding it: true for a datagram hello.
  bool keeps(wire::message_kind kind) const;

 private:
  enum class peer_state { absent, alive, killed, dead };
  struct one_peer {
    replica_id id;
    peer_state state = peer_state::absent; ///< until it connects or sends hello
    std::uint64_t messages = 0;            ///< peer messages sent
    bool spoke = false;                    ///< sent a message other than hello
    bool paused = false;
    instant killed_at = never;
  };

  // Inbound messages.
  void refuse(const one_peer& sender, misdeed kind, const std::string& what, instant now);
  void check_names(const one_peer& sender, const wire::envelope& message, instant now);
  void believe(const wire::envelope& message, instant now);
  void dispatch(one_peer& sender, const wire::envelope& message, std::string_view bytes, instant now,
                action_list& actions);
  void pass_on(one_peer& sender, one_peer& receiver, const wire::envelope& message, std::string_view bytes,
               instant now, action_list& actions);
  void answer(one_peer& sender, wire::envelope message, instant now, action_list& actions);

  // Deliveries, requests and fault events.
  void hand_over(one_peer& receiver, std::string bytes, instant now, action_list& actions);
  void send_request(instant now, action_list& actions);
  void happen(const event& event, instant now, action_list& actions);
  std::vector<replica_id> carry_out(event_type type, instant now, action_list& actions);
  std::vector<replica_id> kill_leader(bool at_once, instant now, action_list& actions);
  bool stumbles(event_type type, instant now);
  std::vector<replica_id> kill_replica(std::optional<replica_id> victim, bool at_once, instant now,
                                       action_list& actions);
  std::vector<replica_id> pause_replica(std::optional<replica_id> victim, action_list& actions);
  std::vector<replica_id> resume_all(action_list& actions);
  void list_unanswered();
  std::vector<replica_id> cut(event_type type);
  void forget_leader();

  void die(one_peer& peer, misdeed how, const std::string& what, instant now);
  void check_storm(instant now);
  instant request_time(std::size_t number) const;
  situation look() const;
  std::vector<replica_id> living() const;
  one_peer* find(replica_id id);
  const one_peer* find(replica_id id) const;

  troupe::scenario scenario_;
  instant start_;
  record record_;
  course::clients clients_;
  course::network network_;
  random_source event_random_;
  std::vector<one_peer> peers_;
  replica_id leader_ = nobody;
  replica_id last_known_leader_ = nobody;
  std::size_t requests_sent_ = 0;
  std::size_t events_done_ = 0;
  instant last_look_;
  bool finished_ = false;
};

} // namespace troupe::course
