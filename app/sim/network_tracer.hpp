#pragma once
// Records in the trace which messages the course simulator delivers or drops.

#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "testkit/course/simulation.hpp"

#include <optional>
#include <string_view>

namespace troupe::sim {

class network_tracer {
 public:
  /// @param recorder  null disables tracing
  network_tracer(trace::recorder* recorder, const course::simulation& simulation)
      : recorder_(recorder), simulation_(simulation) {}

  /// Records a delivery and makes it the cause of events scheduled in the current trace context.
  void record_delivery(const course::deliver& delivery, instant now);
  /// Records the recipients of a message for which `actions` contains no delivery. Also records client
  /// replies, which need no action because clients are part of the simulator.
  void record_drops_and_replies(std::string_view bytes, const course::action_list& actions, instant now);
  void record_event(const course::log_message& event);

 private:
  std::optional<replica_id> live_sender(std::string_view name) const;
  std::string_view drop_reason(std::optional<replica_id> from, replica_id to) const;
  void record(std::string_view to, std::string_view status, std::string_view bytes, instant now);

  trace::recorder* recorder_;
  const course::simulation& simulation_;
};

} // namespace troupe::sim
