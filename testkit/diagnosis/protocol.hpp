#pragma once
// Which of a replica's messages play which part in Raft.

#include "testkit/diagnosis/transcript.hpp"

#include <map>
#include <set>

namespace troupe::diagnosis {

/// A message has the first of these roles for which it matches a pattern.
enum class role {
  vote_request,
  pre_vote_request,
  vote,
  vote_refusal,
  append, ///< also a heartbeat
  append_ack,
  append_refusal,
  other
};

/// The name in a protocol file, such as `vote_request`.
std::string_view to_string(role part);

/// The values of some fields, by name, as `flag_value` gives them.
using flag_values = std::map<std::string, std::string>;

/// A field's text, or one of `(absent)`, `(sender)`, `(receiver)` and `(other replica)`.
std::string flag_value(const message& item, std::string_view name);

/// The positions in the log that Figure 2's messages have, and the index with which many acknowledge.
enum class position { prev_index, prev_term, commit_index, match_index, last_index, last_term };

/// The name in a protocol file, such as `prev_index`.
std::string_view to_string(position which);

/// A field with a position. Adding `offset` to an index makes the first entry number 1.
struct position_field {
  std::string name; ///< empty if the message is known to have no such field
  std::int64_t offset = 0;
};

/// `prevLogIndex+1`, as in a protocol file.
std::string to_string(const position_field& item);

struct pattern {
  bool matches(const message& item) const;

  std::string type;
  flag_values where{};
  std::string term{};    ///< the field with the sender's term; empty if there is none
  std::string entries{}; ///< the field with an append's entries; empty if it is not known
  std::map<position, position_field> positions{};
};

/// A message between replicas, with its meaning.
struct raft_message : message {
  bool is_campaign() const { return part == role::vote_request || part == role::pre_vote_request; }
  /// The value of a position; nullopt if the message lacks it, or if no log can be that long.
  std::optional<std::int64_t> read(position which) const;
  std::optional<std::int64_t> read(const position_field& source) const;
  /// The put in each entry of an append, or `no_put`. Null if the entries cannot be told apart.
  const std::vector<put_index>* entries() const;

  role part = role::other;
  std::optional<std::int64_t> term{};
  bool is_heartbeat = false; ///< an append that surely has no entries
  const pattern* matched = nullptr;
  bool is_relayed_answer = false; ///< see raft_run::origin_of
};

/// How the replicas' timers behave.
struct timers {
  /// How long it usually takes from a leader's last append until the first follower campaigns.
  duration election_timeout = std::chrono::seconds(3);
  duration longest_timeout = std::chrono::seconds(6); ///< the same, for the last follower
  /// Whether they look at their timers only after a message, like the course's starter code.
  bool need_messages = false;
};

struct protocol {
  bool has(role part) const;
  bool has(position which) const;
  bool has_term(role part) const;
  /// Whether requests for votes, votes and appends are known, and the terms of the requests and appends.
  bool is_recognized() const { return why_unrecognized().empty(); }
  /// Names the first of those that is unknown, as a clause. It does not claim that the replica lacks it.
  std::string_view why_unrecognized() const;
  /// The result refers to this protocol. Precondition: the message has its body.
  raft_message interpret(const message& item) const;

  /// A role with an empty list is known to have no message.
  std::map<role, std::vector<pattern>> patterns;
  /// The longest time that a replica is known to take for a vote or an acknowledgement.
  duration reply_delay{0};
  diagnosis::timers timers;
  /// The roles that the replica seems to have, but whose messages could not be told from others. Each has the
  /// reason, as a clause.
  std::map<role, std::string_view> doubts;
};

/// Completes `given` with the roles that the runs show. Names are only hints: a role is left out unless the
/// replicas' behaviour confirms it.
protocol recognize(const std::vector<const transcript*>& runs, protocol given = {});

/// Adds the positions that `known` lacks, as far as their values prove them. One of the runs must be the
/// `calibration`, because only that tells the end of a log from its commit index.
protocol infer_positions(const std::vector<const transcript*>& runs, protocol known);

/// Measures the timers. What the runs do not show stays as it is in `known`.
timers measure_timers(const std::vector<const transcript*>& runs, const protocol& known);

/// Reads a protocol file; see docs/reference/rules.md. `origin` prefixes error messages. Throws
/// std::runtime_error.
protocol parse_protocol(std::string_view text, const std::string& origin);
/// The text of a protocol file, with one line for each role.
std::string format_protocol(const protocol& known);

} // namespace troupe::diagnosis
