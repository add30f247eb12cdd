#include "server/peer/connector.hpp"

#include <algorithm>

namespace troupe::peer {

namespace {

constexpr std::size_t max_candidates = 8;
constexpr duration min_backoff = std::chrono::milliseconds(50);
constexpr duration max_backoff = std::chrono::seconds(1);
/// A node that replies but does not accept is usually starting, and must be found soon once it has.
constexpr duration backoff_after_reply = std::chrono::milliseconds(200);
/// The head start of the advertised addresses, as between the attempts of RFC 8305.
constexpr duration hint_delay = std::chrono::milliseconds(250);

} // namespace

/// The attempts at one candidate address.
struct connector::route {
  route(asio::io_context& io, candidate where, host_port parts)
      : target(std::move(where)), parsed(std::move(parts)), timer(io) {}
  route(const route&) = delete;
  route& operator=(const route&) = delete;
  ~route() { cancel(); }

  void cancel() {
    ++generation;
    if (const auto attempt = std::exchange(exchange, nullptr))
      attempt->cancel();
  }

  candidate target;
  host_port parsed;
  asio::steady_timer timer;
  std::uint64_t generation = 0;            ///< identifies the timer's current wait
  std::shared_ptr<peer_exchange> exchange; ///< null between attempts
  std::size_t attempts = 0;
  duration backoff = min_backoff;
};

void connector::add(const std::string& address, address_kind kind) {
  const auto known =
      std::ranges::find(routes_, address, [](const auto& path) { return path->target.address; });
  if (known != routes_.end()) {
    if (kind == address_kind::advertised)
      (*known)->target.kind = kind;
    std::rotate(known, known + 1, routes_.end());
    return;
  }
  const auto parsed = parse_host_port(address);
  if (!parsed)
    return;
  if (routes_.size() == max_candidates)
    routes_.erase(routes_.begin());
  routes_.push_back(std::make_shared<route>(io_, candidate{address, kind}, *parsed));
  if (!is_stopped_)
    restart(routes_.back(), duration::zero());
}

void connector::forget_unless(const std::function<bool(const std::string&)>& is_wanted) {
  std::erase_if(routes_, [&](const auto& path) { return !is_wanted(path->target.address); });
}

void connector::retry_now() {
  if (is_stopped_)
    return;
  for (const auto& path : routes_) {
    path->backoff = min_backoff;
    if (!path->exchange || !path->exchange->has_reached_listener())
      restart(path, duration::zero());
  }
}

void connector::stop() {
  is_stopped_ = true;
  for (const auto& path : routes_)
    path->cancel();
}

void connector::reconnect() {
  is_stopped_ = false;
  for (const auto& path : routes_)
    restart(path, min_backoff);
}

void connector::restart(const route_ptr& path, duration delay) {
  path->backoff = min_backoff;
  schedule(path, path->target.kind == address_kind::hint ? delay + hint_delay : delay);
}

void connector::schedule(const route_ptr& path, duration delay) {
  path->cancel();
  path->timer.expires_after(delay);
  path->timer.async_wait(
      [this, weak = std::weak_ptr(path), generation = path->generation](boost::system::error_code) {
        if (const auto waiting = weak.lock(); waiting && waiting->generation == generation)
          dial(waiting);
      });
}

void connector::dial(const route_ptr& path) {
  path->exchange = owner_.make_exchange(path->parsed, path->attempts++);
  path->exchange->send(owner_.make_request(),
                       [this, weak = std::weak_ptr(path)](const peer_exchange::result<frame>& result) {
                         on_result(weak.lock(), result); // a route that ends cancels its exchange
                       });
}

void connector::on_result(const route_ptr& path, const peer_exchange::result<frame>& result) {
  const auto* const reply = std::get_if<frame>(&result);
  if (const auto* const accepted = std::get_if<acceptance>(reply); accepted && owner_.is_peer(*accepted)) {
    auto established = path->exchange->release_stream();
    stop();
    return owner_.on_connected(path->target, *accepted, std::move(established));
  }
  if (reply)
    path->backoff = std::holds_alternative<rejection>(*reply) ? max_backoff : backoff_after_reply;
  schedule(path, std::exchange(path->backoff, std::min(path->backoff * 2, max_backoff)));
  reply ? owner_.on_declined(path->target, *reply)
        : owner_.on_failure(path->target, std::get<std::string>(result));
}

} // namespace troupe::peer
