#include "server/sim/virtual_sockets.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::testkit {

namespace {

/// What the kernels on both sides buffer in one direction. Small, so that ordinary replies can fill it.
constexpr std::size_t socket_buffer_bytes = 4 << 10;
/// The most that one read returns, as with real sockets.
constexpr std::size_t max_read_bytes = 64 << 10;

} // namespace

const virtual_sockets::socket& virtual_sockets::find(client_id client, call_name call) const {
  const auto found = sockets_.find(client);
  check_usage(found != sockets_.end(), "there is no such connection; pass the result of connect", call);
  return found->second;
}

virtual_sockets::socket& virtual_sockets::find(client_id client, call_name call) {
  return const_cast<socket&>(std::as_const(*this).find(client, call));
}

// ---- the client's side

client_id virtual_sockets::connect(replica_id node, const std::string& host) {
  check_replica(node, sim_.ids().size());
  const auto sequence = sockets_.size() + 1;
  const auto client = resp::make_client_id(sequence, sim_.member_of(node));
  auto& connection =
      sockets_.emplace(client, socket{{first_client, node}, {node, first_client}}).first->second;
  if (const auto listener = listeners_.find(node); listener != listeners_.end()) {
    connection.is_open = connection.is_connected = true;
    listener->second(resp::socket_opened{.client = client,
                                         .address = fmt::format("{}:{}", host, 10'000 + sequence % 50'000),
                                         .local_address = site_.client_address(node),
                                         .has_certificate = true}); // remote clients need that or a password
  }
  return client;
}

void virtual_sockets::send(client_id client, std::string_view bytes) {
  auto& connection = find(client);
  const auto deliver = [this, client, &connection](const std::string& data) {
    if (connection.has_input_ended)
      return;
    connection.input += data;
    connection.arrived_bytes += data.size();
    complete_operations(client);
  };
  connection.unread_input_bytes += bytes.size();
  if (connection.is_connected && !network_.send(connection.to_server, "commands", bytes, deliver))
    reset(client);
}

bool virtual_sockets::is_sending(client_id client) const {
  return is_connected(client) && find(client).unread_input_bytes > socket_buffer_bytes;
}

std::string virtual_sockets::receive(client_id client) {
  auto& connection = find(client);
  connection.unread_bytes -= connection.output.size();
  if (connection.is_writing) // actors run only in a step, and the caller may be outside of one
    sim_.schedule_at(sim_.now(), [] {});
  complete_operations(client);
  return std::exchange(connection.output, {});
}

void virtual_sockets::on_readable(client_id client, std::function<void()> callback) {
  find(client).on_readable = std::move(callback);
}

void virtual_sockets::disconnect(client_id client) {
  auto& connection = find(client);
  connection.is_connected = false;
  network_.after_data(connection.to_server, [this, client, &connection] {
    connection.has_input_ended = true;
    complete_operations(client);
  });
}

void virtual_sockets::disconnect_unnoticed(client_id client, duration lag) {
  check_duration("the lag", lag, {}, max_delay);
  auto& connection = find(client);
  connection.is_connected = false;
  network_.after_data(connection.to_server, [this, client, lag, &connection] {
    connection.has_input_ended = true;
    sim_.schedule_at(sim_.now() + lag, [this, client] { complete_operations(client); });
  });
}

void virtual_sockets::notify(const socket& connection) {
  if (const auto callback = connection.on_readable) // a copy, because it may remove itself
    callback();
}

void virtual_sockets::end_output(client_id client) {
  auto& connection = find(client);
  if (std::exchange(connection.is_connected, false))
    notify(connection);
}

/// Breaks the connection in both directions. Data in flight is lost.
void virtual_sockets::reset(client_id client) {
  find(client).has_input_ended = true;
  sim_.schedule_at(sim_.now(), [this, client] {
    complete_operations(client);
    end_output(client);
  });
}

// ---- the server's side

resp::client_sockets& virtual_sockets::listen(replica_id node, event_handler handler) {
  listeners_[node] = std::move(handler);
  return *this;
}

void virtual_sockets::stop_listening(replica_id node) {
  listeners_.erase(node);
  for (const auto& [client, connection] : sockets_)
    if (connection.to_server.to == node)
      close(client);
}

void virtual_sockets::read(client_id client) {
  find(client).is_reading = true;
  complete_operations(client);
}

bool virtual_sockets::write(client_id client, resp::output_chunk& chunk) {
  auto& connection = find(client);
  if (!connection.is_open || !sim_.is_alive(connection.to_server.to))
    return false;
  const auto deliver = [&connection](const std::string& data) {
    if (!connection.is_connected)
      return;
    connection.output += data;
    notify(connection);
  };
  const auto bytes = chunk.bytes();
  connection.unread_bytes += bytes.size();
  if (connection.recorded_output != nullptr && !connection.has_input_ended)
    *connection.recorded_output += bytes;
  if (!connection.has_input_ended && !network_.send(connection.to_client, "replies", bytes, deliver))
    reset(client);
  if (!connection.has_input_ended && connection.unread_bytes <= socket_buffer_bytes)
    return true;
  connection.is_writing = true;
  complete_operations(client);
  return false;
}

void virtual_sockets::half_close(client_id client) {
  network_.after_data(find(client).to_client, [this, client] { end_output(client); });
}

void virtual_sockets::close(client_id client) {
  if (std::exchange(find(client).is_open, false))
    half_close(client);
}

/// Completes the server's read and write if they can proceed.
void virtual_sockets::complete_operations(client_id client) {
  auto& connection = find(client);
  if (!connection.is_open)
    return;
  const auto& report = listeners_.at(connection.to_server.to);
  if (connection.is_writing &&
      (connection.has_input_ended || connection.unread_bytes <= socket_buffer_bytes)) {
    connection.is_writing = false;
    report(resp::socket_written{client, connection.has_input_ended});
  }
  auto& input = connection.input;
  if (!connection.is_reading || (input.empty() && !connection.has_input_ended))
    return;
  connection.is_reading = false;
  const auto available = std::min(input.size(), max_read_bytes);
  const auto size = available > 0 && rng_.bernoulli(0.2) ? 1 + rng_.below(available) : available;
  connection.unread_input_bytes -= size;
  resp::socket_read event{client, input.substr(0, size), input.empty()};
  input.erase(0, size);
  report(std::move(event));
}

} // namespace troupe::testkit
