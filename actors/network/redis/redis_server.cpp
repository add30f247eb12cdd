#include "actors/network/redis/redis_server.hpp"

#include "actors/network/redis/client_socket.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace troupe::network {

namespace {

using steady = std::chrono::steady_clock;

constexpr std::chrono::milliseconds tick_interval(100);
/// Connections accepted beyond maxclients, in order to send them an error or to replace idle ones.
constexpr std::size_t max_excess_clients = 64;
/// How long a dead client can occupy a connection slot.
constexpr std::chrono::minutes keepalive_timeout(5);

/// The wall-clock time at startup, advanced by the monotonic clock.
redis::unix_micros monotonic_unix_time() {
  static const auto offset =
      std::chrono::system_clock::now().time_since_epoch() - steady::now().time_since_epoch();
  return std::chrono::duration_cast<redis::unix_micros>(offset + steady::now().time_since_epoch());
}

std::uint64_t parse_id(std::string_view text) {
  std::uint64_t id = 0;
  std::from_chars(text.data(), text.data() + text.size(), id);
  return id;
}

std::string to_resp(client_reply reply) {
  if (auto* ok = std::get_if<client_ok>(&reply))
    return std::move(ok->result);
  return fmt::format("-{}\r\n", std::get<client_fail>(reply).reason); // Redis clients are never redirected
}

} // namespace

redis_server::redis_server(event_loop& loop, redis::settings config, std::string session, callbacks handlers)
    : loop_(loop), session_(std::move(session)), callbacks_(std::move(handlers)),
      server_(std::move(config), store::all_commands(), *this, monotonic_unix_time()),
      tick_timer_(loop.io()) {
  schedule_tick();
}

redis_server::~redis_server() {
  for (const auto& [id, client_socket] : std::exchange(clients_, {}))
    client_socket->close();
  listeners_.clear();
  tick_timer_.cancel();
  while (loop_.io().poll() > 0) { // drain the cancelled handlers, which reference this object
  }
}

void redis_server::add_client(std::unique_ptr<stream> accepted) {
  const auto client_socket = std::make_shared<client>(*this, std::move(accepted));
  clients_.emplace(client_socket->connection().id(), client_socket);
  client_socket->start();
}

void redis_server::listen(const std::string& address, std::uint16_t port, asio::ssl::context* tls) {
  listeners_.push_back(std::make_unique<listener>(
      loop_.io(), address, port,
      [this, tls](asio::ip::tcp::socket socket) { on_accept(std::move(socket), tls); },
      [this](boost::system::error_code reason) {
        if (!std::exchange(has_logged_accept_error_, true))
          callbacks_.warn(
              fmt::format("cannot accept a client: {} (further messages suppressed)", reason.message()));
      }));
}

void redis_server::on_accept(asio::ip::tcp::socket socket, asio::ssl::context* tls) {
  // Evicted clients are removed at the end of the loop iteration, so the count can briefly exceed maxclients.
  if (clients_.size() > server_.settings().max_clients + max_excess_clients)
    return;
  enable_keepalive(socket, keepalive_timeout);
  if (tls == nullptr)
    return add_client(make_plain_stream(std::move(socket)));
  if (handshakes_.size() > 0 && clients_.size() + handshakes_.size() >= server_.settings().max_clients)
    handshakes_.evict_oldest();
  handshakes_.start(std::move(socket), *tls,
                    [this](std::unique_ptr<stream> accepted) { add_client(std::move(accepted)); });
}

std::uint16_t redis_server::port() const { return listeners_.front()->port(); }

void redis_server::update_time() { server_.update_time(monotonic_unix_time()); }

/// Arms the timer for the next periodic tick or blocking timeout, whichever comes first.
void redis_server::schedule_tick() {
  next_tick_ = std::min(server_.now() + tick_interval, server_.next_event());
  tick_timer_.expires_after(next_tick_ - server_.now());
  tick_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (cancelled)
      return;
    update_time();
    schedule_tick();
  });
}

void redis_server::submit(redis::connection& from, redis::request request) {
  request_batch_.push_back({id_of(from, request.ticket), std::move(request.command)});
}

request_id redis_server::id_of(const redis::connection& connection, std::uint64_t ticket) const {
  return {session_ + std::to_string(connection.id()), std::to_string(ticket)};
}

void redis_server::wake(redis::connection& connection) { woken_.push_back(connection.id()); }

void redis_server::send_reply(client_reply reply) {
  update_time(); // a slow command can start and finish within one loop iteration
  const auto id = std::visit([](const auto& outcome) { return outcome.id; }, reply);
  const auto found = clients_.find(parse_id(std::string_view(id.client).substr(session_.size())));
  if (found == clients_.end() || found->second->is_closed())
    return;
  auto& connection = found->second->connection();
  connection.on_reply(parse_id(id.mid), to_resp(std::move(reply)));
  wake(connection);
}

void redis_server::before_sleep() {
  server_.run_deferred();
  for (const auto id : std::exchange(woken_, {})) {
    const auto found = clients_.find(id);
    if (found == clients_.end())
      continue;
    found->second->flush();
    if (!found->second->is_closed()) {
      readers_.push_back(found->second);
      continue;
    }
    found->second->connection().close(); // removes it from the blocking queues
    clients_.erase(found);
  }
  // Let the actors run before reading, but defer only once: a pipeline can submit work in every iteration.
  is_read_deferred_ = !request_batch_.empty() && !is_read_deferred_;
  if (!is_read_deferred_)
    resume_reading();
  if (!request_batch_.empty())
    callbacks_.on_requests(std::exchange(request_batch_, {}));
  if (server_.next_event() < next_tick_)
    schedule_tick();
  if (on_drained_ && is_drain_done())
    std::exchange(on_drained_, nullptr)();
}

/// Reading late saves system calls: a client that has its reply may have sent the next command by now, while
/// one that is still waiting has usually sent nothing.
void redis_server::resume_reading() {
  for (const auto& client_socket : readers_)
    client_socket->resume_reading();
  readers_.clear();
}

void redis_server::drain(duration timeout, std::function<void()> on_drained) {
  listeners_.clear();
  on_drained_ = std::move(on_drained);
  drain_deadline_ = steady::now() + timeout;
  for (const auto& [id, client_socket] : clients_)
    client_socket->connection().end_input();
}

bool redis_server::is_drain_done() {
  if (steady::now() >= drain_deadline_)
    return true;
  return std::all_of(clients_.begin(), clients_.end(),
                     [](const auto& entry) { return entry.second->is_idle(); });
}

} // namespace troupe::network
