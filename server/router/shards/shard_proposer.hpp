#pragma once
// How the parts in this folder use their own shard's log.

#include "server/router/clients/client_service.hpp"

namespace troupe::router {

/// Submits changes and read barriers to this shard's log. They take the path of a client's requests, so any
/// node may submit them.
class shard_proposer {
 public:
  /// A handler may only record the reply, or send a message. What follows from that is left to the
  /// coordinator.
  using reply_handler = client_service::reply_handler;

  /// @param has_work  set after each reply, so that the coordinator runs
  shard_proposer(client_service& clients, bool& has_work) : clients_(clients), has_work_(has_work) {}

  void propose(cluster::shard_change change, reply_handler on_reply);
  /// Succeeds when this node has applied everything that was committed before.
  void catch_up(reply_handler on_reply) { submit(cluster::read_barrier{}, std::move(on_reply)); }

 private:
  void submit(cluster::operation operation, reply_handler on_reply);

  client_service& clients_;
  bool& has_work_;
};

/// Keeps a part from proposing again while its entry is under way, and from repeating a failed one before the
/// next tick. It must live as long as the proposer.
class single_proposal {
 public:
  explicit single_proposal(shard_proposer& proposer) : proposer_(proposer) {}

  bool is_idle() const { return !is_pending_ && !failure_; }
  void propose(cluster::shard_change change);
  /// Empty unless the last entry has failed.
  const std::optional<cluster::typed_reply>& failure() const { return failure_; }
  void on_tick() { failure_.reset(); }
  /// Becomes idle, and ignores the reply to the last entry.
  void abandon();

 private:
  shard_proposer& proposer_;
  std::uint64_t attempt_ = 0;
  bool is_pending_ = false;
  std::optional<cluster::typed_reply> failure_;
};

/// The line of an error reply, with its code.
std::string error_text(const cluster::typed_reply& reply);

} // namespace troupe::router
