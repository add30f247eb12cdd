#include "server/resp/clients/client_limits.hpp"

#include "server/resp/connection/connection.hpp"

namespace troupe::resp {

void client_limits::close_idle() {
  const std::chrono::seconds timeout(server_.settings().idle_timeout_s);
  if (timeout == std::chrono::seconds::zero())
    return;
  for (const auto& [id, client] : server_.connections()) {
    const bool is_idle = client->output().replies().is_empty() && !client->dispatcher().is_postponed() &&
                         !server_.monitors().contains(*client) && client->subscriptions().is_empty();
    if (is_idle && server_.now() - client->usage().last_used_at > timeout)
      disconnect(server_, *client, client_limit::idle_time);
  }
}

void client_limits::close_slow_readers() {
  for (const auto& [id, client] : server_.connections())
    client->output().check_soft_limit();
}

std::optional<std::string_view> client_limits::check_admission(const connection& new_client) {
  std::string_view error;
  if (const auto& user = *server_.node().users().table()->default_user();
      user.is_enabled && user.has_nopass && !new_client.access().login().is_trusted())
    error = "DENIED No password is set, so only loopback connections are accepted. To accept remote "
            "clients, use CONFIG SET requirepass, or start the server with TROUPE_PASSWORD, with "
            "--password-file, "
            "or with --tls-cert, --tls-key and --tls-ca.";
  else if (server_.connections().size() > server_.settings().max_clients &&
           !evict_unused_connection(new_client)) {
    error = "ERR max number of clients reached";
    record_disconnection(server_, new_client, client_limit::max_clients);
  } else
    return std::nullopt;
  ++server_.statistics().rejected_connections;
  return error;
}

/// Closes the oldest connection that has never sent a command, so that idle ones cannot lock out new clients.
/// Returns false if there is none.
bool client_limits::evict_unused_connection(const connection& new_client) {
  for (const auto& [id, client] : server_.connections())
    if (client != &new_client && client->usage().last_command == nullptr && !client->is_finished()) {
      disconnect(server_, *client, client_limit::max_clients);
      return true;
    }
  return false;
}

std::size_t client_limits::memory() const { return own_memory_ + server_.messages().bytes(); }

/// A shared message is freed only when all its receivers have gone, so one eviction may not be enough.
void client_limits::update_memory(std::size_t before, std::size_t after) {
  own_memory_ += after - before;
  const auto limit = after > before ? server_.settings().client_memory_limit() : 0;
  for (bool is_repeated = false; limit > 0 && memory() > limit && evict_largest_client(is_repeated);)
    is_repeated = true;
}

/// Returns whether it has evicted one.
/// @param must_share  spares the largest client if it holds no shared message
bool client_limits::evict_largest_client(bool must_share) {
  connection* largest = nullptr;
  for (const auto& [id, client] : server_.connections())
    if (!client->session().no_evict &&
        (largest == nullptr || client->memory_usage() > largest->memory_usage()))
      largest = client;
  if (largest == nullptr || largest->memory_usage() == 0 ||
      (must_share && largest->output().shared_bytes() == 0))
    return false;
  disconnect(server_, *largest, client_limit::client_memory);
  return true;
}

} // namespace troupe::resp
