#pragma once
// The leader admits only the next write of each session. cluster_state enforces exactly-once semantics when
// it applies the log; this filter only keeps retransmissions from filling the log.

#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/numbered.hpp"

#include <cstdint>
#include <string>
#include <unordered_map>

namespace troupe::nodes {

enum class admittance {
  next,
  known, ///< already in the log
  gap    ///< an earlier write is missing, or the session is unknown
};

class admission {
 public:
  /// Call on becoming leader. Before admit() is called, the state must have applied an entry of the new term,
  /// and thus all inherited entries.
  void begin() { next_.clear(); }

  admittance judge(const client_request& r, const cluster_state& state) {
    const std::string session(session_of(r.id));
    auto next = next_.find(session);
    if (next == next_.end()) {
      const auto* const m = state.find_by_session(session);
      if (m == nullptr)
        return admittance::gap;
      next = next_.emplace(session, m->last_write + 1).first;
    }
    const auto number = number_of(r.command).value_or(0);
    if (number != next->second)
      return number < next->second ? admittance::known : admittance::gap;
    ++next->second;
    return admittance::next;
  }

  /// Undoes the admission of a write that Raft rejected, and of the session's later writes.
  void take_back(const std::string& session, std::uint64_t number) {
    const auto next = next_.find(session);
    if (next != next_.end() && number < next->second)
      next->second = number;
  }

 private:
  std::unordered_map<std::string, std::uint64_t> next_;
};

} // namespace troupe::nodes
