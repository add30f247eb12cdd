#pragma once
// A parsed drill: the initial cluster state and a list of statements. docs/drills.md
// describes the language.

#include "actors/disk/input_file.hpp"
#include "actors/router.hpp"
#include "protocol/command.hpp"
#include "protocol/quote.hpp"
#include "protocol/raft/core.hpp"
#include "testkit/cluster/api/members.hpp"
#include "testkit/cluster/drills/message_filter.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::testkit::drills {

/// Drills number replicas from 1, like the figures in the Raft paper: S1 is 0000.
constexpr std::uint64_t number_of(replica_id id) { return id.value + std::uint64_t{1}; }
/// Formats ids as the space-separated replica numbers of a drill.
std::string format_ids(const std::vector<replica_id>& ids);

// ---- time and faults

/// Fires these replicas' election timeouts. Leader stickiness still applies on the others.
struct fire_timeout {
  std::vector<replica_id> replicas;
};
/// Expires leader stickiness on all other replicas, then fires this replica's election timeout.
struct campaign {
  replica_id replica;
};
/// Campaigns and exchanges vote messages with `voters` until the replica is leader.
struct elect {
  replica_id replica;
  std::vector<replica_id> voters;
};

enum class process_change { crash, restart, pause, resume, wipe };
struct change_process {
  process_change what = process_change::crash;
  std::vector<replica_id> replicas;
};
struct cut {
  std::vector<replica_id> from;
  std::vector<replica_id> to;
  bool both_ways = true;
};
struct heal {
  std::optional<cut> links{}; ///< default: all
};
struct transfer {
  replica_id from;
  replica_id to;
};
/// Proposes a membership change on replica `at`.
struct change_members {
  std::vector<replica_id> replicas;
  member_role role = member_role::voter;
  replica_id at;
};
/// Sets the storage latency.
struct slow_storage {
  std::vector<replica_id> replicas;
  duration time;
};
/// Fails the next write.
struct fail_storage {
  std::vector<replica_id> replicas;
};
/// Advances time and fires timers, but delivers no peer messages.
struct wait {
  duration time;
};
/// Advances time and delivers messages automatically.
struct run {
  duration time;
};
/// Runs the next events. Each is the delivery of the oldest message or, if none can be delivered, the next
/// timer.
struct next_events {
  std::uint64_t count = 1;
};
/// Steps only these replicas' clocks forward.
struct advance {
  std::vector<replica_id> replicas;
  duration time;
};

// ---- messages

/// Delivers matching messages until none is left, including those sent in response.
struct deliver {
  message_filter messages;
  bool in_flight_only = false; ///< only messages that are already in flight
  bool backwards = false;      ///< newest first
};
struct drop {
  message_filter messages;
};
/// Delivers copies; the originals stay in flight.
struct duplicate {
  message_filter messages;
};
/// Saves copies under a name, for any number of `replay` statements.
struct keep {
  message_filter messages;
  std::string name;
};
struct replay {
  std::string name;
};
/// Resets the counts used by `expect ... sent`.
struct reset_counters {};

// ---- clients

struct send_request {
  std::string client;
  troupe::command command;
  replica_id at;
};
/// `put` and `get`: the client finds the leader, and the cluster runs until the reply or a timeout.
struct await_request {
  static constexpr auto client = "you";
  troupe::command command;
  std::optional<replica_id> at; ///< gets the first attempt
};
/// Resends the client's last request with the same MID.
struct retry_request {
  std::string client;
  replica_id at;
};
/// Submits filler writes from an anonymous client.
struct propose {
  std::uint64_t count = 1;
  replica_id at;
};

// ---- expectations

/// `no_replica` expects that there is no leader.
struct expect_leader {
  replica_id leader;
};
struct expect_any_leader {};

