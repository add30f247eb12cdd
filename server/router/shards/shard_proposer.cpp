#include "server/router/shards/shard_proposer.hpp"

#include "server/cluster/shards/handover.hpp"
#include "server/cluster/shards/shard_validation.hpp"

namespace troupe::router {

void shard_proposer::propose(cluster::shard_change change, reply_handler on_reply) {
  if (cluster::is_valid(change))
    return submit(cluster::change_shard{std::move(change)}, std::move(on_reply));
  // Every node would skip an invalid entry, and this node's later writes would wait for it for ever.
  on_reply(cluster::typed_reply::error("ERR The change of the shard is invalid or too large"));
  has_work_ = true;
}

void shard_proposer::submit(cluster::operation operation, reply_handler on_reply) {
  clients_.start_internal(std::move(operation), [this, handler = std::move(on_reply)](auto reply) {
    handler(std::move(reply));
    has_work_ = true;
  });
}

void single_proposal::propose(cluster::shard_change change) {
  require(is_idle(), "a shard has proposed an entry before its last one has ended");
  is_pending_ = true;
  proposer_.propose(std::move(change), [this, attempt = attempt_](cluster::typed_reply reply) {
    if (attempt != attempt_)
      return;
    is_pending_ = false;
    if (reply.has_failed())
      failure_ = std::move(reply);
  });
}

void single_proposal::abandon() {
  ++attempt_;
  is_pending_ = false;
  failure_.reset();
}

std::string error_text(const cluster::typed_reply& reply) {
  require(reply.has_failed(), "the reply is not an error");
  return cluster::to_valid_text(std::string_view(reply.bytes).substr(reply.bytes.empty() ? 0 : 1));
}

} // namespace troupe::router
