#pragma once
// Breaks request latency down by stage along a causal path.

#include "actors/trace/read.hpp"

#include <map>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// The stage to charge for the time between two records: `network`, `timer`, or an actor such as `raft of
/// 0001`. Precondition: `before` caused `after`.
std::string spent_in(const trace::record& before, const trace::record& after);

/// Nanoseconds per stage, from `since` (or the start of the path, if later) to the last record.
std::map<std::string, std::int64_t> spent_on(const std::vector<const trace::record*>& path,
                                             std::int64_t since);

/// A request and its first `ok` reply.
struct answered_request {
  const trace::record* asked; ///< the client's send, or the first receipt by a replica
  const trace::record* answer;
};
std::vector<answered_request> first_answers(const trace::story& s);

/// The MIDs of all attempts of a request in order, including `mid`.
std::vector<std::string> attempts_of(const trace::story& s, const std::string& mid);

} // namespace troupe::trace_app
