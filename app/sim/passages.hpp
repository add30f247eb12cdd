#pragma once
// Records in the trace which messages the course simulator delivers or drops.

#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "testkit/course/world.hpp"

#include <optional>
#include <string_view>

namespace troupe::sim {

class passages {
 public:
  /// @param recorder  null disables tracing
  passages(trace::recorder* recorder, const course::world& world) : recorder_(recorder), world_(world) {}

  /// Records a delivery and makes it the cause of events scheduled in the current trace context.
  void note_delivery(const course::deliver& d, instant now);
  /// Records the recipients of a message for which `actions` contains no delivery. Also records client
  /// replies, which need no action because clients are part of the simulator.
  void note_rest(std::string_view bytes, const course::action_list& actions, instant now);
  void note_news(const course::news& n);

 private:
  std::optional<replica_id> heard_sender(std::string_view name) const;
  std::string_view why_not_delivered(std::optional<replica_id> from, replica_id to) const;
  void note(std::string_view to, std::string_view fate, std::string_view bytes, instant now);

  trace::recorder* recorder_;
  const course::world& world_;
};

} // namespace troupe::sim
