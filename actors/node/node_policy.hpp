#pragma once

#include "actors/node/interfaces.hpp"
#include "actors/router_policy.hpp"

namespace troupe::actors {

/// A node answers each request where it was submitted, so its leader only hands out read indexes.
class node_policy final : public router_policy {
 public:
  /// @param actors  those that the raft actor keeps alive
  explicit node_policy(const node_handles& actors) : actors_(actors) {}

  bool has_queued_requests(const mailbox_gauges& mailboxes) const override {
    return leader_policy().has_queued_requests(mailboxes);
  }
  /// The router needs the accepted ones only to forget them.
  bool are_outcomes_due(std::size_t count, bool /*is_before_commit*/) const override { return count >= 64; }
  /// No entry needs a reply, so a backlog need not stay in memory.
  committed take_committed(raft::effects& output) const override { return {std::move(output.committed)}; }
  void answer_reads(read_answers answers, commit_queue& /*commits*/,
                    const consensus_handles& /*actors*/) const override {
    tell(actors_.router,
         read_indexes{answers.core.commit_index(), std::move(answers.ready), std::move(answers.rejected),
                      answers.log_time, answers.core.last_timestamp()});
  }

 private:
  const node_handles& actors_;
};

} // namespace troupe::actors
