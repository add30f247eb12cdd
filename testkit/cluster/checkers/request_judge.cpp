#include "testkit/cluster/checkers/request_judge.hpp"

#include "actors/network/json/intake.hpp"

#include <fmt/format.h>

namespace troupe {

void request_judge::arrived(replica_id at, const heard& message) {
  auto& exchanges = lives_[at.value].exchanges;
  if (const auto* request = std::get_if<client_request>(&message))
    ++exchanges[request->id].arrived;
  else if (const auto* refused = std::get_if<client_fail>(&message))
    ++exchanges[refused->id].arrived;
}

/// A replica may answer as often as it was asked, and once more for an entry that an earlier leader took in.
void request_judge::answered(const replica_view& r, const client_reply& reply) {
  const auto& id = std::visit([](const auto& answer) -> const request_id& { return answer.id; }, reply);
  auto& e = lives_[r.id.value].exchanges[id];
  if (++e.answers > e.arrived + 1)
    report_(
        fmt::format("one answer each time that a request arrives: {} reached {} {} times and was answered "
                    "{} times",
                    id.mid, to_string(r.id), e.arrived, e.answers));
  if (std::holds_alternative<client_redirect>(reply) && may_still_commit(r, id))
    report_(fmt::format("a write that may still commit is not redirected: {} redirects {}", to_string(r.id),
                        id.mid));
}

/// Whether this replica, in this life and as a leader, has put a write into its log that is still there.
bool request_judge::may_still_commit(const replica_view& r, const request_id& write) const {
  const auto& log = r.core.log();
  for (auto i = r.core.commit_index() + 1; i <= log.last_index(); ++i) {
    const auto& e = *log.at(i);
    const auto* request = std::get_if<client_request>(&e.payload);
    const auto leader = leaders_.leaders().find(e.term);
    if (request && request->id == write && e.term > lives_[r.id.value].first_term &&
        leader != leaders_.leaders().end() && leader->second == r.id)
      return true;
  }
  return false;
}

void request_judge::judge_queues(replica_id id, const actors::mailbox_depths& queues) const {
  // One message makes a few others on its way through the rooms.
  constexpr std::size_t most_waiting = 4 * net::intake::max_waiting;
  if (queues.sum() > most_waiting)
    report_(fmt::format("queues stay within bounds: {} messages wait in {}", queues.sum(), to_string(id)));
}

/// What was taken in is in some place, or its client waits for ever.
void request_judge::judge_rest(replica_id id, const actors::router& r) const {
  if (r.known() > r.parked() + r.waiting())
    report_(
        fmt::format("a request that was taken in is in some place: of {} in {} {} are parked and {} proposed",
                    r.known(), to_string(id), r.parked(), r.waiting()));
}

} // namespace troupe
