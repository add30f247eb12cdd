// Peer messages and the router's leader duties: proposing forwarded writes and serving ReadIndex requests.

#include "actors/router/server_router.hpp"
#include "protocol/cluster/numbered.hpp"
#include "store/relative_ttl.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::actors {

void server_router::hear(from_server& m) {
  if (auto* writes = std::get_if<nodes::handed_in>(&m.message))
    let_in(m.from, std::move(*writes));
  else if (const auto* refusal = std::get_if<nodes::turned_down>(&m.message))
    note_turned_down(refusal->round);
  else if (const auto* asked = std::get_if<nodes::read_question>(&m.message))
    ask_raft({m.from, asked->number});
  else if (const auto* told = std::get_if<nodes::read_answer>(&m.message))
    note_read_index(*told);
  else if (const auto* request = std::get_if<nodes::clock_request>(&m.message))
    tell(m.from, clock_.respond(*request, clock_context(now())));
  else if (const auto* response = std::get_if<nodes::clock_response>(&m.message))
    clock_.receive(m.from, m.from == standing_.leader, *response, now());
  else if (auto* end = std::get_if<nodes::dismissal>(&m.message))
    reason_to_end_ = std::move(end->why);
}

void server_router::note_read_index(const nodes::read_answer& response) {
  clock_.observe(response.log_time, now());
  reads_.note_answer(response.number, response.committed);
}

void server_router::let_in(replica_id from, nodes::handed_in m) {
  if (!leads()) // the sender retransmits when it learns of the new leader
    return;
  if (!knows_log_) {
    std::erase_if(early_, [&](const auto& e) { return e.first == from && e.second.round < m.round; });
    early_.emplace_back(from, std::move(m));
    return;
  }
  for (auto& w : m.writes) {
    const auto number = nodes::number_of(w.command).value_or(0);
    const auto verdict = number == 0 ? nodes::admittance::next : admission_.judge(w, cluster_);
    if (verdict == nodes::admittance::known)
      continue;
    if (verdict == nodes::admittance::gap)
      return turn_down(from, m.round);
    if (!clock_.is_synchronized() && kv::may_set_relative_ttl(w.command.words())) {
      clock_.discard_downtime();
      host_.log(log_level::warning, "a TTL may be set before a majority of the clocks agrees; "
                                    "the downtime will not count against existing TTLs");
    }
    proposed_.push_back({from, m.round, number});
    proposals_.requests.push_back(std::move(w));
  }
}

/// Once a new leader has applied all earlier terms, proposes the writes that it deferred until then.
void server_router::let_in_early_ones() {
  if (knows_log_ || !leads() || state_.applied_term() != standing_.term || !prepare_leader_clock())
    return;
  knows_log_ = true;
  wanted_members_ = UINT64_MAX;
  admission_.begin();
  for (auto& [from, writes] : std::exchange(early_, {}))
    let_in(from, std::move(writes));
}

void server_router::log_replacement(replica_id old_id) {
  if (const auto* const member = cluster_.find_replacement(old_id))
    host_.log(log_level::warning, fmt::format("node {} (id {}) has lost data; its new id is {}", member->name,
                                              to_string(old_id), to_string(member->id)));
}

void server_router::turn_down(replica_id from, std::uint64_t round) {
  if (std::exchange(turned_down_[from], round) == round)
    return;
  if (from == self_.id)
    note_turned_down(round);
  else
    tell(from, nodes::turned_down{round});
}

void server_router::note(const raft::proposal_outcome& o) {
  const auto what = proposed_.front();
  proposed_.pop_front();
  if (o.refusal == raft::refusal::none)
    return;
  admission_.take_back(std::string(nodes::session_of(o.id)), what.number);
  turn_down(what.from, what.round);
}

void server_router::ask_raft(question q) {
  if (!leads())
    return;
  questions_.emplace_hint(questions_.end(), ++last_question_, q);
  read_requests_.ids.push_back(last_question_);
}

/// Responds with the read index. The router has already applied everything that Raft had committed.
void server_router::note_ready(const raft::read_ready& r) {
  const auto found = questions_.find(r.id);
  if (found == questions_.end())
    return;
  const auto [from, number] = found->second;
  questions_.erase(found);
  if (from != self_.id)
    return tell(from, nodes::read_answer{number, state_.applied(), log_time()});
  reads_.note_answer(number, state_.applied());
  if (r.until != never)
    lease_until_ = r.until;
}

} // namespace troupe::actors
