#pragma once
// Were clients told the truth? Carries out the committed log once more, and compares. That works for every
// command, and takes time in proportion to the log; where there is no log, testkit/check/history looks for an
// order that could explain what clients saw.

#include "protocol/raft/entry.hpp"
#include "protocol/state_machine.hpp"

#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <vector>

namespace troupe::replay {

/// One request as its client saw it. Times are in any unit, of one clock.
struct observation {
  request_id id;
  troupe::command command;
  std::int64_t called = 0;
  static constexpr std::int64_t never_answered = std::numeric_limits<std::int64_t>::max();
  std::int64_t answered = never_answered;
  std::string answer;         ///< empty: carried out, but nothing is known of the answer
  bool has_no_effect = false; ///< so its client was told; it counts as never answered
};

/// What is wrong, in words; empty if nothing is.
///
/// Every write that was answered has to be in the log, with the answer that the log gives it. Every read has
/// to be answered as the state was at some place of the log. And that order has to agree with real time: what
/// was answered before something else was asked comes first.
/// @param log    from entry 1 on; of a repeated request the first entry counts
/// @param state  what was replicated, as it was before entry 1
std::vector<std::string> judge(const std::vector<observation>& seen, std::span<const raft::entry_ptr> log,
                               state_machine& state);

} // namespace troupe::replay
