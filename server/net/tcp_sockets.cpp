#include "server/net/tcp_sockets.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/stream.hpp"

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <utility>

namespace troupe::net {

namespace {

/// Connections accepted beyond maxclients, in order to send them an error or to replace idle ones.
constexpr std::size_t max_excess_clients = 64;
/// How long a dead client can occupy a connection slot.
constexpr std::chrono::minutes keepalive_timeout(5);
/// Read buffer sizes. A client that fills the small buffer gets a larger one.
constexpr std::size_t small_buffer_bytes = 4 << 10;
constexpr std::size_t large_buffer_bytes = 64 << 10;

std::string address_of(asio::ip::tcp::socket& socket, bool is_local) {
  boost::system::error_code error;
  auto endpoint = socket.local_endpoint(error);
  // Unlike getpeername, SO_PEERNAME also names a client that has sent its commands and reset the connection.
  auto size = static_cast<socklen_t>(endpoint.size());
  if (!is_local && ::getsockopt(socket.native_handle(), SOL_SOCKET, SO_PEERNAME, endpoint.data(), &size) != 0)
    endpoint = socket.remote_endpoint(error);
  return error ? "?:0" : format_endpoint(endpoint);
}

/// The start of the kernel's `tcp_info`. That of glibc lacks these fields, and <linux/tcp.h> conflicts with
/// it.
struct tcp_counters {
  char earlier_fields[120];
  std::uint64_t bytes_acked;
  std::uint64_t bytes_received;
};

tcp_counters read_tcp_counters(asio::ip::tcp::socket& socket) {
  tcp_counters counters{};
  socklen_t size = sizeof(counters);
  ::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &counters, &size);
  return counters;
}

} // namespace

/// Pending I/O handlers keep it alive.
struct tcp_sockets::open_socket {
  std::unique_ptr<net::stream> stream;
  resp::service service;
  std::string input = std::string(small_buffer_bytes, '\0');
  resp::output_chunk output{}; ///< being written
  bool has_input_ended = false;
  bool has_write_failed = false;
};

tcp_sockets::~tcp_sockets() {
  for (const auto& [id, socket] : std::exchange(sockets_, {}))
    socket->stream->close();
  listeners_.clear();
  while (handshakes_.size() > 0)
    handshakes_.evict_oldest();
  while (io_.poll() > 0) { // drain the cancelled handlers, which reference this object
  }
}

std::uint16_t tcp_sockets::listen(const std::string& address, std::uint16_t port, resp::service service,
                                  asio::ssl::context* tls) {
  listeners_.push_back(std::make_unique<listener>(
      io_, address, port,
      [this, service, tls](asio::ip::tcp::socket socket) { on_accept(std::move(socket), service, tls); },
      [this](boost::system::error_code reason) {
        if (!std::exchange(has_logged_accept_error_, true))
          warn_(fmt::format("cannot accept a client: {} (further messages suppressed)", reason.message()));
      }));
  return listeners_.back()->port();
}

void tcp_sockets::on_accept(asio::ip::tcp::socket socket, resp::service service, asio::ssl::context* tls) {
  const bool lacks_descriptors = has_reserved_descriptor(socket);
  if (handshakes_.size() > 0 &&
      (lacks_descriptors || count_of(service) + handshakes_.size() >= max_clients_ ||
       !resp::has_memory_for_connection(*budget_, handshakes_.size())))
    handshakes_.evict_oldest();
  if (lacks_descriptors || count_of(service) > max_clients_ + max_excess_clients)
    return;
  enable_keepalive(socket, keepalive_timeout);
  if (tls == nullptr)
    return add(make_plain_stream(std::move(socket)), service);
  handshakes_.start(std::move(socket), *tls,
                    [this, service](std::unique_ptr<stream> accepted) { add(std::move(accepted), service); });
}

void tcp_sockets::add(std::unique_ptr<stream> accepted, resp::service service) {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const auto id = ids_.next(std::chrono::duration_cast<std::chrono::microseconds>(now));
  const auto name = accepted->peer_common_name();
  if (expects_certificates_ && !name)
    handshakes_.log_missing_certificate(*accepted);
  events_.emplace_back(resp::socket_opened{id, address_of(accepted->socket(), false),
                                           address_of(accepted->socket(), true), service, name.has_value(),
                                           name.value_or("")});
  sockets_.emplace(id, std::make_shared<open_socket>(open_socket{std::move(accepted), service}));
  ++count_of(service);
}

