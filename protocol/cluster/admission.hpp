#pragma once
// What a leader lets into its log: of each session the next write, and none twice. Only whoever applies the
// log decides what takes effect; this keeps out what would not, or else servers that hand in again would fill
// the log.

#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/numbered.hpp"

#include <cstdint>
#include <string>
#include <unordered_map>

namespace troupe::nodes {

enum class admittance {
  next,
  known, ///< it is in the log
  gap    ///< something before it is missing
};

class admission {
 public:
  /// Another leadership begins. Precondition for what follows: the state has applied an entry of its term,
  /// and so all that was in the log when it began.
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

  /// Raft did not take this one after all.
  void take_back(const std::string& session, std::uint64_t number) {
    const auto next = next_.find(session);
    if (next != next_.end() && number < next->second)
      next->second = number;
  }

 private:
  std::unordered_map<std::string, std::uint64_t> next_;
};

} // namespace troupe::nodes
