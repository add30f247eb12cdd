#include "server/resp/clients/read_ahead.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

/// Counting ticks keeps a pause of this node from looking like a client that does not read.
constexpr monotonic_micros reader_tick_interval = std::chrono::milliseconds(50);
/// After this many ticks in which a client has taken no output, its backlog may grow.
constexpr int ticks_until_read_ahead = 2;
/// After this many, it is disconnected if its backlog has reached a limit.
constexpr int ticks_until_disconnect = 40;

void sort_by_backlog(std::vector<connection*>& clients) {
  std::ranges::stable_sort(clients, std::greater(),
                           [](const auto* client) { return client->input.backlog.bytes(); });
}

} // namespace

bool read_ahead::may_read(const connection& client, client_sockets& sockets) {
  if (!client.has_large_backlog())
    return true;
  if (watched_.empty())
    next_tick_at_ = node_.now() + reader_tick_interval;
  auto& progress = watched_[client.id()];
  if (const auto mark = client.usage.output_bytes + sockets.delivered_bytes(client.id());
      mark != progress.mark)
    progress = {mark};
  return progress.idle_ticks >= ticks_until_read_ahead && !exceeded_limit(client);
}

/// Backlogs stop short of the levels at which other clients would be slowed down or evicted.
std::optional<client_limit> read_ahead::exceeded_limit(const connection& client) const {
  if (client.unexecuted_bytes() >
      (client.login.must_log_in() ? max_unauthenticated_input_bytes : settings_.max_query_buffer_bytes))
    return client_limit::query_buffer;
  if (const auto limit = settings_.client_memory_limit();
      limit > 0 && clients_.memory() > limit - limit / 8 && !client.session.no_evict)
    return client_limit::client_memory;
  if (node_.budget().level_after(request_headroom_bytes + max_command_bytes) != store::memory_level::ok)
    return client_limit::node_memory;
  return std::nullopt;
}

void read_ahead::on_tick() {
  next_tick_at_ = node_.now() + reader_tick_interval;
  std::erase_if(watched_, [this](const auto& entry) {
    const auto* const client = clients_.find(entry.first);
    return client == nullptr || !client->has_large_backlog();
  });
  std::vector<connection*> overdue;
  for (auto& [id, progress] : watched_) {
    node_.wake(id);
    if (++progress.idle_ticks >= ticks_until_disconnect)
      overdue.push_back(clients_.find(id));
  }
  sort_by_backlog(overdue);
  for (auto* const client : overdue)
    if (const auto limit = exceeded_limit(*client)) {
      clients_.disconnect(*client, *limit);
      if (limit == client_limit::node_memory) // only the next tick sees what that has freed
        return;
    }
}

bool read_ahead::make_room(std::size_t bytes) {
  std::vector<connection*> holders;
  for (const auto& [id, progress] : watched_)
    if (auto* const client = clients_.find(id); client != nullptr && client->has_large_backlog())
      holders.push_back(client);
  sort_by_backlog(holders);
  auto last = holders.begin();
  for (; node_.budget().level_after(bytes) >= store::memory_level::critical; ++last) {
    if (last == holders.end())
      return false;
    bytes -= std::min(bytes, (*last)->input.backlog.memory() + (*last)->output.buffer.own_memory());
  }
  std::for_each(holders.begin(), last,
                [this](auto* client) { clients_.disconnect(*client, client_limit::node_memory); });
  return true;
}

} // namespace troupe::resp
