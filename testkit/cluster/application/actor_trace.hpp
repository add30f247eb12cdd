#pragma once
// How a user's actors and their messages appear in traces and reports.

#include "actors/trace/recorder.hpp"
#include "testkit/cluster/application/caf_hooks.hpp"

namespace troupe::testkit {

/// Returns the name that the actor declares, or else that of its class, of the function that has made its
/// behaviour, or of its state. Precondition: it has not ended.
std::string name_of(caf::scheduled_actor& actor);

struct printed_message {
  std::string type; ///< of its first value
  std::string text;
  std::string mid{}; ///< of a node's reply
};
printed_message print_message(caf::actor_system& system, const caf::mailbox_element& message);

/// The record `actor` of docs/internals/trace_format.md.
struct actor_record {
  std::uint64_t id = 0, cause = 0, lamport = 0;
  instant sent{}, at{};
  std::string_view kind;
  std::string replica, to;
  std::string from_replica{}, from{};
  printed_message message{};
};
void write_record(trace::recorder& recorder, const actor_record& record);

} // namespace troupe::testkit
