#include "server/router/clients/withheld_replies.hpp"

#include "protocol/invariant.hpp"

#include <utility>

namespace troupe::router {

void withheld_replies::add(cluster::request_key key, store::result result, instant now) {
  require(is_misdirected(result), "only a misdirected reply can be withheld");
  const auto [slot, retries_here] = std::get<cluster::outcomes::misdirected>(result.outcome);
  if (!is_paused(slot))
    return responses_.add_result(key, std::move(result));
  responses_.add_events(result.events);
  replies_.push_back({key, slot, now, retries_here});
}

void withheld_replies::add(cluster::request_key key, cluster::hash_slot slot, instant now) {
  if (is_paused(slot))
    replies_.push_back({key, slot, now});
  else
    send({key, slot, now});
}

void withheld_replies::release() {
  for (const auto& next : std::exchange(replies_, {}))
    if (is_paused(next.slot))
      replies_.push_back(next);
    else
      send(next);
}

void withheld_replies::time_out(instant cutoff) {
  for (; !replies_.empty() && replies_.front().since < cutoff; replies_.pop_front())
    responses_.add_error(replies_.front().key, resp::unfinished_move_error);
}

void withheld_replies::cancel(std::uint64_t client) {
  const auto is_cancelled = [client](const reply& next) { return next.key.client == client; };
  for (const auto& next : replies_)
    if (is_cancelled(next))
      send(next);
  std::erase_if(replies_, is_cancelled);
}

bool withheld_replies::is_paused(cluster::hash_slot slot) const {
  const auto& shard = keyspace_.state().shard;
  return shard && shard->access(slot) == cluster::slot_access::paused;
}

void withheld_replies::send(const reply& withheld) {
  responses_.add_reply(withheld.key,
                       {"-MOVED\r\n", cluster::outcomes::misdirected{withheld.slot, withheld.retries_here}});
}

} // namespace troupe::router
