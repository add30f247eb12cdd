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

/// A replica may reply once per delivery, plus once for an entry that an earlier leader appended.
void request_judge::answered(const replica_view& r, const client_reply& reply) {
  const auto& id = std::visit([](const auto& answer) -> const request_id& { return answer.id; }, reply);
  auto& e = lives_[r.id.value].exchanges[id];
  if (++e.answers > e.arrived + 1)
    report_(fmt::format("one reply per delivery: {} reached {} {} times and got {} replies", id.mid,
                        to_string(r.id), e.arrived, e.answers));
  if (std::holds_alternative<client_redirect>(reply) && may_still_commit(r, id))
    report_(fmt::format("a write that may still commit is not redirected: {} redirects {}", to_string(r.id),
                        id.mid));
}

/// Whether this incarnation appended the write as leader, and the entry is still uncommitted in its log.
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
  // Each inbound message causes a few more between the actors.
  constexpr std::size_t most_waiting = 4 * net::intake::max_waiting;
  if (queues.sum() > most_waiting)
    report_(fmt::format("bounded mailboxes: {} messages are queued in {}", queues.sum(), to_string(id)));
}

/// Every accepted request must be parked or proposed; otherwise its client would wait forever.
void request_judge::judge_rest(replica_id id, const actors::router& r) const {
  if (r.known() > r.parked() + r.waiting())
    report_(fmt::format("no leaked requests: of {} requests in {}, {} are parked and {} proposed", r.known(),
                        to_string(id), r.parked(), r.waiting()));
}

} // namespace troupe
