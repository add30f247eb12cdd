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

struct pattern {
  bool matches(const message& item) const;

  std::string type;
  flag_values where{};
  std::string term{};    ///< the field with the sender's term; empty if there is none
  std::string entries{}; ///< the field with an append's entries; empty if it is not known
};

/// A message between replicas, with its meaning.
struct raft_message : message {
  bool is_campaign() const { return part == role::vote_request || part == role::pre_vote_request; }

  role part = role::other;
  std::optional<std::int64_t> term{};
  bool is_heartbeat = false; ///< an append that surely has no entries
  const pattern* matched = nullptr;
};

struct protocol {
  bool has(role part) const;
  bool has_term(role part) const;
  /// Whether requests for votes, votes and appends are known, and the terms of the requests and appends.
  bool is_recognized() const;
  /// The result refers to this protocol. Precondition: the message has its body.
  raft_message interpret(const message& item) const;

  /// A role with an empty list is known to have no message.
  std::map<role, std::vector<pattern>> patterns;
  /// The longest time that a replica is known to take for a vote or an acknowledgement.
  duration reply_delay{0};
};

/// Completes `given` with the roles that the runs show. Names are only hints: a role is left out unless the
/// replicas' behaviour confirms it.
protocol recognize(const std::vector<const transcript*>& runs, protocol given = {});

/// Reads a protocol file; see docs/reference/rules.md. `origin` prefixes error messages. Throws
/// std::runtime_error.
protocol parse_protocol(std::string_view text, const std::string& origin);
/// The text of a protocol file, with one line for each role.
std::string format_protocol(const protocol& known);

} // namespace troupe::diagnosis
