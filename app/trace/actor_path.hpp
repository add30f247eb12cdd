#pragma once
// The part of troupe-trace explain that follows a user's own actors.

#include "testkit/check/trace/actor_paths.hpp"

namespace troupe::trace_app {

/// Prints the steps of the path around this record, and what has become of each attempt of the retries there.
void print_actor_path(const trace::timeline& timeline, const trace::actor_path& path,
                      const trace::trace_record& subject);

/// Lists the commands that the actors have had committed twice before this record, for one request of a
/// client.
void print_duplicates(const trace::timeline& timeline, const trace::actor_paths& paths,
                      const trace::trace_record& subject);

} // namespace troupe::trace_app
