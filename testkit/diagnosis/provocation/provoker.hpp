#pragma once
// Steers five replicas into the situations in which Raft implementations go wrong.

#include "protocol/random_source.hpp"
#include "testkit/course/adversary.hpp"
#include "testkit/diagnosis/protocol.hpp"

#include <functional>
#include <span>
#include <utility>

namespace troupe::diagnosis {

/// What a script has done in one run.
struct script_log {
  std::vector<std::pair<instant, std::string>> steps; ///< each change of the network
  /// The first thing that the script has waited for in vain, such as "a new leader". If that is not empty,
  /// its situation has not arisen.
  std::string missed;
};

/// Plays a script. The methods for scripts only add steps, which run later, one after the other. A step that
/// waits in vain ends after some time, so a script always comes to its end.
class provoker final : public course::adversary {
 public:
  enum class fate { deliver, drop, hold };
  using policy = std::function<fate(const raft_message&)>;

  /// @param known  must be recognized, and outlive the provoker
  /// @param log  must outlive the provoker
  provoker(const protocol& known, course::message_format format, std::uint64_t seed, script_log& log);
  provoker(const provoker&) = delete;

  // ---- for scripts. The unit of all times is the replicas' usual election timeout.

  /// Sets the fate of all further messages, and of those that are held.
  /// @param note  for the log of the run; may contain `{old_leader}`, `{follower}`, and `{A}` to `{E}`
  void network(std::string note, policy decide);
  void wait(double timeouts);
  void wait_until(std::function<bool()> condition, double timeouts = 12);
  /// Like `wait_until`, for something without which the script proves nothing; see script_log::missed.
  void require(std::string what, std::function<bool()> condition, double timeouts = 12);
  /// From now on, sends a request to each replica that has had no message for a while. Without that, one that
  /// blocks in `recvfrom` neither campaigns nor sends heartbeats.
  void keep_awake();
  /// If so, a leader that logs gets keeps appending entries of which the script does not know.
  bool is_keeping_awake() const { return next_wake_up_ != never; }
  /// The longest election timeout, in the unit of scripts.
  double longest_timeout() const;
  /// Whether the replica has one of these letters. `cast` calls `old_leader` A, `follower` B, and the rest C
  /// to E.
  bool is_among(replica_id replica, std::string_view letters) const;
  random_source& rng() { return rng_; }
  /// Sends puts of the key to the current leader until one is acknowledged.
  void write(int key);
  /// These send one request to the replica that `to` names when the step runs, and do not wait.
  void put(const replica_id& to, int key);
  void get(const replica_id& to, int key);
  /// Sends a few more of the requests of `keep_awake`, if there are any. A log that is meant to be long then
  /// stays longer than that of a later leader.
  void pad_log(const replica_id& leading);
  /// Sets `old_leader` to the current leader and `follower` to another replica, and forgets all candidates.
  void cast();
  void then(std::function<void()> action);

  replica_id leader = no_replica; ///< of the highest term so far
  std::optional<std::int64_t> leader_term;
  replica_id old_leader = no_replica;
  replica_id follower = no_replica;
  replica_id candidate = no_replica;            ///< the last replica that has asked for real votes
  std::map<replica_id, std::int64_t> campaigns; ///< the last term in which each has
  std::map<replica_id, std::int64_t> terms;     ///< the highest that each has sent, or has been sent
  std::set<replica_id> timed_out; ///< who has asked for votes or pre-votes since the last `network`

  // ---- for the simulation

  /// An upper bound for the time that the script takes.
  duration max_length() const;
  void on_peer_message(course::deliver sent) override;
  void on_client_reply(const json::envelope& reply, instant now) override;
  void on_time(instant now) override;
  instant next_due() const override { return is_done() ? never : std::min(deadline_, next_wake_up_); }
  moves take_moves() override { return std::exchange(moves_, {}); }
  bool is_done() const override { return begun_ > steps_.size(); }
  std::vector<course::deliver> held() const override;

 private:
  struct step {
    std::function<void()> begin;
    std::function<bool()> is_done = {};
    duration timeout{0};
    std::string requirement = {};
  };
  struct held_message {
    raft_message meaning;
    course::deliver content;
  };

  void advance(instant now);
  void apply_policy();
  void request(replica_id to, history::operation_kind kind, int key);
  void send(replica_id to, std::size_t client, history::operation_kind kind, int key);
  void wake_up_replicas();

  const protocol& known_;
  script_log& log_;
  course::message_format format_;
  random_source rng_;
  std::vector<step> steps_;
  std::size_t begun_ = 0; ///< the number of steps; the end counts as one
  instant deadline_;
  policy policy_;
  std::vector<held_message> held_;
  moves moves_;
  std::size_t client_ = 0; ///< of the latest request
  /// The clients of all attempts of a `write`. Some leaders answer a put only when the next one commits.
  std::set<replica_id> awaited_;
  bool is_answered_ = false;
  bool has_started_ = false;
  instant now_;
  std::vector<replica_id> letters_;
  instant next_wake_up_ = never;
  std::map<replica_id, instant> last_inputs_;
  bool has_idle_key_ = false; ///< whether a put of the key that `keep_awake` reads has succeeded
};

struct provocation {
  std::string_view name;
  std::string_view situation; ///< as a clause
  void (*write_script)(provoker&);
};

std::span<const provocation> all_provocations();
/// Makes the fields with log positions differ from each other; see `infer_positions`.
extern const provocation calibration;
/// Knows no bug: random groups are in touch, and random messages are delayed. Each seed gives another script.
extern const provocation shuffle;

/// A scenario without requests or faults of its own. It keeps the name and the transport of `base`.
course::scenario scenario_for(const provoker& script, course::scenario base);

/// A scenario from which a protocol can be recognized: steady requests, and several changes of leader.
course::scenario survey_scenario(course::scenario base, std::uint64_t seed);

} // namespace troupe::diagnosis