/// A replica property, compared as text: `expect term 1 2: 4`.
enum class property { role, term, vote, follows, log, commit, voters, learners };
constexpr std::string_view to_string(property prop) {
  constexpr std::string_view names[] = {"role", "term",   "vote",   "follows",
                                        "log",  "commit", "voters", "learners"};
  return names[static_cast<std::size_t>(prop)];
}
struct expect_property {
  drills::property property = property::role;
  std::vector<replica_id> replicas;
  std::string value;                 ///< in the format of `value_of`
  std::optional<replica_id> same_as; ///< if set, compare with this replica instead
};
/// The value of a key in the state machine.
struct expect_value {
  std::string key;
  std::vector<replica_id> replicas;
  std::string value;
};
/// The latest reply to the client's last request, such as `ok`, `redirect to 3` or `none`.
struct expect_reply {
  std::string client;
  std::string reply;
};
/// The number of replies to the client's last request.
struct expect_reply_count {
  std::string client;
  std::uint64_t count = 0;
};
/// The replica rejected an input during the last statement other than `expect`, with a reason that contains
/// `text`. An empty `text` expects no rejection.
struct expect_rejection {
  replica_id replica;
  std::string text;
};
/// Each of the replicas has made this decision during the last statement other than `expect`.
struct expect_decision {
  std::vector<replica_id> replicas;
  raft::act what;
  raft::because why;
};
struct expect_messages {
  std::uint64_t count = 0;
  message_filter messages;
  bool sent = false; ///< count messages sent since `reset counters` instead of those in flight
};
/// An invariant violation whose message contains `text`.
struct expect_violation {
  std::string text;
};

using action =
    std::variant<fire_timeout, campaign, elect, change_process, cut, heal, transfer, change_members,
                 slow_storage, fail_storage, wait, run, advance, deliver, drop, duplicate, keep, replay,
                 reset_counters, send_request, retry_request, propose, await_request, next_events,
                 expect_leader, expect_any_leader, expect_property, expect_value, expect_reply,
                 expect_reply_count, expect_rejection, expect_decision, expect_messages, expect_violation>;

struct statement {
  std::size_t line = 0; ///< from 1
  std::string text;     ///< source text
  drills::action action;
  bool names_leader = false;    ///< `action` is then valid only as `with_leader` returns it
  std::uint64_t max_rounds = 0; ///< the N of `first N rounds of`; 0 if the statement runs to its end
};

/// Returns the text of a statement that does the first rounds of this one.
std::string first_rounds_of(const statement& stmt, std::uint64_t rounds);

/// Returns the action of a statement in which `leader` stands for this replica. Throws parse_error.
action with_leader(const statement& stmt, std::size_t replicas, replica_id leader);

struct initial_log {
  std::vector<std::uint64_t> terms;  ///< one for each entry
  std::optional<std::uint64_t> term; ///< current term; defaults to the last entry's
  replica_id voted_for = no_replica; ///< in the current term
  std::uint64_t commit = 0;          ///< commit index
  std::uint64_t snapshot = 0;        ///< last index covered by the snapshot
  std::size_t line = 0;              ///< last source line that refers to this log

  std::uint64_t committed() const { return std::max(commit, snapshot); }
};

/// A client write in the initial logs. All other initial entries are no-ops.
struct initial_entry {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  std::string client;
  command write;
  std::size_t line = 0;
};

/// Disables leases, commit notices and early retransmission, to minimize traffic that the drill did not
/// cause.
raft::options default_raft_options();

struct setup {
  std::size_t replicas = 0;
  std::uint64_t seed = 1;
  raft::options raft = default_raft_options();
  actors::router_options router{.reply_overflow_bytes = 0}; ///< as in troupe-replica
  std::optional<std::vector<replica_id>> voters;            ///< default: all replicas except the learners
  std::vector<replica_id> learners;
  std::vector<initial_log> logs; ///< one for each replica
  std::vector<initial_entry> entries;
  /// Disables batching of entries.
  bool one_entry_per_append = false;
};

/// The initial configuration.
raft::configuration members_of(const setup& config);

struct parsed_drill {
  std::string file_name; ///< for error messages
  std::string title;     ///< the first comment
  drills::setup setup;
  std::vector<statement> statements;
};

inline constexpr disk::file_kind drill_file{"a drill"};

/// An invalid drill. `what()` is one line: `FILE:LINE: message`.
struct parse_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Throws parse_error for invalid input.
parsed_drill parse(std::string_view text, const std::string& file_name);
/// Reads and parses a file. Throws parse_error, also for I/O errors.
parsed_drill load(const std::string& path);

} // namespace troupe::testkit::drills