std::vector<resp::socket_event> tcp_sockets::poll() {
  if (events_.empty()) { // otherwise the actors have more work first
    for (const auto client : requested_reads_)
      start_read(client);
    requested_reads_.clear();
  }
  return std::exchange(events_, {});
}

void tcp_sockets::start_read(resp::client_id client) {
  const auto found = sockets_.find(client);
  if (found == sockets_.end())
    return;
  const auto& socket = found->second;
  socket->stream->read_some(
      asio::buffer(socket->input),
      [this, client, socket](boost::system::error_code error, std::size_t bytes) {
        socket->has_input_ended = error.failed();
        log_timeout(client, *socket, error);
        events_.emplace_back(resp::socket_read{client, socket->input.substr(0, bytes), error.failed()});
        if (bytes == small_buffer_bytes && bytes == socket->input.size() && sockets_.contains(client))
          grow_input(*socket);
      });
}

/// Logs that the kernel has given up a connection with unsent replies. It tells either the read or the write.
void tcp_sockets::log_timeout(resp::client_id client, const open_socket& socket,
                              const boost::system::error_code& error) {
  if (error && error == asio::error::timed_out && !socket.output.bytes().empty())
    warn_(fmt::format("disconnected client id={}: it has read no reply for {} minutes", client,
                      keepalive_timeout.count()));
}

/// A pending read keeps its buffer while the client is idle, so the more sockets have grown, the less they
/// get.
void tcp_sockets::grow_input(open_socket& socket) {
  constexpr std::size_t shared_bytes = 8 << 20;
  if (const auto bytes = std::min(shared_bytes / (grown_inputs_ + 1), large_buffer_bytes);
      bytes > small_buffer_bytes) {
    socket.input.resize(bytes);
    ++grown_inputs_;
  }
}

bool tcp_sockets::write(resp::client_id client, resp::output_chunk& chunk) {
  const auto& socket = sockets_.at(client);
  if (socket->has_write_failed) { // Asio would wait for ever for the socket to become writable again
    asio::post(io_, [this, client] { events_.emplace_back(resp::socket_written{client, true}); });
    return false;
  }
  const auto written = socket->stream->try_write(asio::buffer(chunk.bytes()));
  if (written == chunk.bytes().size())
    return true;
  socket->output = std::move(chunk);
  socket->stream->write_all(asio::buffer(socket->output.bytes()) + written,
                            [this, client, socket](boost::system::error_code error, std::size_t) {
                              log_timeout(client, *socket, error);
                              std::string().swap(socket->output.owned);
                              socket->output.shared.reset();
                              socket->has_write_failed = error.failed();
                              events_.emplace_back(resp::socket_written{client, error.failed()});
                            });
  return false;
}

bool tcp_sockets::has_peer_closed(resp::client_id client) {
  const auto found = sockets_.find(client);
  if (found == sockets_.end())
    return true;
  const auto socket = found->second;
  pollfd state{socket->stream->socket().native_handle(), POLLIN | POLLRDHUP, 0};
  ::poll(&state, 1, 0);
  // Some TLS clients send close_notify, and close the socket only later. Only the pending read can tell that
  // record from data.
  if (state.revents == POLLIN && socket->stream->is_encrypted())
    io_.poll();
  return socket->has_input_ended || (state.revents & ~POLLIN) != 0;
}

std::uint64_t tcp_sockets::arrived_bytes(resp::client_id client) {
  return read_tcp_counters(sockets_.at(client)->stream->socket()).bytes_received;
}

std::uint64_t tcp_sockets::delivered_bytes(resp::client_id client) {
  return read_tcp_counters(sockets_.at(client)->stream->socket()).bytes_acked;
}

void tcp_sockets::half_close(resp::client_id client) {
  boost::system::error_code ignored; // the next read reports it
  sockets_.at(client)->stream->socket().shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
}

void tcp_sockets::close(resp::client_id client) {
  const auto socket = std::move(sockets_.extract(client).mapped());
  socket->stream->close();
  --count_of(socket->service);
  grown_inputs_ -= socket->input.size() > small_buffer_bytes ? 1 : 0;
}

} // namespace troupe::net
