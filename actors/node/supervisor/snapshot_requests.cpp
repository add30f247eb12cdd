#include "actors/node/supervisor/snapshot_requests.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::actors {

bool snapshot_requests::on_commit(log_index commit) {
  const bool has_new_calls = !pending_.empty() && !pending_.back().index;
  for (auto& call : pending_)
    call.index = call.index.value_or(commit);
  return has_new_calls;
}

void snapshot_requests::on_failure(const std::string& problem) {
  for (const auto& call : std::exchange(pending_, {}))
    call.caller->answer({outcome::no_effect, problem});
}

void snapshot_requests::poll(log_index stored, instant now) {
  std::erase_if(pending_, [&](const pending_call& call) {
    if (call.index && stored >= *call.index)
      call.caller->answer(
          {outcome::ok, fmt::format("a snapshot has replaced the log up to index {}", stored.value)});
    else if (now >= call.deadline)
      call.caller->answer({outcome::unknown, "timed out: the snapshot is not complete yet"});
    return call.caller->is_claimed();
  });
}

} // namespace troupe::actors
