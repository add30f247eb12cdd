#pragma once
// What the simulator's records show about a run of foreign replicas, whatever their protocol is.

#include "testkit/check/trace/client_attempts.hpp"
#include "testkit/trace/reader.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace troupe::trace {

/// A message from one replica to another. Times are in nanoseconds, as in the trace.
struct peer_traffic {
  static constexpr std::int64_t never_received = INT64_MAX;

  const trace_record* record = nullptr;
  std::string body;
  std::string leader; ///< as the sender claims it; empty if it does not
  std::string role;   ///< as the simulator has recognized it, such as `append`; empty if it has not
  std::optional<std::uint64_t> term;
  std::vector<std::string> carries;
  /// The earliest time at which the receiver can have read it, which is not during a pause.
  std::int64_t received = never_received;
};

/// A replica's claim to be the leader. The messages cannot show whether it was elected.
struct leadership {
  std::string replica;
  std::optional<std::uint64_t> term;   ///< unknown if no message of the run has one
  const trace_record* first = nullptr; ///< the first and the last message with this claim
  const trace_record* last = nullptr;
  /// Whether it rests on the messages' `leader` alone, which may be stale, and not on appends.
  bool is_only_named = false;
};

/// Refers to the timeline, which must outlive it. All lists are in the order of time.
struct observed_run {
  explicit observed_run(const trace::timeline& source);

  /// The last message with a term that the replica sent until then, or null.
  const peer_traffic* last_with_term(const std::string& replica, std::int64_t time) const;
  /// The claim that the replica upheld at that time, as far as its messages show, or null.
  const leadership* leadership_of(const std::string& replica, std::int64_t time) const;
  /// The replica's last `start`, `crash`, `pause` or `resume` until then, or null.
  const trace_record* last_note_of(const std::string& replica, std::int64_t time) const;
  bool is_down(const std::string& replica, std::int64_t time) const;
  /// The messages between replicas that have the value in `carries`.
  std::vector<const peer_traffic*> carriers_of(const std::string& put_value) const;
  std::size_t majority() const { return replicas.size() / 2 + 1; }

  const trace::timeline& timeline;
  std::set<std::string> replicas;
  client_attempts clients;
  std::vector<peer_traffic> messages;
  std::vector<leadership> leaderships;
  std::vector<const trace_record*> partitions; ///< the `fault` notes that begin or end one
  std::map<std::string, std::vector<const trace_record*>> lifecycle; ///< by replica
  /// Whether some replica sent a put's value to several peers. If not, the replicas may encode the values,
  /// and the absence of one from a message proves nothing.
  bool shows_values = false;
};

/// A message's members on one printable line, as `name=value` pairs, without its addresses, type, leader and
/// term. A body that is truncated or is not JSON is returned whole.
/// @param content  of a network record
std::string describe_body(const value& content);

} // namespace troupe::trace
