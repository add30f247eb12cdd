#pragma once

#include "testkit/check/replay/replay.hpp"
#include "testkit/cluster/clients/request_log.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

namespace troupe::testkit {

/// Checks the replies that clients have got, and the replicas' states, against a replay of the log.
class reply_checker {
 public:
  /// Returns the violations, and sets its argument to the request that a state machine is executing, so that
  /// an exception has a cause.
  using search = std::function<std::vector<std::string>(request_id& current)>;
  /// May name one cause of all replies that a replay does not confirm.
  using explanation = std::optional<replay::violation> (*)(const replay::recorded_run&);

  /// @param description  what a crash report says about the run, instead of `describe_run`
  /// @param state_of  returns the state machine of a running replica
  reply_checker(simulation& sim, const request_log& requests, const cluster_options& options,
                const std::string& description, std::function<state_machine&(replica_id)> state_of);

  /// Whether the state machine takes the command for a read.
  bool is_read(const command& cmd) const { return initial_state_->is_read(cmd); }
  bool throws_on_purpose() const;
  bool has_custom_state() const;
  /// False if a part of the log is known only as a snapshot.
  bool is_replayable() const { return !std::ranges::contains(sim_.committed(), nullptr); }
  history::operations history() const;
  std::vector<replay::observation> observations() const;
  /// The option `invariant`, or an empty function if that is for another class than the run's.
  state_invariant invariant_for(const replay::recorded_run& run) const;
  /// Applies the option `check`, unless that is for another class than the run's.
  std::optional<replay::violation> check_steps(const replay::recorded_run& run, request_id& current) const;

  /// Calls the function once the actors are idle, and traces what it finds. Its exception is a violation.
  std::vector<std::string> verify(const search& find_violations) const;
  /// Returns the violations so far, and those that a replay of the log shows.
  std::vector<std::string> check_replay(const replay::recorded_run& run, request_id& current,
                                        explanation explain = nullptr) const;
  /// Returns the violations so far, with their cause in front.
  std::vector<std::string> violations_after(std::string cause, const request_id& request) const;

 private:
  bool has_given_class(const replay::recorded_run& run) const;
  std::vector<std::string> find_violations_or_exception(const search& find_violations) const;
  std::string trace_with_cause(std::string violation, const request_id& request) const;
  std::optional<std::string> compare_with_replay(state_machine& replayed) const;

  simulation& sim_;
  const request_log& requests_;
  std::unique_ptr<state_machine> initial_state_; ///< stays in the initial state
  state_invariant invariant_;
  step_check check_;
  std::function<state_machine&(replica_id)> state_of_;
};

} // namespace troupe::testkit
