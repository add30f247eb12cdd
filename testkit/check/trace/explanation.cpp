#include "testkit/check/trace/explanation.hpp"

#include <algorithm>

namespace troupe::trace {

std::vector<finding> explain_failure(const timeline& timeline) {
  const auto& records = timeline.records();
  const auto violation = std::ranges::find(records, "violation", &trace_record::event);
  const auto* reply = violation == records.end() ? nullptr : timeline.cause_of(*violation);
  if (!reply || reply->kind != event_kind::network || reply->content.empty())
    return {};
  return {{reply->from + " sent the wrong reply to " + reply->to + ".", reply->id}};
}

} // namespace troupe::trace
