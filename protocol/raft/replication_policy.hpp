#pragma once
// Decides which followers the leader sends to, and when. A policy affects only latency and the number of
// messages: it changes no Raft state, and the core commits and confirms reads by responses alone.
// See docs/design/raft.md.

#include "protocol/raft/log.hpp"
#include "protocol/raft/options.hpp"
#include "protocol/raft/progress.hpp"

#include <memory>
#include <optional>
#include <set>
#include <span>

namespace troupe::raft {

/// What a policy may know about the leader. Valid until the leader sends or receives a message.
struct leader_view {
  const raft::options& options;
  const raft::configuration& configuration;
  const raft::log& log;
  std::span<const progress> followers;
  const std::set<replica_id>& disconnected; ///< the peers whose connection has closed
  replica_id self;
  instant now;
  duration response_timeout; ///< see core::response_timeout
  log_index commit;
  log_index term_start; ///< the index of this term's no-op
  /// The first sequence number of the ReadIndex round in progress, if that round uses appends.
  std::optional<sequence_number> read_round;
};

/// The policy of one leader for one term.
class replication_policy {
 public:
  virtual ~replication_policy() = default;

  /// Whether this follower gets new entries even if the quorum does not need it.
  virtual bool streams_to(const leader_view& leader, const progress& peer) const = 0;
  /// The longest interval between two messages to this follower.
  virtual duration heartbeat_interval(const leader_view& leader, const progress& peer) const = 0;
  /// The leader has committed entries of its term.
  virtual void on_commit(const leader_view&) {}
  /// A follower that should get a commit_notice now. The leader sends it, and asks again.
  virtual std::optional<replica_id> next_commit_recipient(const leader_view& leader) = 0;

  /// A follower that should get an append now, because the entries or the ReadIndex round are not yet on
  /// their way to a majority. The leader sends it, and asks again.
  static std::optional<replica_id> next_quorum_recipient(const leader_view& leader);
  /// When the passing of time alone may produce another recipient.
  virtual instant next_deadline(const leader_view& leader) const;
};

std::unique_ptr<replication_policy> make_replication_policy(replication_mode mode);

} // namespace troupe::raft
