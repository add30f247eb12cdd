#pragma once
// Builds the transaction dependency graph (Adya's direct serialization graph).

#include "testkit/check/transactions/version_order.hpp"

namespace troupe::transactions {

/// The kind of an edge T1 -> T2. The cycle search relies on this order.
enum class dependency_kind : std::uint8_t {
  write_write, ///< ww: T2 appended to a list after T1
  write_read,  ///< wr: T2 read an append of T1
  read_write,  ///< rw (anti-dependency): T1 read a list before T2 appended to it
  real_time    ///< T1 completed before T2 was invoked
};

struct dependency {
  std::uint32_t to = 0;
  dependency_kind kind = dependency_kind::write_write;
  symbol key = 0;
  std::uint32_t position = 0; ///< length of the list when T2 accessed it
};

/// Adjacency lists, without real-time edges. The transactions are followed by one auxiliary node per key,
/// which connects the readers of the longest version to the unobserved appenders with n + m edges instead of
/// n * m.
using dependency_graph = std::vector<std::vector<dependency>>;

/// Also reports intermediate reads (G1b) and lost updates.
dependency_graph build_dependency_graph(const list_append_history& history,
                                        const std::vector<version_order>& lists,
                                        anomaly_collector& anomalies);

/// Explains in one sentence why transaction `from` precedes `dep.to`. The labels name the two, such as T1 and
/// T2.
std::string explain(const list_append_history& history, const std::vector<version_order>& lists,
                    std::size_t from, const dependency& dep, const std::string& from_label,
                    const std::string& to_label);

} // namespace troupe::transactions
