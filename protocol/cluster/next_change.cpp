#include "protocol/cluster/next_change.hpp"

#include "protocol/raft/quorum.hpp"

#include <algorithm>

namespace troupe::nodes {

namespace {

using raft::configuration;

void insert(std::vector<replica_id>& sorted, replica_id id) {
  sorted.insert(std::upper_bound(sorted.begin(), sorted.end(), id), id);
}

bool has_answered(const raft::progress& p, const raft::core& leader, instant now) {
  return p.answered.value > 0 && now < p.answered_sent_at + leader.response_timeout();
}

class planner {
 public:
  planner(const std::vector<replica_id>& wanted, const raft::core& leader, instant now)
      : wanted_(wanted), leader_(leader), now_(now), present_(leader.active_configuration()) {}

  std::optional<raft::input> next() const {
    for (const auto id : present_.learners)
      if (!is_wanted(id))
        return without(id);
    for (const auto id : present_.voters)
      if (!is_wanted(id))
        if (auto change = dismiss(id))
          return change;
    for (const auto id : wanted_)
      if (!present_.is_voter(id) && !present_.is_learner(id))
        return with_learner(id);
    return promote();
  }

 private:
  bool is_wanted(replica_id id) const { return std::binary_search(wanted_.begin(), wanted_.end(), id); }

  const raft::progress* progress_of(replica_id id) const {
    const auto& all = leader_.as_leader()->followers;
    const auto found = std::find_if(all.begin(), all.end(), [=](const auto& p) { return p.id == id; });
    return found == all.end() ? nullptr : &*found;
  }
  bool lives(replica_id id) const {
    const auto* const p = progress_of(id);
    return id == leader_.self() || (p && has_answered(*p, leader_, now_));
  }
  bool has_caught_up(replica_id id) const {
    constexpr std::uint64_t nearly = 1'000; // entries; under load a learner always lags a little
    const auto* const p = progress_of(id);
    return lives(id) && !p->installing && p->match + nearly >= leader_.log().last_index() &&
           p->match > log_index{};
  }
  bool can_commit(const configuration& c) const {
    const auto living = std::count_if(c.voters.begin(), c.voters.end(), [&](auto id) { return lives(id); });
    return static_cast<std::size_t>(living) >= raft::quorum_size(c.voters.size());
  }

  raft::input without(replica_id id) const {
    auto next = present_;
    std::erase(next.voters, id);
    std::erase(next.learners, id);
    return raft::reconfigure{std::move(next)};
  }
  raft::input with_learner(replica_id id) const {
    auto next = present_;
    insert(next.learners, id);
    return raft::reconfigure{std::move(next)};
  }

  /// The leader transfers leadership before it is removed.
  std::optional<raft::input> dismiss(replica_id id) const {
    if (id == leader_.self()) {
      const auto heir = find_heir(leader_, now_);
      return heir != nobody ? std::optional<raft::input>(raft::transfer{heir}) : std::nullopt;
    }
    auto change = without(id);
    const auto& next = std::get<raft::reconfigure>(change).configuration;
    return !next.voters.empty() && can_commit(next) ? std::optional(std::move(change)) : std::nullopt;
  }

  std::optional<raft::input> promote() const {
    std::vector<replica_id> ready;
    std::copy_if(present_.learners.begin(), present_.learners.end(), std::back_inserter(ready),
                 [&](auto id) { return has_caught_up(id); });
    const bool makes_odd = present_.voters.size() % 2 == 0;
    if (ready.empty() || (!makes_odd && ready.size() < 2))
      return std::nullopt;
    auto next = present_;
    std::erase(next.learners, ready.front());
    insert(next.voters, ready.front());
    return can_commit(next) ? std::optional<raft::input>(raft::reconfigure{std::move(next)}) : std::nullopt;
  }

  const std::vector<replica_id>& wanted_;
  const raft::core& leader_;
  instant now_;
  const configuration& present_;
};

} // namespace

std::optional<raft::input> next_change(const std::vector<replica_id>& wanted, const raft::core& leader,
                                       instant now) {
  return leader.obstacle_to_change() ? std::nullopt : planner(wanted, leader, now).next();
}

replica_id find_heir(const raft::core& leader, instant now) {
  const raft::progress* heir = nullptr;
  if (const auto* const l = leader.as_leader())
    for (const auto& p : l->followers)
      if (leader.active_configuration().is_voter(p.id) && has_answered(p, leader, now) &&
          (heir == nullptr || p.match > heir->match))
        heir = &p;
  return heir == nullptr ? nobody : heir->id;
}

} // namespace troupe::nodes
