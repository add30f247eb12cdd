#pragma once
// How the components in this folder use their own shard's log.

#include "server/actors/router/output_queue.hpp"
#include "server/cluster/outcome.hpp"
#include "server/cluster/requester.hpp"

#include <map>
#include <memory>

namespace troupe::actors {

/// Gets its value when the request has ended, which it does within the request timeout if nothing commits.
using future_reply = std::shared_ptr<const std::optional<cluster::typed_reply>>;

/// The requests take the path of a client's, so any node may make them.
class shard_proposer {
 public:
  future_reply propose(cluster::shard_change change);
  /// Succeeds when this node has applied everything that was committed before.
  future_reply catch_up() { return submit(cluster::read_barrier{}); }
  void on_reply(coordinator_reply ended);

  output_queue<cluster::pending_request> output;

 private:
  future_reply submit(cluster::operation operation);

  std::map<std::uint64_t, std::shared_ptr<std::optional<cluster::typed_reply>>> pending_;
  std::uint64_t last_id_ = 0;
};

/// Keeps a component from proposing again while its entry is under way, and from repeating a failed one
/// before the next tick.
class single_proposal {
 public:
  bool is_idle() const { return !reply_ || (*reply_ && !(*reply_)->has_failed()); }
  void propose(shard_proposer& proposer, cluster::shard_change change) {
    reply_ = proposer.propose(std::move(change));
  }
  /// Null unless the last entry has failed.
  const cluster::typed_reply* failure() const {
    return reply_ && *reply_ && (*reply_)->has_failed() ? &**reply_ : nullptr;
  }
  void on_tick() {
    if (failure() != nullptr)
      reply_.reset();
  }

 private:
  future_reply reply_;
};

/// The line of an error reply, with its code. Precondition: reply.has_failed().
std::string error_text(const cluster::typed_reply& reply);

} // namespace troupe::actors
