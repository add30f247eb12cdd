#pragma once
// What a trace shows about a reply with a wrong value. Private to this folder.

#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/trace/observed_run.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::trace {

bool has_succeeded(const history::operation& op);
bool is_write(const history::operation& op);

/// The replicas that were sent a value, and those that have received it.
struct value_spread {
  std::set<std::string> sent;
  std::set<std::string> reached;
};

/// A pointer is null if the trace has no such thing. Functions about the missed write require that it has
/// one.
class value_evidence {
 public:
  /// @param attempt  must have a reply
  /// @param is_course  the reply breaks the course's rule, as opposed to linearizability
  value_evidence(const observed_run& observed, const client_attempt& attempt, bool is_course);

  const trace_record& record(std::uint64_t id) const;
  /// The reply itself, or the one that a proxy passed on: it sent the request to a peer, and got a reply of
  /// the same type back.
  const trace_record& origin_of(const client_attempt& attempt, const trace_record& sent_reply) const;
  /// Whether the client knew of the write's success when it got the wrong reply.
  bool is_acknowledged(const client_attempt& write) const;
  /// The peers of the acknowledging replica that had the missed value at that moment. Requires `ack`.
  value_spread spread_at_ack() const;
  /// The answerer's restart since the missed write was sent, or null.
  const trace_record* restart() const;
  /// When a peer's message first brought the missed value to the answerer, in the period until its answer.
  std::optional<std::int64_t> receipt_since(std::int64_t since) const;
  /// The last messages with values that the answerer had from an earlier term than that of `ack`, before the
  /// missed value arrived. The acknowledging leader lacked these values, so its entries had to replace them.
  std::vector<const peer_traffic*> conflicting_entries() const;
  bool has_acknowledged_itself() const;
  bool was_asked_to_write() const;
  /// The leader of the latest term that the answerer's messages had not reached when it answered, or null.
  const leadership* successor() const;
  /// The peers to or from which a partition dropped the last message before the answer. Messages from before
  /// the last change of the partition do not count.
  std::set<std::string> partitioned_peers() const;
  /// Two replicas' claims to the term in which the missed write was acknowledged, or to a later one.
  std::optional<std::pair<const leadership*, const leadership*>> rivals() const;

  // Each of these is computed from those before it.
  const observed_run& run;
  const client_attempt& wrong;
  const trace_record& reply;
  const trace_record& answer; ///< `reply`, unless a proxy sent that
  const std::string& answerer;
  std::optional<std::string> found; ///< the value that the reply shows
  const client_attempt* source;     ///< the write of `found`
  history::check_result checked;
  const client_attempt* witness; ///< an earlier operation that shows another value
  const client_attempt* missed;  ///< the write of that value
  const trace_record* ack;       ///< its acknowledgement, if that came before the wrong reply
  bool is_only_incorrect;        ///< the reply breaks the course's rule, but is linearizable

 private:
  /// The course's clients retry with the same value. Prefers the attempt that succeeded, and otherwise the
  /// first that a replica passed on to its peers.
  const client_attempt* write_of(const std::string& written) const;
  /// Checks the key's history up to the wrong reply. An acknowledged write counts once, or else any stale
  /// value could be explained by an earlier attempt that was redirected.
  history::check_result check_key() const;
  /// The write whose value the course expects.
  const client_attempt* last_acknowledged() const;
  /// The latest operation of the checker's counterexample that shows another value.
  const client_attempt* find_witness() const;
};

} // namespace troupe::trace
