#pragma once
// Executes drill statements on a course_cluster.

#include "actors/json/codec.hpp"
#include "actors/trace/decisions.hpp"
#include "testkit/cluster/drills/initial_state.hpp"
#include "testkit/cluster/drills/run_drill.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <map>
#include <set>
#include <tuple>

namespace troupe::testkit::drills {

/// Replaces replica ids in `text` with a drill's replica numbers: `0000` becomes `1`.
std::string renumber_ids(const std::string& text, std::size_t replicas);
/// A replica's number, or `client`.
std::string format_id(replica_id id);

/// Such as `put x=1`.
std::string describe_command(const command& cmd);
/// The same for an entry, which may also be `no-op`.
std::string describe_entry(const raft::entry& entry);

class runner {
 public:
  runner(const parsed_drill& parsed, run_options options);
  /// Ends the trace.
  ~runner();
  runner(const runner&) = delete;
  runner& operator=(const runner&) = delete;

  std::optional<failure> run_drill();
  bool has_successful_request() const;
  void report_first_moment() { report_moment({}); }
  /// Runs one statement. A violated invariant does not fail it.
  std::optional<failure> run_statement(const statement& stmt);

  // session.hpp describes these
  std::string describe_state();
  std::vector<std::string> violations();
  std::string final_expectations();
  void write_state(json::json_writer& out);

 private:
  struct mismatch {
    std::string expected;
    std::string actual;
  };
  /// Thrown after the last round of `first N rounds of`.
  struct rounds_exhausted {};
  struct sent_message {
    replica_id from;
    replica_id to;
    peer_message message;
  };
  using held_message = network_links::held_message;

  // runner.cpp
  void execute(const fire_timeout& step);
  void execute(const campaign& step);
  void execute(const elect& step);
  void execute(const change_process& step);
  void execute(const cut& step);
  void execute(const heal& step);
  void execute(const transfer& step);
  void execute(const change_members& step);
  void execute(const slow_storage& step);
  void execute(const fail_storage& step);
  void execute(const wait& step);
  void execute(const run& step);
  void execute(const advance& step);
  void execute(const send_request& step);
  void execute(const retry_request& step);
  void execute(const propose& step);
  void execute(const await_request& step);
  void execute(const next_events& step);

  // deliveries.cpp
  void execute(const deliver& step);
  void execute(const drop& step);
  void execute(const duplicate& step);
  void execute(const keep& step);
  void execute(const replay& step);
  void execute(const reset_counters& step);

  // expectations.cpp
  void execute(const expect_leader& step);
  void execute(const expect_any_leader& step);
  void execute(const expect_property& step);
  void execute(const expect_value& step);
  void execute(const expect_reply& step);
  void execute(const expect_reply_count& step);
  void execute(const expect_rejection& step);
  void execute(const expect_decision& step);
  void execute(const expect_messages& step);
  void execute(const expect_violation& step);
  std::optional<failure> verify_final_state();

  [[noreturn]] void fail(std::string expected, std::string actual) const;
  failure make_failure(const statement& stmt, mismatch error);
  void require_running(replica_id id) const;
  std::string value_of(property prop, replica_id id) const;
  std::optional<failure> find_violation(const statement& after);
  std::optional<failure> find_unexpected(const std::vector<std::string>& violations, const statement& stmt);

  // narration.cpp
  void narrate(narration event);
  void narrate_step(replica_id id, const raft::effects& effects);
  void narrate_message(const sent_message& sent, delivery_status status);
  void narrate_processes();
  void narrate_reply(replica_id from, const tracked_request& request, const std::string& reply,
                     bool is_repeat);
  void end_round(bool is_shown);
  void report_moment(const moment& reached);

  void log_event(const std::string& text) const;
  void on_step(replica_id id, const raft::effects& effects);
  action resolve_leader(const statement& stmt) const;
  void run_until(instant deadline, const std::function<bool()>& is_done = nullptr);
  void run_until_idle() { run_until(cluster_.now()); }
  void run_with_deliveries(const std::function<void()>& work);
  void schedule_arrival(std::uint64_t number);
  void change_links(const cut& links, void (network_links::*change)(replica_id, replica_id));
  std::set<std::string> written_keys(std::size_t max) const;
  void write_replica(json::json_writer& out, replica_id id);
  void write_message(json::json_writer& out, const held_message& message);
  std::set<std::string> revivable_mids();
  std::multiset<std::string> mids_in_logs();
  void note_lost_requests();
  bool is_at_router(const std::string& mid, replica_id id) const;
  void write_requests(json::json_writer& out);
  void fire_election_timeout(replica_id id);
  void expire_stickiness(replica_id id);
  void jump_clock(replica_id id, duration amount, std::string reason);
  void on_message(replica_id from, replica_id to, std::string_view bytes, delivery_status status);
  void on_reply(replica_id from, const json::envelope& reply);
  std::optional<peer_message> try_decode(replica_id to, std::string_view bytes);
  peer_message decode(replica_id to, std::string_view bytes);
  bool is_reachable(const held_message& message);
  /// Returns the numbers of the matching in-flight messages, in send order.
  std::vector<std::uint64_t> find(const message_filter& filter, bool reachable_only);
  /// Like `find`, but fails if the filter names a type and nothing matches.
  std::vector<std::uint64_t> find_required(const message_filter& filter, bool reachable_only);
  held_message take(std::uint64_t number);
  const held_message& peek(std::uint64_t number);
  std::string describe_in_flight();
  void deliver_message(const held_message& message);
  void deliver_until_quiescent(const message_filter& filter, bool backwards);

  const parsed_drill& drill_;
  run_options options_;
  std::map<replica_id, std::string_view> narrated_processes_;
  std::set<replica_id> wiped_; ///< and not started since
  std::set<std::string_view> narrated_differences_;
  /// Why a message was sent: first by its sender, receiver and fields, and then by its number.
  std::map<std::tuple<replica_id, replica_id, std::string>, std::string> unsent_reasons_;
  std::map<std::uint64_t, std::string> message_reasons_;
  /// The statement that is running.
  struct {
    const statement* stmt = nullptr;
    std::uint64_t rounds = 0;       ///< that have ended
    std::uint64_t steps_before = 0; ///< of all cores, when the current round began
    bool delivers = false;          ///< each new message is scheduled to arrive
  } current_;
  bool has_unshown_event_ = false; ///< since the last moment
  /// The requests that a router has got and not answered, by MID and replica, with that one's incarnation.
  std::map<std::pair<std::string, replica_id>, std::uint64_t> unanswered_;
  std::set<std::string> logged_mids_; ///< that the narrator has seen in a log
  std::set<std::string> lost_mids_;   ///< that nothing can bring back, unless their clients send them again
  std::map<std::string, replica_id> repliers_; ///< by MID; a repeated ok does not count
  client_names clients_;
  std::vector<json::codec> codecs_;               ///< one for each replica
  std::map<std::uint64_t, peer_message> decoded_; ///< cache of decoded in-flight messages, by number
  std::vector<sent_message> sent_;                ///< since the last `reset counters`
  std::map<std::string, std::vector<held_message>> kept_;
  std::map<std::string, request_number> last_request_;      ///< by client
  std::map<std::string, std::vector<std::string>> replies_; ///< by MID
  std::map<replica_id, std::string> rejections_;            ///< from the last statement other than `expect`
  std::set<std::tuple<replica_id, raft::act, raft::because>> decisions_; ///< likewise
  std::vector<std::string> expected_violations_;
  course_cluster cluster_; ///< destroyed first, because its hooks use the members above
  simulation& sim_ = cluster_.internals();
};

} // namespace troupe::testkit::drills
