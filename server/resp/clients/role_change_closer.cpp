#include "server/resp/clients/role_change_closer.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

namespace {
constexpr std::chrono::milliseconds closer_check_interval(250);
} // namespace

void role_change_closer::on_status() {
  if (settings_.topology != topology::sentinel)
    return;
  const auto view = node_.get_cluster_status().view(topology::sentinel);
  if (!was_primary_ && view.primary() == nullptr) // a node that has just started has no role yet
    return;
  const bool is_primary = view.is_primary();
  if (std::exchange(was_primary_, is_primary).value_or(is_primary) == is_primary)
    return;
  for (const auto& [id, client] : clients_.all())
    serve_until_.emplace(id, node_.now() + max_busy_time);
  next_check_at_ = node_.now();
}

void role_change_closer::advance() {
  if (node_.now() < next_check_at_)
    return;
  for (const auto& [id, deadline] : serve_until_)
    node_.wake(id);
  for (auto next = lingering_.begin(); next != lingering_.end();) {
    const bool is_due = node_.now() >= next->second.until;
    if (is_due)
      sockets_.close(next->first);
    next = is_due ? lingering_.erase(next) : std::next(next);
  }
  const bool is_done = serve_until_.empty() && lingering_.empty();
  next_check_at_ = is_done ? monotonic_micros::max() : node_.now() + closer_check_interval;
}

/// Some clients resend a whole pipeline if a part of it is unanswered, so one that is still arriving is
/// served too. A blocking command or an export may take any time.
void role_change_closer::stop_if_idle(connection& client, bool is_reading) {
  const auto found = serve_until_.find(client.id());
  if (found == serve_until_.end())
    return;
  const bool is_idle = is_reading && client.output.replies.is_empty() &&
                       client.input.parser.buffered_bytes() == 0 && !client.transaction.is_open();
  if (is_idle || (node_.now() >= found->second && !client.requests.is_blocked()))
    clients_.end_input(client);
}

void role_change_closer::close_socket(const connection& client, bool is_reading, bool has_popped) {
  const bool has_role_changed = serve_until_.erase(client.id()) > 0;
  if (client.is_closed() || !(has_role_changed || (has_popped && !sockets_.has_peer_closed(client.id()))))
    return sockets_.close(client.id());
  sockets_.half_close(client.id());
  lingering_.emplace(client.id(), lingering_socket{node_.now() + max_linger_time, has_popped});
  next_check_at_ = std::min(next_check_at_, node_.now() + closer_check_interval);
  if (!is_reading)
    sockets_.read(client.id());
}

bool role_change_closer::has_lingering_worker() const {
  return std::ranges::any_of(lingering_, [](const auto& socket) { return socket.second.has_popped; });
}

void role_change_closer::on_late_input(const socket_read& input) {
  if (!lingering_.contains(input.client))
    return;
  if (!input.is_at_end)
    return sockets_.read(input.client);
  lingering_.erase(input.client);
  sockets_.close(input.client);
}

} // namespace troupe::resp
