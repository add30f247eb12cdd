#include "server/actors/router/shards/shard_proposer.hpp"

#include "server/cluster/shards/handover.hpp"
#include "server/cluster/shards/shard_validation.hpp"

namespace troupe::actors {

future_reply shard_proposer::propose(cluster::shard_change change) {
  // Every node would skip an invalid entry, and this node's later writes would wait for it for ever.
  if (!cluster::is_valid(change))
    return std::make_shared<std::optional<cluster::typed_reply>>(
        cluster::typed_reply::error("ERR The change of the shard is invalid or too large"));
  return submit(cluster::change_shard{std::move(change)});
}

future_reply shard_proposer::submit(cluster::operation operation) {
  output.push(
      cluster::pending_request{cluster::requesters::shard_coordinator{++last_id_}, 0, std::move(operation)});
  return pending_[last_id_] = std::make_shared<std::optional<cluster::typed_reply>>();
}

void shard_proposer::on_reply(coordinator_reply ended) {
  if (const auto found = pending_.extract(ended.id))
    *found.mapped() = std::move(ended.reply);
}

std::string error_text(const cluster::typed_reply& reply) {
  return cluster::to_valid_text(std::string_view(reply.bytes).substr(reply.bytes.empty() ? 0 : 1));
}

} // namespace troupe::actors
