#include "testkit/cluster/checkers/commit_judge.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe {

/// The last newly committed entry must be from the leader's term and stored on a majority.
void commit_judge::stepped(const replica_view& r, const raft::effects& e) {
  if (e.committed.empty() || e.committed.back()->index <= committed_)
    return;
  const auto& last = *e.committed.back();
  committed_ = last.index;
  if (last.term != r.core.term())
    report_(fmt::format("leaders commit only current-term entries: {} commits entry {} of term {} in term {}",
                        to_string(r.id), last.index.value, last.term.value, r.core.term().value));
  const auto& voters = members_.members_of(r.id).voters;
  const auto holders = std::count_if(voters.begin(), voters.end(),
                                     [&](replica_id v) { return holds_(v, last.index, last.term); });
  if (static_cast<std::size_t>(holders) <= voters.size() / 2)
    report_(fmt::format(
        "committed entries are stored on a majority: {} commits entry {} of term {}, stored on {} of {}",
        to_string(r.id), last.index.value, last.term.value, holders, voters.size()));
}

void commit_judge::sent(const replica_view& r, replica_id to, const peer_message& message) const {
  const auto* vote = std::get_if<vote_reply>(&message);
  const auto* notice = std::get_if<commit_notice>(&message);
  const auto told = vote ? vote->commit : notice ? notice->commit : log_index{};
  if (told > r.core.commit_index())
    report_(
        fmt::format("advertised commit index is committed: {} sends {} commit index {}, but has committed {}",
                    to_string(r.id), to_string(to), told.value, r.core.commit_index().value));
}

} // namespace troupe
