#pragma once
// Breaks request latency down by stage along a causal path.

#include "actors/trace/reader.hpp"

#include <map>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// The stage to charge for the time between two records: `network`, `timer`, or an actor such as `raft of
/// 0001`. Precondition: `before` caused `after`.
std::string stage_between(const trace::trace_record& before, const trace::trace_record& after);

/// Nanoseconds per stage, from `since` (or the start of the path, if later) to the last record.
std::map<std::string, std::int64_t> time_by_stage(const std::vector<const trace::trace_record*>& path,
                                                  std::int64_t since);

/// A request and its first `ok` reply.
struct completed_request {
  const trace::trace_record*
      request; ///< the client's send, a node's `submitted`, or the first receipt by a replica
  const trace::trace_record* reply;
};
std::vector<completed_request> completed_requests(const trace::timeline& timeline);

/// The MIDs of all attempts of a request in order, including `mid`.
std::vector<std::string> attempts_of(const trace::timeline& timeline, const std::string& mid);

} // namespace troupe::trace_app
