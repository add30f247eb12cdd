#pragma once
// The statistics, errors and log messages collected during a run.

#include "protocol/types.hpp"
#include "testkit/course/scenario.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace troupe::course {

/// Replica misbehavior that the simulator detects.
enum class replica_error {
  exited,                ///< exited or closed its socket
  no_hello,              ///< had not sent hello when a message was due for delivery
  no_connection,         ///< had not connected when a message was due for delivery
  not_reading,           ///< stopped reading from its socket
  not_exiting,           ///< did not exit when asked to
  not_waiting,           ///< on virtual time: computes or prints without end
  invalid_message,       ///< sent an invalid message
  wrong_source,          ///< `src` is not the sender's id
  unknown_destination,   ///< `dst` is neither a replica nor a client
  unknown_leader,        ///< `leader` is not a replica
  unknown_mid,           ///< replied to a request that the client never sent
  duplicate_reply,       ///< replied again after an ok
  reply_after_rejection, ///< replied again after a redirect or fail
  wrong_value,           ///< a get did not return the last acknowledged value
  message_storm,         ///< the run reached max_packets; attributed to the top sender
  redirect_loop,         ///< a request was retried too many times
  silent,                ///< connected but sent no messages
};

/// The name used in reports, such as "wrong value".
std::string_view to_string(replica_error kind);

enum class failure_kind {
  wrong_value,
  not_linearizable,
  no_progress, ///< after the faults
  stall,       ///< no progress under load, before any fault
  died,
  hang,
  protocol_error,
  failed_check,
  broken_rule ///< see scenario::fails_on
};

/// The name used in reports and traces, such as "no progress".
std::string_view to_string(failure_kind kind);

/// What has made a run fail, in a form that explanations and shrinking can start from.
struct failure {
  failure_kind kind = failure_kind::failed_check;
  replica_id replica = no_replica; ///< if it concerns one
  std::string detail;
  instant at;
  std::string mid{}; ///< of the request with the wrong reply, if there is one
  std::string key{};
};

/// The kind, the replica and the detail in one line.
std::string to_string(const failure& what);

/// The number of occurrences of an error, and the details of the first.
struct error_summary {
  std::uint64_t count = 0;
  std::string first;
};
using error_map = std::map<std::pair<replica_id, replica_error>, error_summary>;

/// The result of a scenario event.
struct event_outcome {
  event_type type = event_type::kill_leader;
  duration time{0};                ///< since the start of the run
  std::vector<replica_id> targets; ///< the victim or the partition's majority; empty if skipped
  replica_id leader = no_replica;  ///< the last known leader at that time
};

/// A request without an ok reply at the end of the run.
struct unanswered_request {
  replica_id client;
  std::string mid; ///< MID of the last attempt
  bool is_put = false;
  std::string key;
  replica_id replica;
  duration sent{0}; ///< since the start of the run
  /// Time from the send until the replica was killed, if it was killed within half a second, or paused
  /// from then until the kill. A few microseconds mean that no implementation could have replied.
  std::optional<duration> killed_after;
};

/// A progress message for the simulator's log.
struct log_message {
  instant at;
  std::string text;
};

/// Times from sending a request to receiving its reply.
struct latencies {
  std::vector<duration> gets;
  std::vector<duration> puts;
  /// Gets and puts together.
  std::vector<duration> all() const;
};

/// The upper median in seconds, or nullopt if there are no values.
std::optional<double> median_seconds(std::vector<duration> values);
/// The 99th percentile (nearest rank) in seconds, or nullopt if there are no values.
std::optional<double> p99_seconds(std::vector<duration> values);

/// The statistics of one run.
struct run_stats {
  // Messages between replicas, including lost ones. A broadcast counts once per receiver.
  std::uint64_t total_msgs = 0;
  std::uint64_t lost_by_drops = 0;
  std::uint64_t lost_by_partition = 0;
  std::uint64_t undeliverable = 0; ///< the receiver was down
  std::map<std::string, std::uint64_t> msgs_by_type;

  // Requests. A retry does not count as a new request.
  std::uint64_t gets = 0;
  std::uint64_t puts = 0;
  std::uint64_t gets_not_generated = 0;
  std::uint64_t gets_unsent = 0; ///< planned, but the run ended early
  std::uint64_t puts_unsent = 0;
  std::uint64_t gets_ok = 0;
  std::uint64_t puts_ok = 0;
  std::uint64_t gets_unanswered = 0; ///< set at the end of the run
  std::uint64_t puts_unanswered = 0;
  std::vector<unanswered_request> unanswered;
  std::uint64_t retries = 0;
  /// The longest interval without an `ok` reply while clients were sending requests.
  duration longest_outage{0};

  // Replies.
  std::uint64_t redirects = 0;
  std::uint64_t fails = 0;
  std::uint64_t duplicates = 0;
  std::uint64_t incorrect = 0;
  std::vector<std::string> incorrect_reasons; ///< the first hundred
  course::latencies latencies;

  std::uint64_t leader_changes = 0; ///< as observed by the simulator
  std::vector<std::string> deaths;  ///< unexpected replica failures, with their causes
  std::vector<std::string> hangs;   ///< conditions that would hang the course simulator
  std::vector<event_outcome> events;
  bool stopped_at_max_packets = false;
  bool is_partial = false; ///< see simulation::cut_short
  duration elapsed{0};
  /// Violations of linearizability, of progress and, if the replicas' state can be inspected, of Raft's
  /// invariants.
  std::vector<std::string> violations;
  std::optional<failure> first_failure; ///< the earliest one; not set by the checks in `grade`
  std::vector<std::string> warnings;    ///< reasons to distrust a pass
  std::vector<std::string> untested;    ///< those warnings that make a pass inconclusive
  bool has_had_leader = false;          ///< whether any replica was ever named as the leader
  std::uint64_t valid_messages = 0;     ///< of any kind; none at all hints at a wrong transport

  /// Request counts as originally drawn, before gets without a key were turned into puts.
  std::uint64_t planned_gets() const { return gets + gets_not_generated + gets_unsent; }
  std::uint64_t planned_puts() const { return puts - gets_not_generated + puts_unsent; }
  /// The value graded by the `failures` benchmark.
  std::uint64_t failures() const { return fails + gets_unanswered + puts_unanswered; }
  /// The value graded by the `median_latency` benchmark; nullopt if there were no replies.
  std::optional<double> median_latency() const { return median_seconds(latencies.all()); }
};

/// Collects results from the simulator and its clients.
class run_log {
 public:
  course::run_stats stats;

  void report_error(replica_id replica, replica_error kind, const std::string& detail, instant now);
  void add_message(instant at, std::string text) { messages_.push_back({at, std::move(text)}); }
  /// Counts an incorrect message, which fails the run.
  void count_incorrect(const std::string& reason);
  /// Reports a message that breaks the protocol, and counts it as incorrect.
  void reject(replica_id replica, replica_error kind, const std::string& detail, instant now);
  /// Warns that the run has not tested something that it should have.
  void report_untested(const std::string& text);
  void report_violation(const failure& what);
  /// Keeps the failure unless there is an earlier one.
  void note_failure(const failure& what);

  const course::error_map& errors() const { return errors_; }
  /// Returns and clears the pending log messages.
  std::vector<log_message> take_log_messages() { return std::exchange(messages_, {}); }

 private:
  course::error_map errors_;
  std::vector<log_message> messages_;
};

} // namespace troupe::course
