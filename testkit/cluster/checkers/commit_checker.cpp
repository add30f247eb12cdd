#include "testkit/cluster/checkers/commit_checker.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

/// The last newly committed entry must be from the leader's term and stored on a majority.
void commit_checker::on_step(const replica_view& replica, const raft::effects& effects) {
  if (effects.committed.empty() || effects.committed.back()->index <= committed_)
    return;
  const auto& last = *effects.committed.back();
  committed_ = last.index;
  if (last.term != replica.core.term())
    report_(fmt::format("leaders commit only current-term entries: {} commits entry {} of term {} in term {}",
                        to_string(replica.id), last.index.value, last.term.value, replica.core.term().value));
  const auto& voters = raft_checker_.members_of(replica.id).voters;
  const auto holders = std::count_if(voters.begin(), voters.end(), [&](replica_id voter) {
    return has_entry_(voter, last.index, last.term);
  });
  if (static_cast<std::size_t>(holders) <= voters.size() / 2)
    report_(fmt::format(
        "committed entries are stored on a majority: {} commits entry {} of term {}, stored on {} of {}",
        to_string(replica.id), last.index.value, last.term.value, holders, voters.size()));
}

void commit_checker::on_send(const replica_view& replica, replica_id to, const peer_message& message) const {
  const auto* vote = std::get_if<vote_reply>(&message);
  const auto* notice = std::get_if<commit_notice>(&message);
  const auto advertised = vote ? vote->commit : notice ? notice->commit : log_index{};
  if (advertised > replica.core.commit_index())
    report_(fmt::format(
        "advertised commit index is committed: {} sends {} commit index {}, but has committed {}",
        to_string(replica.id), to_string(to), advertised.value, replica.core.commit_index().value));
}

} // namespace troupe::testkit
