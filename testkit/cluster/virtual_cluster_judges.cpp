// Passes the events of a virtual cluster to its invariant checkers.

#include "testkit/cluster/checkers/agreement_judge.hpp"
#include "testkit/cluster/virtual_cluster.hpp"

#include <utility>

namespace troupe {

virtual_cluster::all_judges virtual_cluster::make_judges() {
  const auto replicas = setup_.replicas;
  const report_violation report = [this](std::string what) { violate(std::move(what)); };
  const auto holds = [this](replica_id id, log_index index, term_number term) {
    return id.value < members_.size() && find(id).storage.holds(index, term);
  };
  return {.elections{replicas, observer_, report},
          .leases{replicas, setup_.raft.election_timeout_min,
                  [this](replica_id id) { return router_reads_until(find(id)); }, report},
          .commits{log_index{setup_.committed.size()}, observer_, holds, report},
          .storages{replicas, setup_.raft.election_timeout_max, report},
          .requests{replicas, observer_, report}};
}

replica_view virtual_cluster::view_of(const member& m, const raft::core& c) const {
  return {m.id, c, m.storage, m.clock, now()};
}

void virtual_cluster::judge_start(const member& m) {
  const auto r = view_of(m, core(m.id));
  judges_.storages.started(r);
  judges_.elections.started(r);
  judges_.requests.started(r);
  observer_.started(r.core);
}

void virtual_cluster::judge_step(const member& m, const raft::core& c, const raft::effects& e) {
  if (auto broken = observer_.observe(c, e))
    violate(std::move(*broken));
  const auto r = view_of(m, c);
  judges_.elections.stepped(r);
  judges_.commits.stepped(r, e);
  judges_.storages.stepped(r);
  judges_.leases.stepped(r, e);
  if (const auto* made = find_replica(m)) // null in the first step, which runs during construction
    judges_.requests.judge_queues(m.id, made->depths());
}

void virtual_cluster::judge_message(const member& m, replica_id to, const peer_message& message) {
  const auto r = view_of(m, core(m.id));
  judges_.storages.sent(r, to, message);
  judges_.leases.sent(r, to, message);
  judges_.elections.sent(r, to, message);
  judges_.commits.sent(r, to, message);
  if (on_message_)
    on_message_(m.id, to, message);
}

void virtual_cluster::judge_rest() {
  for (const auto& m : members_)
    if (m.life && !m.paused)
      judges_.requests.judge_rest(m.id, router(m.id));
}

/// Returns the expiry of the router's read lease in true time, or the distant past if it has none.
instant virtual_cluster::router_reads_until(const member& m) const {
  const auto* made = find_replica(m);
  // A non-empty mailbox (as during a pause) may contain a lease revocation, which the router would process
  // before any new read.
  const auto known = made && made->depths().router == 0 ? made->router().lease_until() : std::nullopt;
  return known ? m.clock.when_shown(*known) : instant{duration::min()};
}

void virtual_cluster::violate(std::string what) {
  constexpr std::size_t most_violations = 100; // later ones are mostly consequences of the first
  if (setup_.recorder)
    setup_.recorder->note_violation("", what, now());
  if (violations_.size() < most_violations)
    violations_.push_back(std::move(what));
}

void virtual_cluster::compare() {
  std::vector<held_state> replicas;
  for (auto id : ids_)
    if (running(id)) // a paused replica may not have applied all committed entries
      replicas.push_back({core(id), paused(id) ? std::nullopt : std::optional(state(id).digest())});
  judge_agreement(replicas, [this](std::string what) { violate(std::move(what)); });
}

} // namespace troupe
