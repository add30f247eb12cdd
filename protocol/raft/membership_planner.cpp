#include "protocol/raft/membership_planner.hpp"

#include "protocol/raft/quorum.hpp"

#include <algorithm>
#include <tuple>

namespace troupe::raft {

namespace {

void insert(std::vector<replica_id>& sorted, replica_id id) {
  sorted.insert(std::upper_bound(sorted.begin(), sorted.end(), id), id);
}

bool responded_recently(const progress& peer, const core& leader, instant now) {
  return peer.acked_sequence.value > 0 && now < peer.acked_sent_at + leader.response_timeout();
}

/// The best of the responsive voters that `is_eligible` accepts; see `pick_transferee`.
template <class Filter>
replica_id best_voter(const core& leader, instant now, Filter is_eligible) {
  const auto rank = [&, &fitness = leader.fitness()](const progress& peer) {
    // Fitness can be seconds old, so it does not count for a voter that may have hung since.
    const bool is_current = peer.match >= leader.commit_index() || !peer.is_late(now, leader.settings());
    return std::tuple(is_current, std::ranges::count(fitness.successors, peer.id),
                      peer.id == fitness.preferred, peer.match);
  };
  const progress* best = nullptr;
  if (const auto* const state = leader.as_leader())
    for (const auto& peer : state->followers)
      if (leader.active_configuration().is_voter(peer.id) && responded_recently(peer, leader, now) &&
          is_eligible(peer.id) && (best == nullptr || rank(peer) > rank(*best)))
        best = &peer;
  return best == nullptr ? no_replica : best->id;
}

class planner {
 public:
  planner(const std::vector<replica_id>& desired, const core& leader, instant now, log_index desired_since)
      : desired_(desired), desired_since_(desired_since), leader_(leader), now_(now),
        current_(leader.active_configuration()) {}

  std::optional<input> next() const {
    for (const auto id : current_.learners)
      if (!is_desired(id))
        return without(id);
    for (const auto id : current_.voters)
      if (!is_desired(id))
        if (auto change = remove_voter(id))
          return change;
    for (const auto id : desired_)
      if (!current_.is_voter(id) && !current_.is_learner(id))
        return with_learner(id);
    return promote();
  }

 private:
  bool is_desired(replica_id id) const { return std::binary_search(desired_.begin(), desired_.end(), id); }

  const progress* progress_of(replica_id id) const {
    const auto& followers = leader_.as_leader()->followers;
    const auto found =
        std::find_if(followers.begin(), followers.end(), [=](const auto& peer) { return peer.id == id; });
    return found == followers.end() ? nullptr : &*found;
  }
  bool is_reachable(replica_id id) const {
    const auto* const peer = progress_of(id);
    return id == leader_.self() || (peer && responded_recently(*peer, leader_, now_));
  }
  bool has_caught_up(replica_id id) const {
    constexpr std::uint64_t max_lag = 1'000; // entries; under load a learner always lags a little
    const auto* const peer = progress_of(id);
    return is_reachable(id) && peer->state != progress_state::snapshot &&
           peer->match + max_lag >= leader_.log().last_index() && peer->match > log_index{};
  }
  bool has_reachable_quorum(const configuration& config) const {
    const auto reachable = std::count_if(config.voters.begin(), config.voters.end(), [&](auto id) {
      return id == leader_.self() || (is_reachable(id) && progress_of(id)->match >= desired_since_);
    });
    return static_cast<std::size_t>(reachable) >= quorum_size(config.voters.size());
  }

  input without(replica_id id) const {
    auto next = current_;
    std::erase(next.voters, id);
    std::erase(next.learners, id);
    return reconfigure{std::move(next)};
  }
  input with_learner(replica_id id) const {
    auto next = current_;
    insert(next.learners, id);
    return reconfigure{std::move(next)};
  }

  /// The leader transfers leadership before it is removed. Two voters that both leave would pass it back and
  /// forth, so the transferee must be one that stays.
  std::optional<input> remove_voter(replica_id id) const {
    if (id == leader_.self()) {
      const auto transferee = best_voter(leader_, now_, [this](auto peer) { return is_desired(peer); });
      return transferee != no_replica ? std::optional<input>(transfer_leadership{transferee}) : std::nullopt;
    }
    auto change = without(id);
    const auto& next = std::get<reconfigure>(change).configuration;
    return !next.voters.empty() && has_reachable_quorum(next) ? std::optional(std::move(change))
                                                              : std::nullopt;
  }

  std::optional<input> promote() const {
    std::vector<replica_id> ready;
    std::copy_if(current_.learners.begin(), current_.learners.end(), std::back_inserter(ready),
                 [&](auto id) { return has_caught_up(id); });
    const bool makes_odd = current_.voters.size() % 2 == 0;
    // A voter that could not be removed is needed for the quorum, or as the leader, until another replaces
    // it.
    const bool relieves_voter =
        !std::all_of(current_.voters.begin(), current_.voters.end(), [&](auto id) { return is_desired(id); });
    if (ready.empty() || (!makes_odd && !relieves_voter && ready.size() < 2))
      return std::nullopt;
    auto next = current_;
    std::erase(next.learners, ready.front());
    insert(next.voters, ready.front());
    return has_reachable_quorum(next) ? std::optional<input>(reconfigure{std::move(next)}) : std::nullopt;
  }

  const std::vector<replica_id>& desired_;
  log_index desired_since_;
  const core& leader_;
  instant now_;
  const configuration& current_;
};

} // namespace

std::optional<input> next_membership_change(const std::vector<replica_id>& desired, const core& leader,
                                            instant now, log_index desired_since) {
  return leader.may_reconfigure() ? planner(desired, leader, now, desired_since).next() : std::nullopt;
}

replica_id pick_transferee(const core& leader, instant now) {
  return best_voter(leader, now, [](replica_id) { return true; });
}

} // namespace troupe::raft
