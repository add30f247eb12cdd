#pragma once
// Cycle detection in the transaction dependency graph.

#include "testkit/check/transactions/dependencies.hpp"

#include <functional>

namespace troupe::transactions {

struct cycle_edge {
  std::size_t from = 0;
  dependency dep;
};

/// Each edge ends where the next one starts, and the last where the first starts.
using cycle = std::vector<cycle_edge>;

struct found_cycles {
  std::vector<cycle> all;
  bool are_shortest = true; ///< false if the search timed out
};

/// Finds the shortest cycle in the first of these subgraphs that has one: ww, ww + wr, ww + wr + rw. A cycle
/// with a real-time edge is put first if it is shorter or the only one. Without cycles, the dependencies
/// allow a strictly serializable order.
/// @param timed_out  polled once a cycle is known; true stops the search for a shorter one
found_cycles find_cycles(const list_append_history& history, const dependency_graph& deps,
                         const std::function<bool()>& timed_out);

/// G0, G1c, G-single or G2-item (Adya 1999), with Elle's -realtime suffix if the cycle has a real-time edge.
std::string name_of(const cycle& edges);

} // namespace troupe::transactions
