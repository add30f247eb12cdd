#pragma once
// Steers five replicas into the situations in which Raft implementations go wrong.

#include "protocol/random_source.hpp"
#include "testkit/course/adversary.hpp"
#include "testkit/diagnosis/protocol.hpp"

#include <functional>
#include <span>
#include <utility>

namespace troupe::diagnosis {

/// Plays a script. The methods for scripts only add steps, which run later, one after the other. A step that
/// waits in vain ends after some time, so a script always comes to its end.
class provoker final : public course::adversary {
 public:
  enum class fate { deliver, drop, hold };
  using policy = std::function<fate(const raft_message&)>;

  /// @param known  must be recognized, and outlive the provoker
  /// @param election_timeout  the replicas' usual one, which is the unit of all times in a script
  provoker(const protocol& known, duration election_timeout, course::message_format format,
           std::uint64_t seed);
  provoker(const provoker&) = delete;

  // ---- for scripts

  /// Sets the fate of all further messages, and of those that are held.
  /// @param note  for the log of the run; may contain `{old_leader}` and `{follower}`
  void network(std::string note, policy decide);
  void wait(double timeouts);
  void wait_until(std::function<bool()> condition, double timeouts = 12);
  /// Sends puts of the key to the current leader until one is acknowledged.
  void write(int key);
  /// These send one request to the replica that `to` names when the step runs, and do not wait.
  void put(const replica_id& to, int key);
  void get(const replica_id& to, int key);
  /// Sets `old_leader` to the current leader and `follower` to another replica, and forgets all candidates.
  void cast();
  void then(std::function<void()> action);

  replica_id leader = no_replica; ///< of the highest term so far
  std::optional<std::int64_t> leader_term;
  replica_id old_leader = no_replica;
  replica_id follower = no_replica;
  replica_id candidate = no_replica;            ///< the last replica that has asked for real votes
  std::map<replica_id, std::int64_t> campaigns; ///< the last term in which each has

  // ---- for the simulation

  /// An upper bound for the time that the script takes.
  duration max_length() const;
  void on_peer_message(course::deliver sent) override;
  void on_client_reply(const json::envelope& reply, instant now) override;
  void on_time(instant now) override;
  instant next_due() const override { return is_done() ? never : deadline_; }
  moves take_moves() override { return std::exchange(moves_, {}); }
  bool is_done() const override { return begun_ > steps_.size(); }
  std::vector<course::deliver> held() const override;

 private:
  struct step {
    std::function<void()> begin;
    std::function<bool()> is_done = {};
    duration timeout{0};
  };
  struct held_message {
    raft_message meaning;
    course::deliver content;
  };

  void advance(instant now);
  void apply_policy();
  void request(replica_id to, history::operation_kind kind, int key);

  const protocol& known_;
  duration election_timeout_;
  course::message_format format_;
  random_source rng_;
  std::vector<step> steps_;
  std::size_t begun_ = 0; ///< the number of steps; the end counts as one
  instant deadline_;
  policy policy_;
  std::vector<held_message> held_;
  moves moves_;
  std::size_t client_ = 0; ///< of the latest request
  bool is_answered_ = false;
  bool has_started_ = false;
};

struct provocation {
  std::string_view name;
  std::string_view situation; ///< as a clause
  void (*write_script)(provoker&);
};

std::span<const provocation> all_provocations();

/// A scenario without requests or faults of its own. It keeps the name and the transport of `base`.
course::scenario scenario_for(const provoker& script, course::scenario base);

/// A scenario from which a protocol can be recognized: steady requests, and several changes of leader.
course::scenario survey_scenario(course::scenario base, std::uint64_t seed);

} // namespace troupe::diagnosis
