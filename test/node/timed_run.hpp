#pragma once
// Keeps a number of requests in flight at a node, through one of its interfaces, and times them.

#include "actors/node/node.hpp"

namespace troupe::test {

struct run_plan {
  std::uint64_t count = 0, in_flight = 1;
  std::function<command()> next_command;
};

struct run_result {
  std::uint64_t failures = 0;
  duration elapsed{0}, longest_wait{0};
};

/// After the first, all requests are submitted by callbacks.
run_result run_with_callbacks(node& target, const run_plan& plan);
/// The calling thread waits for the oldest future, and then submits the next request.
run_result run_with_futures(node& target, const run_plan& plan);
/// An actor sends its requests to a `node_handle`.
run_result run_with_actor(node& target, const run_plan& plan);

} // namespace troupe::test
