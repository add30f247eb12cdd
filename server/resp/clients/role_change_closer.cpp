#include "server/resp/clients/role_change_closer.hpp"

#include "server/store/dispatch/commands.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

namespace {

constexpr std::chrono::milliseconds closer_check_interval(250);
constexpr std::chrono::milliseconds slow_reply_time(500);

/// Whether the client waits for the reply to a command that takes elements, such as LPOP, BRPOP or BLMOVE.
bool is_popping(const connection& client) {
  if (client.output.replies.is_empty() || client.usage.last_command == nullptr)
    return false;
  const auto& command = client.usage.last_command->info();
  return client.requests.is_in_blocking_command()
             ? changes_state(command)
             : store::display_name(command).find("pop") != std::string::npos;
}

bool is_between_requests(const connection& client) {
  return client.input.parser.buffered_bytes() == 0 && client.input.backlog.is_empty() &&
         !client.transaction.is_open();
}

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
  role_changed_at_ = node_.now();
  begin_closing();
}

void role_change_closer::begin_shutdown() {
  is_shutting_down_ = true;
  begin_closing();
}

void role_change_closer::begin_closing() {
  if (workers_.empty())
    workers_deadline_ = node_.now() + max_busy_time;
  next_check_at_ = node_.now();
  find_workers();
}

bool role_change_closer::is_worker(const connection& client) const {
  return is_closing(client) && !client.is_closed() &&
         (is_popping(client) || pops_.is_holding_for(client.id()));
}

/// A command that was blocked until the role changed has waited for the node only since then.
bool role_change_closer::is_kept_waiting(connection& client) const {
  const auto& requests = client.requests;
  const auto* const oldest = client.output.replies.find(client.output.replies.first_ticket());
  if (oldest == nullptr || !oldest->is_in_router || requests.is_blocked() || requests.is_exporting())
    return false;
  const auto since = requests.last == request_state::unblocked ? role_changed_at_ : oldest->started_at;
  return node_.now() >= since + slow_reply_time;
}

/// After its answer, a worker gets time to read its job, and to record it.
void role_change_closer::check_slowness() {
  const auto now = node_.now();
  const auto is_waiting = [this](const auto& entry) {
    return serve_until_.contains(entry.first) && is_kept_waiting(*entry.second);
  };
  if (!settings_.redelivered_keys.empty() && now < role_changed_at_ + max_slow_time &&
      std::ranges::any_of(clients_.all(), is_waiting)) {
    slow_until_ = now + pop_tracker::hold_time;
    workers_deadline_ = now + max_busy_time;
  }
  is_slow_ = now < slow_until_;
}

/// Lists the workers, and wakes all connections. If there is no worker, the others begin to close.
void role_change_closer::find_workers() {
  check_slowness();
  workers_.clear();
  for (const auto& [id, client] : clients_.all()) {
    node_.wake(id);
    if (node_.now() < workers_deadline_ && is_worker(*client))
      workers_.insert(id);
  }
  if (awaits_workers()) // the time to become idle has not begun yet
    for (auto& [id, deadline] : serve_until_)
      deadline = node_.now() + max_busy_time;
  else if (is_shutting_down_)
    for (const auto& [id, client] : clients_.all())
      clients_.end_input(*client);
}

/// Makes a pop the last command of its connection. One that is blocked ends without a reply.
void role_change_closer::check_worker(connection& client) {
  if (!is_worker(client))
    return remove_worker(client.id());
  workers_.insert(client.id());
  if (is_popping(client) && (client.requests.is_in_blocking_command() || is_between_requests(client)))
    clients_.end_input(client);
}

void role_change_closer::remove_worker(client_id id) {
  if (workers_.erase(id) > 0 && workers_.empty())
    find_workers(); // a connection that has not been checked yet may just have become one
}

bool role_change_closer::awaits_confirmation(const connection& client) const {
  return is_closing(client) && !client.is_closed() && pops_.is_holding_for(client.id()) &&
         !sockets_.has_peer_closed(client.id());
}

void role_change_closer::advance() {
  if (node_.now() < next_check_at_)
    return;
  if (awaits_workers())
    find_workers();
  for (const auto& [id, deadline] : serve_until_)
    node_.wake(id);
  for (auto next = lingering_.begin(); next != lingering_.end();) {
    const bool is_due = node_.now() >= next->second.until;
    if (is_due)
      sockets_.close(next->first);
    next = is_due ? lingering_.erase(next) : std::next(next);
  }
  const bool is_done = !awaits_workers() && serve_until_.empty() && lingering_.empty();
  next_check_at_ = is_done ? monotonic_micros::max() : node_.now() + closer_check_interval;
}

/// Some clients resend a whole pipeline if a part of it is unanswered, so one that is still arriving is
/// served too. A blocking read or an export may take any time.
void role_change_closer::stop_if_idle(connection& client, bool is_reading) {
  const auto found = serve_until_.find(client.id());
  if (found == serve_until_.end())
    return;
  const bool is_idle = is_reading && client.output.replies.is_empty() && is_between_requests(client);
  const bool is_blocking_pop = client.requests.is_in_blocking_command() && is_popping(client);
  if (is_idle || is_blocking_pop || (node_.now() >= found->second && !client.requests.is_blocked()))
    clients_.end_input(client);
}

void role_change_closer::close_socket(const connection& client, bool is_reading, bool has_popped) {
  const bool has_role_changed = serve_until_.erase(client.id()) > 0;
  remove_worker(client.id());
  if (client.is_closed() || !(has_role_changed || (has_popped && !sockets_.has_peer_closed(client.id()))))
    return sockets_.close(client.id());
  sockets_.half_close(client.id());
  lingering_.emplace(client.id(), lingering_socket{node_.now() + max_linger_time, has_popped});
  next_check_at_ = std::min(next_check_at_, node_.now() + closer_check_interval);
  if (!is_reading)
    sockets_.read(client.id());
}

bool role_change_closer::has_worker() const {
  return !workers_.empty() ||
         std::ranges::any_of(lingering_, [](const auto& socket) { return socket.second.has_popped; });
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
