#include "testkit/cluster/checkers/commit_judge.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe {

/// What nobody has committed before has to be stored by a majority, and an entry of the leader's own term has
/// to be among it.
void commit_judge::stepped(const replica_view& r, const raft::effects& e) {
  if (e.committed.empty() || e.committed.back()->index <= committed_)
    return;
  const auto& last = *e.committed.back();
  committed_ = last.index;
  if (last.term != r.core.term())
    report_(fmt::format(
        "only entries of its own term commit by counting: {} commits entry {} of term {} in term {}",
        to_string(r.id), last.index.value, last.term.value, r.core.term().value));
  const auto& voters = members_.members_of(r.id).voters;
  const auto holders = std::count_if(voters.begin(), voters.end(),
                                     [&](replica_id v) { return holds_(v, last.index, last.term); });
  if (static_cast<std::size_t>(holders) <= voters.size() / 2)
    report_(fmt::format(
        "what is committed is stored by a majority: {} commits entry {} of term {}, which {} of {} hold",
        to_string(r.id), last.index.value, last.term.value, holders, voters.size()));
}

void commit_judge::sent(const replica_view& r, replica_id to, const peer_message& message) const {
  const auto* vote = std::get_if<vote_reply>(&message);
  const auto* notice = std::get_if<commit_notice>(&message);
  const auto told = vote ? vote->commit : notice ? notice->commit : log_index{};
  if (told > r.core.commit_index())
    report_(fmt::format("what is told to be committed is: {} tells {} of {} entries and has committed {}",
                        to_string(r.id), to_string(to), told.value, r.core.commit_index().value));
}

} // namespace troupe
