#pragma once
// Records a run as the simulator sees it: the messages, the replicas' output and the failures. It needs no
// knowledge of the replicas' own protocol. The records are described in docs/internals/trace_format.md.

#include "actors/trace/recorder.hpp"
#include "protocol/types.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::sim {

/// One copy of a message, in the course's format or in Maelstrom's. A broadcast has one for each receiver.
struct observed_message {
  replica_id from; ///< a replica, or a client: C000 and up
  replica_id to;
  std::string_view bytes;
  std::string_view outcome; ///< see trace::network_event::outcome
  instant sent;
  instant arrival = never; ///< `never` if it is dropped, or if the time is not known
  std::string_view role{}; ///< in the replicas' protocol, such as `append`; empty if it was not recognized
  std::optional<std::uint64_t> term{}; ///< according to that protocol
  bool guesses_term = true;            ///< from the names of the fields, instead
};

class run_tracer {
 public:
  /// @param recorder  must outlive the tracer; null disables tracing
  /// @param has_bodies  false for replicas whose actors record the messages themselves
  run_tracer(trace::recorder* recorder, bool has_bodies);
  ~run_tracer();

  /// Records a message, and makes it the cause of what is scheduled in the current trace context.
  void record_message(const observed_message& message);
  /// @param event  start, crash, pause, resume, output, or fault (for which `replica` may be `no_replica`)
  void record_note(std::string_view event, replica_id replica, std::string_view text, instant at);
  /// Records a failed check. It may be called long after `at`.
  /// @param mid  the request whose reply was wrong, which becomes the cause; empty if there is none. For
  ///             Maelstrom, it is the `msg_id` in decimal, which is unique among all clients
  void record_violation(replica_id replica, std::string_view text, instant at, const std::string& mid);

 private:
  struct state;
  std::unique_ptr<state> state_;
};

} // namespace troupe::sim
