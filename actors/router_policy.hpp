#pragma once
// The decisions of the raft actor that depend on how a host's router serves its clients.

#include "actors/interfaces.hpp"
#include "actors/raft_helpers/commit_queue.hpp"
#include "protocol/overloaded.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::actors {

/// Sends all messages of the queue for which the router has room.
inline void deliver(commit_queue& commits, const consensus_handles& actors) {
  while (auto next = commits.pop())
    std::visit(overloaded{[&](committed& message) { tell(actors.raft_listener, std::move(message)); },
                          [&](install_snapshot& message) { tell(actors.raft_listener, std::move(message)); },
                          [&](auto& message) { tell(actors.reader, std::move(message)); }},
               *next);
}

/// Each host gives the raft actor one. It is called on that actor's thread.
class router_policy {
 public:
  /// The reads that a step of the core has confirmed or rejected.
  struct read_answers {
    std::vector<raft::read_ready> ready;
    std::vector<raft::rejected_read> rejected;
    const raft::core& core;
    wall_time log_time; ///< what an entry would get now
  };

  virtual ~router_policy() = default;

  /// Whether further requests may be on their way to the raft actor, so that a proposal should wait for them.
  virtual bool has_queued_requests(const mailbox_gauges& mailboxes) const = 0;
  /// Whether to send the outcomes of so many accepted proposals now. A rejection is always sent at once.
  /// @param is_before_commit  the router is about to get committed entries
  virtual bool are_outcomes_due(std::size_t count, bool is_before_commit) const = 0;
  /// Returns the message for the entries that a step has committed, and takes them out of it.
  virtual committed take_committed(raft::effects& output) const = 0;
  /// Sends the answers, or queues them behind the commits that they need.
  virtual void answer_reads(read_answers answers, commit_queue& commits,
                            const consensus_handles& actors) const = 0;
};

/// For a router that replies as the leader, from its own state, and shares a thread with the raft actor.
class leader_policy : public router_policy {
 public:
  bool has_queued_requests(const mailbox_gauges& mailboxes) const override {
    return mailboxes.depth(actor_kind::raft) > 0 || mailboxes.depth(actor_kind::network) > 0 ||
           mailboxes.depth(actor_kind::router) > 0;
  }
  bool are_outcomes_due(std::size_t /*count*/, bool /*is_before_commit*/) const override { return true; }
  committed take_committed(raft::effects& output) const override {
    return {std::move(output.committed), output.reply_to_clients};
  }
  void answer_reads(read_answers answers, commit_queue& commits,
                    const consensus_handles& actors) const override {
    if (!answers.ready.empty()) {
      commits.push(reads_ready{std::move(answers.ready)});
      deliver(commits, actors);
    }
    if (!answers.rejected.empty())
      tell(actors.reader, reads_rejected{std::move(answers.rejected)});
  }
};

/// For such a router on another thread. Each message to it costs a wake-up, and a proposal cannot wait for
/// its mailbox.
class threaded_leader_policy final : public leader_policy {
 public:
  bool has_queued_requests(const mailbox_gauges& mailboxes) const override {
    return mailboxes.depth(actor_kind::raft) > 0;
  }
  bool are_outcomes_due(std::size_t /*count*/, bool is_before_commit) const override {
    return is_before_commit;
  }
};

} // namespace troupe::actors
