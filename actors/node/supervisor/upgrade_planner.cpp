#include "actors/node/supervisor/upgrade_planner.hpp"

#include <algorithm>

namespace troupe::actors {

namespace {

/// A proposal is in the log after this long, unless Raft has rejected it.
constexpr duration max_proposal_time = std::chrono::milliseconds(200);

/// What the voters have reported about one mark.
struct ballot {
  std::map<std::uint64_t, std::size_t> first_hand; ///< by hash; 0 for one that only second-hand votes have
  std::size_t votes = 0;
  bool awaits_working_voter = false, has_unchecked_replay = false;

  ballot(log_index mark, const member_reports& reports, const node_members& members,
         const std::vector<replica_id>& voters) {
    for (const auto& [id, report] : reports) {
      const auto& replies = report.replies;
      if (std::ranges::count(voters, id) == 0 || replies.abstains)
        continue;
      awaits_working_voter |= replies.hashes.mark != mark;
      if (replies.hashes.mark != mark)
        continue;
      const auto agrees = [&](replica_id witness) {
        const auto found = reports.find(witness);
        return members.has_left(witness) || (found != reports.end() && !found->second.replies.abstains &&
                                             found->second.replies.hashes.mark == mark &&
                                             found->second.replies.hashes.marked == replies.hashes.marked);
      };
      const bool counts = std::ranges::all_of(report.witnesses.value, agrees);
      first_hand[replies.hashes.marked] += counts && !replies.is_second_hand ? 1 : 0;
      has_unchecked_replay |= !replies.is_compared();
      votes += counts ? 1 : 0;
    }
  }
};

/// A member whose replay has not been compared may still have to go back to its previous program.
std::optional<upgrade_entry> next_version(const member_reports& reports, const node_members& members) {
  std::uint32_t lowest = UINT32_MAX, current = 0;
  for (const auto* const list : {&members.members(), &members.leaving()})
    for (const auto& member : *list) {
      const auto found = reports.find(member.id);
      if (found == reports.end() || !found->second.replies.is_compared())
        return std::nullopt;
      lowest = std::min(lowest, found->second.program_version);
      current = std::max(current, found->second.cluster_version);
    }
  if (lowest <= current)
    return std::nullopt;
  return raise_version{lowest, members.last_id()};
}

} // namespace

bool has_majority(const reply_hashes& hashes, const member_reports& reports,
                  const std::vector<replica_id>& voters) {
  const auto agrees = [&](replica_id voter) {
    const auto found = reports.find(voter);
    return found != reports.end() && !found->second.replies.abstains &&
           found->second.replies.hashes == hashes;
  };
  return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, agrees)) > voters.size();
}

std::optional<upgrade_entry> upgrade_planner::poll(const member_reports& reports, const node_members& members,
                                                   const log_progress& log, instant now,
                                                   bool has_one_program) {
  const auto& latest = std::ranges::max_element(reports, {}, [](const auto& item) {
                         const auto& hashes = item.second.replies.hashes;
                         return std::tuple(hashes.mark, hashes.recorded, hashes.last_write);
                       })->second.replies.hashes;
  auto wanted = latest.awaits_record()
                    ? next_record(latest.mark, reports, members, log.voters, now, has_one_program)
                    : next_mark(latest, reports, now);
  if (!wanted)
    wanted = next_version(reports, members);
  if (!wanted || (proposed_ && proposed_->entry == *wanted && !is_lost(reports, log, now)))
    return std::nullopt;
  if (std::holds_alternative<reply_mark>(*wanted))
    next_mark_at_ = now + mark_interval;
  proposed_ = {*wanted, now};
  return wanted;
}

std::optional<upgrade_entry> upgrade_planner::next_mark(const reply_hashes& latest,
                                                        const member_reports& reports, instant now) const {
  const bool is_awaited = std::ranges::any_of(reports, [&](const auto& item) {
    return item.second.replies.replay_end.value_or(log_index{}) > latest.mark;
  });
  if (latest.last_write <= latest.mark || (now < next_mark_at_ && !is_awaited))
    return std::nullopt;
  return reply_mark{latest.mark};
}

/// A second-hand hash helps to agree, but not to outvote. Otherwise a wrong leader and the follower that has
/// got its snapshot could stop the member that is right.
std::optional<upgrade_entry> upgrade_planner::next_record(log_index mark, const member_reports& reports,
                                                          const node_members& members,
                                                          const std::vector<replica_id>& voters, instant now,
                                                          bool has_one_program) {
  const ballot result(mark, reports, members, voters);
  const auto quorum = voters.size() / 2 + 1;
  if (result.votes < quorum)
    return std::nullopt;
  const auto [hash, support] =
      *std::ranges::max_element(result.first_hand, {}, [](const auto& item) { return item.second; });
  if (support >= quorum)
    return reply_record{mark, hash};
  if (open_since_.first != mark)
    open_since_ = {mark, now};
  const bool differ = result.first_hand.size() > 1;
  if (differ && !has_one_program)
    return std::nullopt;
  const bool can_change =
      differ ? support + voters.size() - result.votes >= quorum : result.awaits_working_voter;
  if (can_change && differ && result.has_unchecked_replay) // a wrong replay would begin to serve
    return std::nullopt;
  if (can_change &&
      now < open_since_.second + (differ && result.awaits_working_voter ? long_patience : short_patience))
    return std::nullopt;
  return reply_record{mark, differ ? std::nullopt : std::optional(hash)};
}

/// Whether a member has passed the place of the last proposal without finding it. A timer alone would fill
/// the log with copies while the state machines hang.
bool upgrade_planner::is_lost(const member_reports& reports, const log_progress& log, instant now) {
  if (now < proposed_->at + max_proposal_time)
    return false;
  const auto end = *(proposed_->log_end = proposed_->log_end.value_or(log.last));
  return now >= proposed_->at + mark_interval &&
         std::ranges::any_of(reports, [end](const auto& item) { return item.second.applied >= end; });
}

} // namespace troupe::actors
