#pragma once

// Decides on the leader which writes fit into memory. See server/docs/design/exhaustion.md.

#include "server/replication/write_screen.hpp"
#include "server/router/member_table.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace troupe::router {

/// Keeps the data within the capacity of each reachable member, whatever `maxmemory` is. A node cannot refuse
/// a committed entry, so the most that the unapplied entries can add counts as used. The data can exceed the
/// capacity by one cheap entry.
class memory_admission {
 public:
  memory_admission(const context& node, const member_table& members) : context_(node), members_(members) {}

  /// Measures this node's memory and data. Call after entries have been applied, and not during a trial.
  void measure();
  /// Whether the last measurement has left this node no memory for more data.
  bool is_exhausted() const { return is_exhausted_; }

  /// Sets `entry.size.memory`. If a member is out of memory, replaces the writes that add data with an error.
  /// Returns false if the entry must wait until earlier ones are applied, which shows their real growth.
  bool screen(replication::candidate& entry, replication::footprint unapplied) const;
  /// Checks a trial that has added data, before it is reverted. If the data does not fit, replaces the entry
  /// with an error, and returns false.
  bool accept_growth(replication::candidate& entry, const raft::entry_data& tried) const;

 private:
  /// The error for adding data, if a member is out of memory, or cannot hold `data_bytes`.
  std::optional<std::string> error_at(std::uint64_t data_bytes) const;
  /// How much the applied data may grow.
  std::uint64_t room() const;

  const context& context_;
  const member_table& members_;
  std::uint64_t data_bytes_ = 0;
  std::uint64_t spare_bytes_ = 0;
  bool is_exhausted_ = false;
};

} // namespace troupe::router
