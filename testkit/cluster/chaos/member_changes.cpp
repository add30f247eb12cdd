#include "testkit/cluster/chaos/member_changes.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

void member_changes::change(const injected_fault& spec, member_role role) {
  if (rolled_back_ != no_replica)
    return spec.note("is skipped");
  if (role == member_role::voter)
    return add();
  const auto& ids = cluster_.ids();
  for (const auto id : spec.targets) {
    const auto caller = ids[spec.number % ids.size()];
    if (role == member_role::learner && survives_loss_of(id))
      replace_disk(id);
    else if (role == member_role::none && cluster_.internals().is_alive(caller))
      removals_.push_back(cluster_.begin_removal(caller, id));
    else
      spec.note("spares " + to_string(id));
  }
}

void member_changes::add() {
  const auto& ids = cluster_.ids();
  if (const auto former = std::ranges::find_if(ids, [this](replica_id id) { return cluster_.has_left(id); });
      former != ids.end())
    replace_disk(*former);
  else if (ids.size() < max_machines_)
    cluster_.add_node();
}

void member_changes::replace_disk(replica_id id) {
  cluster_.crash(id);
  cluster_.wipe(id);
  cluster_.start(id);
}

/// A copy in which the node is the only voter would elect itself before any peer could refuse it.
void member_changes::roll_back(const injected_fault& spec) {
  const auto id = spec.target();
  if (!cluster_.running(id) || !cluster_.internals().is_alive(id) || cluster_.members(id).voters.size() < 3 ||
      cluster_.core(id).stored_index() < cluster_.core(id).commit_index())
    return spec.note("spares " + to_string(id));
  const cluster::stored_position position{cluster_.core(id).term(), cluster_.core(id).log().last_index()};
  const auto put_back = [this, &spec, id, position, member = cluster_.internals().member_of(id),
                         files = cluster_.copy_disk(id)] {
    if (rolled_back_ != no_replica || cluster_.internals().member_of(id) != member || cluster_.has_left(id) ||
        !survives_loss_of(id) || !cluster_.internals().secure_witnesses(id, position))
      return spec.note("spares " + to_string(id));
    spec.note("rolls back " + to_string(id));
    rolled_back_ = id;
    cluster_.crash(id);
    cluster_.restore_disk(id, files);
    cluster_.start(id);
    await_refusal(cluster_.internals().at(id).incarnation());
  };
  cluster_.schedule_at(cluster_.now() + spec.length, put_back);
}

/// A later start may have got the missing entries from a leader that had not heard from it yet.
void member_changes::await_refusal(std::uint64_t incarnation) {
  const auto id = rolled_back_;
  const auto status = cluster_.status(id);
  if (status.phase == node_phase::ready && cluster_.internals().at(id).incarnation() == incarnation)
    cluster_.internals().add_violation(fmt::format("an older copy is refused: {} is ready", to_string(id)));
  const bool is_refused = status.problem.contains("lacks entries that this node had acknowledged");
  if (status.phase != node_phase::ready && !is_refused)
    return cluster_.schedule_at(cluster_.now() + std::chrono::milliseconds(100),
                                [this, incarnation] { await_refusal(incarnation); });
  rolled_back_ = no_replica;
  if (is_refused)
    replace_disk(id);
}

/// One whose outcome is unknown may still be executed.
bool member_changes::has_pending_removal() const {
  return std::ranges::any_of(removals_, [](const auto& removal) {
    return !removal->reply || removal->reply->outcome == outcome::unknown;
  });
}

/// No design survives the loss of a majority. A voter that is about to go, or a learner without a disk that
/// is about to be promoted, could leave too few.
bool member_changes::survives_loss_of(replica_id id) const {
  const auto& members = cluster_.committed_members();
  const auto has_disk = [this](const actors::node_member& member) {
    return cluster_.internals().node_of(member.id) != no_replica;
  };
  const auto is_voter_or_has_disk = [&](const actors::node_member& member) {
    return members.configuration().is_voter(member.id) || has_disk(member);
  };
  return cluster_.has_left(id) ||
         (members.configuration().voters.size() >= 3 && members.leaving().empty() && !has_pending_removal() &&
          std::ranges::all_of(members.members(), is_voter_or_has_disk) &&
          cluster_.internals().has_quorum_without({id}));
}

/// A last learner is not promoted if that would make the number of voters even.
bool member_changes::is_restored() const {
  const auto& members = cluster_.committed_members();
  const auto& [voters, learners] = members.configuration();
  const auto leader = cluster_.leader();
  return rolled_back_ == no_replica && leader &&
         cluster_.core(*leader).commit_index() == cluster_.core(*leader).log().last_index() &&
         members.leaving().empty() && voters.size() + learners.size() == cluster_.ids().size() &&
         learners.size() <= voters.size() % 2 && std::ranges::all_of(cluster_.ids(), [this](replica_id id) {
           return cluster_.is_member(id) && cluster_.status(id).phase == node_phase::ready;
         });
}

/// It follows the advice of each node's status.
bool member_changes::restore(instant deadline) {
  constexpr duration interval = std::chrono::milliseconds(100);
  const auto has_violation = [this] { return !cluster_.violations().empty(); };
  // A restart ends the removals that a node still resends, and lets a lone founder list the other machines.
  for (const auto id : cluster_.ids())
    if (has_pending_removal() || (id == cluster_.ids().front() &&
                                  cluster_.committed_members().members().size() < cluster_.ids().size())) {
      cluster_.crash(id);
      cluster_.start(id);
    }
  while (cluster_.now() < deadline && !has_violation()) {
    for (const auto id : cluster_.ids())
      if (!cluster_.internals().is_alive(id) && cluster_.has_left(id))
        replace_disk(id);
    if (is_restored())
      return true;
    cluster_.run_until(has_violation, std::min(cluster_.now() + interval, deadline));
  }
  return false;
}

/// A connection that a fault has silenced loses an answer until it is replaced. That can take longer than the
/// timeout of a run.
std::vector<std::string> member_changes::check_agreement() {
  const auto deadline = cluster_.now() + std::chrono::minutes(1);
  for (;;) {
    const auto result = cluster_.compare_states(cluster_.ids().back());
    if (result.all_agree())
      return {};
    if (!result.differing.empty() || cluster_.now() >= deadline)
      return {fmt::format("healthy nodes agree: {} differ, and {} have not answered. {}",
                          result.differing.size(), result.unanswered.size(), result.problem)};
  }
}

} // namespace troupe::testkit::chaos
