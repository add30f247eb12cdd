#include "server/sim/shards/cluster_client.hpp"

namespace troupe::testkit {

void cluster_client::connect(shard_machine node) {
  node_ = node;
  connection_.emplace(shards_.shard(node.shard), node.node);
}

std::optional<shard_machine> cluster_client::redirect_target() const {
  if (!reply_.starts_with("-MOVED "))
    return std::nullopt;
  const auto line = std::string_view(reply_).substr(0, reply_.size() - 2);
  const auto address = line.substr(line.rfind(' ') + 1);
  const auto target = shards_.network().locate(address);
  if (target && address == site{target->shard}.client_address(target->node))
    return target;
  shards_.shard(node_.shard).add_violation(fmt::format("MOVED names the client address of a node: {}", line));
  return std::nullopt;
}

task cluster_client::call(std::coroutine_handle<> waiter) {
  for (redirects_ = 0;; ++redirects_) {
    reply_ = connection_refused;
    if (!connection_->is_connected())
      break;
    connection_->send_all(batch_);
    auto replies = co_await connection_->replies();
    reply_ = std::move(replies.back());
    const auto target = redirect_target();
    if (!target || redirects_ == max_redirects)
      break;
    connect(*target);
  }
  batch_.clear();
  // The waiter may destroy this coroutine, so it must not be resumed from here.
  shards_.shard(0).schedule_at(shards_.now(), [waiter] { waiter.resume(); });
}

} // namespace troupe::testkit
