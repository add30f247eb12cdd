#include "actors/network/redis/redis_port.hpp"

#include "actors/network/redis/redis_client.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <charconv>
#include <utility>

namespace troupe::net {

namespace {

using steady = std::chrono::steady_clock;

constexpr std::chrono::milliseconds between_ticks(100);
/// Connections accepted beyond maxclients, in order to send them an error or to replace idle ones.
constexpr std::size_t most_to_refuse = 64;
/// How long a dead client can occupy a connection slot.
constexpr std::chrono::minutes longest_silence(5);

/// The wall-clock time at startup, advanced by the monotonic clock.
redis::time_of_day time_of_day() {
  static const auto difference =
      std::chrono::system_clock::now().time_since_epoch() - steady::now().time_since_epoch();
  return std::chrono::duration_cast<redis::time_of_day>(difference + steady::now().time_since_epoch());
}

std::uint64_t number_in(std::string_view text) {
  std::uint64_t n = 0;
  std::from_chars(text.data(), text.data() + text.size(), n);
  return n;
}

std::string text_of(client_reply r) {
  if (auto* ok = std::get_if<client_ok>(&r))
    return std::move(ok->answer);
  return fmt::format("-{}\r\n", std::get<client_fail>(r).reason); // Redis clients are never redirected
}

} // namespace

redis_port::redis_port(event_loop& loop, redis::settings s, std::string session, neighbours n)
    : loop_(loop), session_(std::move(session)), neighbours_(std::move(n)),
      server_(std::move(s), kv::all_commands(), *this, time_of_day()), ticks_(loop.io()) {
  tick();
}

redis_port::~redis_port() {
  for (const auto& [number, c] : std::exchange(clients_, {}))
    c->close();
  doors_.clear();
  ticks_.cancel();
  while (loop_.io().poll() > 0) { // drain the cancelled handlers, which reference this object
  }
}

void redis_port::add(std::unique_ptr<stream> s) {
  const auto c = std::make_shared<client>(*this, std::move(s));
  clients_.emplace(c->connection().number(), c);
  c->greet();
}

void redis_port::listen(const std::string& address, std::uint16_t port, asio::ssl::context* tls) {
  doors_.push_back(std::make_unique<door>(
      loop_.io(), address, port, [this, tls](asio::ip::tcp::socket s) { take_in(std::move(s), tls); },
      [this](boost::system::error_code why) {
        if (!std::exchange(has_complained_, true))
          neighbours_.warn(
              fmt::format("cannot accept a client: {} (further messages suppressed)", why.message()));
      }));
}

void redis_port::take_in(asio::ip::tcp::socket socket, asio::ssl::context* tls) {
  // Evicted clients are removed at the end of the loop iteration, so the count can briefly exceed maxclients.
  if (clients_.size() > server_.settings().max_clients + most_to_refuse)
    return;
  notice_silence(socket, longest_silence);
  if (tls == nullptr)
    return add(in_the_clear(std::move(socket)));
  if (newcomers_.size() > 0 && clients_.size() + newcomers_.size() >= server_.settings().max_clients)
    newcomers_.cut_off_oldest();
  newcomers_.take_in(std::move(socket), *tls, [this](std::unique_ptr<stream> s) { add(std::move(s)); });
}

std::uint16_t redis_port::port() const { return doors_.front()->port(); }

void redis_port::tell_time() { server_.time_is(time_of_day()); }

/// Arms the timer for the next periodic tick or blocking timeout, whichever comes first.
void redis_port::tick() {
  next_tick_ = std::min(server_.now() + between_ticks, server_.next_event());
  ticks_.expires_after(next_tick_ - server_.now());
  ticks_.async_wait([this](boost::system::error_code ended) {
    if (ended)
      return;
    tell_time();
    tick();
  });
}

void redis_port::submit(redis::connection& from, redis::request r) {
  arrived_.push_back({id_of(from, r.ticket), std::move(r.command)});
}

request_id redis_port::id_of(const redis::connection& c, std::uint64_t ticket) const {
  return {session_ + std::to_string(c.number()), std::to_string(ticket)};
}

void redis_port::wake(redis::connection& c) { awake_.push_back(c.number()); }

void redis_port::answer(client_reply r) {
  tell_time(); // a slow command can start and finish within one loop iteration
  const auto id = std::visit([](const auto& what) { return what.id; }, r);
  const auto found = clients_.find(number_in(std::string_view(id.client).substr(session_.size())));
  if (found == clients_.end() || found->second->is_closed())
    return;
  auto& c = found->second->connection();
  c.answer(number_in(id.mid), text_of(std::move(r)));
  wake(c);
}

void redis_port::end_turn() {
  server_.run_deferred();
  for (const auto number : std::exchange(awake_, {})) {
    const auto found = clients_.find(number);
    if (found == clients_.end())
      continue;
    found->second->go_on();
    if (!found->second->is_closed()) {
      readers_.push_back(found->second);
      continue;
    }
    found->second->connection().cut_off(); // removes it from the blocking queues
    clients_.erase(found);
  }
  // Let the actors run before reading, but defer only once: a pipeline can submit work in every iteration.
  is_reading_put_off_ = !arrived_.empty() && !is_reading_put_off_;
  if (!is_reading_put_off_)
    read_on();
  if (!arrived_.empty())
    neighbours_.hand_in(std::exchange(arrived_, {}));
  if (server_.next_event() < next_tick_)
    tick();
  if (when_closed_ && end_closing())
    std::exchange(when_closed_, nullptr)();
}

/// Reading late saves system calls: a client that has its reply may have sent the next command by now, while
/// one that is still waiting has usually sent nothing.
void redis_port::read_on() {
  for (const auto& c : readers_)
    c->read_on();
  readers_.clear();
}

void redis_port::close(duration timeout, std::function<void()> when_done) {
  doors_.clear();
  when_closed_ = std::move(when_done);
  close_by_ = steady::now() + timeout;
  for (const auto& [number, c] : clients_)
    c->connection().end_input();
}

bool redis_port::end_closing() {
  if (steady::now() >= close_by_)
    return true;
  return std::all_of(clients_.begin(), clients_.end(), [](const auto& c) { return c.second->is_idle(); });
}

} // namespace troupe::net
