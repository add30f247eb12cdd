#include "actors/node/applier/reply_quorum.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

/// Beyond this, a peer's newest vote replaces the one before it.
constexpr std::size_t max_votes_ahead = 64;

bool has_reached(const reply_hashes& own, const reply_hashes& other) {
  return own.recorded >= other.recorded && own.mark >= other.mark && own.last_write >= other.last_write;
}

} // namespace

reply_quorum::reply_quorum(replica_id self, session_id session, const reply_notes& last_run)
    : self_(self), session_(session) {
  for (const auto id : last_run.listeners)
    peers_[id].listens_up_to = last_run.reported.index;
}

// ---- from the log

void reply_quorum::on_write(const reply_checkpoint& after) {
  writes_.push_back(after);
  last_write_ = after.index;
  if (!is_waiting())
    confirmed_ = last_write_;
}

void reply_quorum::on_members(const node_members& members) {
  if (const auto& voters = members_.configuration().voters;
      !is_all_confirmed() && voters != members.configuration().voters)
    former_.push_back({last_write_, voters});
  members_ = members;
  if (former_.empty())
    std::erase_if(peers_, [&](const auto& other) { return members.has_left(other.first); });
  check_programs();
}

void reply_quorum::confirm(log_index last_write) {
  confirmed_ = std::max(confirmed_, last_write);
  if (!is_waiting())
    confirmed_ = last_write_;
  while (!former_.empty() && former_.front().last_write <= confirmed_)
    former_.pop_front();
}

void reply_quorum::on_record(log_index mark) {
  recorded_ = mark;
  log_index last_covered = last_write_ <= mark ? last_write_ : log_index{};
  for (; !writes_.empty() && writes_.front().index <= mark; writes_.pop_front())
    last_covered = std::max(last_covered, writes_.front().index);
  confirm(last_covered);
}

void reply_quorum::on_snapshot(const reply_hashes& hashes) {
  writes_.clear();
  last_write_ = hashes.last_write;
  recorded_ = hashes.recorded;
  confirm(last_write_);
  for (auto& [id, other] : peers_)
    other.differs_at = {};
}

// ---- programs

/// A member that has restarted may have computed other replies than before.
void reply_quorum::on_programs(const std::vector<peer_program>& programs) {
  for (const auto& program : programs) {
    auto& other = peers_[program.id];
    if (other.is_listening())
      other.listens_up_to = std::max(other.listens_up_to, last_write_);
    if (std::exchange(other.program, program).session != program.session) {
      other.ahead.clear();
      other.matched = {};
      other.differs_at = {};
    }
    if (!program.is_same)
      other.sessions.clear();
    else if (!std::ranges::contains(other.sessions, program.session))
      other.sessions.push_back(program.session);
  }
  check_programs();
}

/// A voter counts as running this program from the entry of its start on. It may have computed the earlier
/// ones with another, and the entry also reveals a start that this node has not heard of.
void reply_quorum::check_programs() {
  const auto runs_this_program = [this](replica_id id) {
    const auto* const member = members_.find_any(id);
    const auto other = peers_.find(id);
    return member != nullptr &&
           (id == self_
                ? member->session == session_
                : other != peers_.end() && std::ranges::contains(other->second.sessions, member->session));
  };
  const bool is_same =
      runs_this_program(self_) && std::ranges::all_of(members_.configuration().voters, runs_this_program);
  if (std::exchange(has_other_program_, !is_same) && is_same)
    waits_up_to_ = last_write_;
  confirm(confirmed_);
}

// ---- votes

void reply_quorum::on_vote(replica_id from, computed_replies message) {
  auto& other = peers_[from];
  other.recorded = message.vote.report.hashes.recorded;
  if (other.ahead.size() == max_votes_ahead)
    other.ahead.pop_back();
  other.ahead.push_back(std::move(message));
}

std::vector<std::pair<replica_id, computed_replies>> reply_quorum::compare(const reply_vote& own) {
  std::vector<std::pair<replica_id, computed_replies>> answers;
  for (auto& [id, other] : peers_) {
    std::optional<reply_hashes> asked;
    std::erase_if(other.ahead, [&](const computed_replies& next) {
      if (!has_reached(own.report.hashes, next.vote.report.hashes))
        return false;
      compare(other, next.vote);
      asked = next.is_question ? next.vote.report.hashes : asked;
      return true;
    });
    if (asked && !own.report.abstains)
      answers.emplace_back(id, answer(*asked, own));
  }
  if (is_all_confirmed())
    return answers;
  std::erase_if(former_, [&](const former_voters& earlier) {
    return has_majority(earlier.last_write, earlier.voters, own, false);
  });
  auto vote = own;
  add_witnesses(vote);
  const auto try_position = [&](log_index position) {
    if (position > confirmed_ && has_majority(position, members_.configuration().voters, vote, true))
      confirm(position);
  };
  try_position(last_write_);
  for (const auto& [id, other] : peers_)
    try_position(other.matched.report.hashes.last_write);
  return answers;
}

