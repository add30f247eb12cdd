#pragma once
// Says where the time of a request has gone. `explain`, `stats` and the viewer all use it.

#include "testkit/check/trace/outages.hpp"
#include "testkit/check/trace/requests.hpp"

namespace troupe::trace {

/// A part of a request's time.
struct delay {
  /// `state_machine`, `queue` (behind other work of an actor), `wake_up` (until an idle actor ran), `sync`,
  /// `link`, `election`, `partition`, `paused`, `retry`, `next_request`, `timer`, `unexplained`, or the name
  /// of an actor for its own work. It is valid as long as the timeline.
  std::string_view stage;
  std::string text; ///< what has happened where, by the members' names
  std::int64_t ns = 0;
};

/// Several threads may use it at once.
class delay_finder {
 public:
  /// @param run  must outlive this object
  explicit delay_finder(const timeline& run) : run_(run), outages_(run) {}

  /// Divides the request's latency. The longest part comes first. There is none if no replica has recorded
  /// its actors. Precondition: `has_latency`.
  /// @param max_texts  further parts get no `text`, which saves most of the time
  std::vector<delay> explain(const request& asked, std::size_t max_texts = SIZE_MAX) const;
  /// The same for the causes of any record, back to a time in ns.
  std::vector<delay> explain(const trace_record& last, std::int64_t since) const;
  /// The pauses and elections to which it charges time.
  const outages& known() const { return outages_; }

 private:
  const timeline& run_;
  outages outages_;
};

} // namespace troupe::trace
