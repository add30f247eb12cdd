#include "server/router/clients/publication_relay.hpp"

#include "server/resp/limits.hpp"
#include "server/resp/topology/cluster_layout.hpp"

#include <algorithm>
#include <utility>

namespace troupe::router {

namespace {

/// The size at which a batch of publications is split. A larger message would delay the statuses on the same
/// connection.
constexpr std::size_t max_forwarded_bytes = 256 << 10;

/// The memory that a relayed message takes, including its overhead in the outbox.
std::size_t relayed_bytes(const cluster::relay_publication& message) {
  constexpr std::size_t overhead = 512;
  return overhead + message.origin.size() + message.channel.size() + message.message.size();
}

/// Whether the message fits into a log entry. One that a script has published may not.
bool fits_entry(const cluster::relay_publication& message) {
  return message.origin.size() <= resp::max_name_bytes &&
         message.channel.size() + message.message.size() <= resp::max_command_bytes;
}

} // namespace

void publication_relay::on_client_write(const std::vector<store::event>& events) {
  for (const auto& event : events) {
    const auto* const published = std::get_if<store::publication>(&event);
    if (published == nullptr || published->is_sharded)
      continue;
    cluster::relay_publication next{session_, ++last_sequence_, published->channel, published->message};
    if (!fits_entry(next))
      continue;
    const auto bytes = relayed_bytes(next);
    if (unsent_.empty() || last_unsent_bytes_ + bytes > max_forwarded_bytes) {
      unsent_.emplace_back();
      last_unsent_bytes_ = 0;
    }
    last_unsent_bytes_ += bytes;
    unsent_.back().list.push_back(std::move(next));
  }
}

void publication_relay::send(const resp::shard_view& view, std::vector<cluster::to_shard>& out) {
  if (unsent_.empty())
    return;
  const auto messages = std::exchange(unsent_, {});
  for (std::size_t n = 1; n < view.shards.size(); ++n)
    if (const auto* const receiver = resp::preferred_node(view.shards[n]))
      for (const auto& message : messages)
        out.push_back({{view.shards[n].name, receiver->node.name, receiver->node.peer_address}, message});
}

std::optional<std::size_t> publication_relay::admit(const cluster::relay_publication& message) {
  const auto bytes = relayed_bytes(message);
  if (is_late(message) || !fits_entry(message) || pending_bytes_ + bytes > max_pending_bytes)
    return std::nullopt;
  pending_bytes_ += bytes;
  return bytes;
}

void publication_relay::on_logged(const cluster::relay_publication& entry,
                                  std::vector<store::event>& events) {
  if (is_late(entry)) { // the other events are those of keys that have expired
    std::erase_if(events,
                  [](const auto& event) { return std::holds_alternative<store::publication>(event); });
    return;
  }
  origins_[entry.origin] = {entry.sequence, ++deliveries_};
  if (origins_.size() > max_origins)
    origins_.erase(
        std::ranges::min_element(origins_, {}, [](const auto& known) { return known.second.used_at; }));
}

bool publication_relay::is_late(const cluster::relay_publication& message) const {
  const auto found = origins_.find(message.origin);
  return found != origins_.end() && message.sequence <= found->second.sequence;
}

} // namespace troupe::router