const reply_checkpoint* reply_quorum::find_write(log_index index) const {
  const auto found = std::ranges::lower_bound(writes_, index, {}, &reply_checkpoint::index);
  return found != writes_.end() && found->index == index ? &*found : nullptr;
}

/// A write that is confirmed may have come in a snapshot, without its hashes.
void reply_quorum::compare(peer& other, const reply_vote& vote) {
  const auto& theirs = vote.report.hashes;
  const auto position = theirs.last_write;
  const auto* const own = find_write(position);
  if (vote.report.abstains || position <= recorded_ || (!own && position <= confirmed_))
    return;
  const bool is_equal =
      own && (position <= theirs.mark ? theirs.marked == own->running
                                      : theirs.running == own->running &&
                                            (!theirs.awaits_record() || theirs.marked == own->marked));
  if (!is_equal) {
    other.differs_at = position;
  } else if (position >= other.matched.report.hashes.last_write) {
    other.matched = vote;
    other.differs_at = position >= other.differs_at ? log_index{} : other.differs_at;
  }
}

/// Gives this node's hashes at the position that was asked for, so that the other need not apply more.
computed_replies reply_quorum::answer(const reply_hashes& asked, const reply_vote& own) const {
  computed_replies result{own};
  add_witnesses(result.vote);
  if (const auto* const write = find_write(asked.last_write)) {
    auto& hashes = result.vote.report.hashes = asked;
    const bool is_marked = asked.last_write <= asked.mark;
    hashes.marked = is_marked ? write->running : asked.awaits_record() ? write->marked : 0;
    hashes.running = is_marked ? 0 : write->running;
  }
  return result;
}

/// Returns null unless the member has the same replies as this node up to the position.
const reply_vote* reply_quorum::vote_on(log_index position, replica_id member, const reply_vote& own) const {
  if (member == self_)
    return own.report.abstains ? nullptr : &own;
  const auto other = peers_.find(member);
  return other != peers_.end() && other->second.matched.report.hashes.last_write >= position
             ? &other->second.matched
             : nullptr;
}

/// The same rule as for a record; see `upgrade_planner`.
bool reply_quorum::has_majority(log_index position, const std::vector<replica_id>& voters,
                                const reply_vote& own, bool needs_witnesses) const {
  const auto agrees = [&](replica_id id) { return members_.has_left(id) || vote_on(position, id, own); };
  std::size_t votes = 0, first_hand = 0;
  for (const auto voter : voters)
    if (const auto* const vote = vote_on(position, voter, own))
      if ((!needs_witnesses && !vote->report.is_second_hand) ||
          std::ranges::all_of(vote->witnesses, agrees)) {
        ++votes;
        first_hand += vote->report.is_second_hand ? 0 : 1;
      }
  return 2 * first_hand > voters.size() || (2 * votes > voters.size() && dissenters().empty());
}

// ---- results

bool reply_quorum::has_peer_recorded(log_index index) const {
  return std::ranges::any_of(peers_, [index](const auto& other) { return other.second.recorded >= index; });
}

std::vector<replica_id> reply_quorum::dissenters() const {
  std::vector<replica_id> ids;
  for (const auto& [id, other] : peers_)
    if (other.differs_at > recorded_ && members_.configuration().is_voter(id))
      ids.push_back(id);
  return ids;
}

void reply_quorum::add_witnesses(reply_vote& own) const {
  for (const auto& earlier : former_)
    for (const auto voter : earlier.voters)
      if (voter != self_ && !std::ranges::contains(own.witnesses, voter))
        own.witnesses.push_back(voter);
}

void reply_quorum::update(reply_notes& notes, const reply_checkpoint& applied) const {
  const auto* const write = is_all_confirmed() ? &applied : find_write(confirmed_);
  notes.confirmed = write ? *write : reply_checkpoint{};
  notes.reported = applied;
  notes.listeners.clear();
  for (const auto& [id, other] : peers_)
    if (!is_all_confirmed() && (other.is_listening() || other.listens_up_to > confirmed_))
      notes.listeners.push_back(id);
}

} // namespace troupe::actors
