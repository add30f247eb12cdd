#include "actors/net/dialer.hpp"

#include "actors/net/same_user.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace troupe::net {

void dialer::start(resolver& names, handler on_done) {
  // Longer than the 5 seconds after which the C library asks the second name server.
  constexpr std::chrono::seconds lookup_timeout(6);
  on_done_ = std::move(on_done);
  on_resolved_ = std::make_shared<resolver::handler>(
      [self = shared_from_this()](const resolver::result& found) { self->on_resolved(found); });
  names.resolve(target_.address.host, on_resolved_);
  timer_.expires_after(lookup_timeout);
  timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
    if (!cancelled && self->on_resolved_)
      self->on_resolved({.error = "timed out"});
  });
}

void dialer::on_resolved(const resolver::result& found) {
  on_resolved_ = nullptr;
  met_silence_ = found.addresses.empty();
  auto addresses = found.addresses;
  if (addresses.empty())
    errors_ = "cannot resolve the host name: " + found.error;
  boost::system::error_code has_no_hint;
  if (const auto hint = asio::ip::make_address(target_.hint, has_no_hint);
      !has_no_hint && !is_ip_address(target_.address.host) && std::ranges::count(addresses, hint) == 0)
    addresses.push_back(hint);
  if (addresses.empty())
    return finish(nullptr, errors_);
  for (const auto& address : addresses)
    if (tls_ != nullptr || is_on_loopback(address))
      endpoints_.emplace_back(address, target_.address.port);
  if (endpoints_.empty())
    return finish(nullptr, "an address other than loopback requires --peer-certs");
  std::rotate(endpoints_.begin(),
              endpoints_.begin() + static_cast<std::ptrdiff_t>(target_.skip % endpoints_.size()),
              endpoints_.end());
  connect_next();
}

void dialer::connect_next() {
  const auto race = std::make_shared<connection_race>(io_, endpoints_, target_.timeout);
  race_ = race;
  race->start(std::bind_front(&dialer::on_connected, shared_from_this()));
}

void dialer::on_connected(connection_race::result outcome) {
  for (const auto& [tried, error] : outcome.failures) {
    met_silence_ |= error != asio::error::connection_refused;
    rule_out(tried, error == asio::error::timed_out ? "timed out" : error.message());
  }
  if (!outcome.socket)
    return finish(nullptr, errors_);
  reached_ = outcome.reached;
  has_passed_over_address_ |= !endpoints_.empty() && reached_ != endpoints_.front();
  handshake(std::move(*outcome.socket));
}

void dialer::handshake(asio::ip::tcp::socket socket) {
  boost::system::error_code ignored;
  socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  enable_keepalive(socket, target_.timeout);
  is_handshaking_ = true;
  if (tls_ == nullptr)
    return check_user(make_plain_stream(std::move(socket)), {});
  connect_tls_to_member(
      std::move(socket), *tls_, target_.name,
      [self = shared_from_this()](std::unique_ptr<stream> established, boost::system::error_code error) {
        self->is_handshaking_ = false;
        established ? self->check_name(std::move(established))
                    : self->on_failure("TLS handshake failed: " + error.message());
      });
}

/// Nothing may be sent before the peer has accepted the connection. No event reports that, so this polls.
void dialer::check_user(std::unique_ptr<stream> established, std::chrono::milliseconds waited) {
  using namespace std::chrono_literals;
  const auto verdict = check_same_user(established->socket());
  const bool is_pending = verdict.outcome == user_verdict::kind::pending;
  if (is_pending && (!target_.accept_timeout || waited < *target_.accept_timeout)) {
    const auto delay = std::clamp(waited / 4, 1ms, 50ms);
    timer_.expires_after(delay);
    return timer_.async_wait([self = shared_from_this(), waiting = std::move(established),
                              total = waited + delay](boost::system::error_code) mutable {
      if (self->on_done_)
        self->check_user(std::move(waiting), total);
    });
  }
  is_handshaking_ = false;
  met_silence_ |= is_pending;
  verdict.outcome == user_verdict::kind::same ? finish(std::move(established), {})
                                              : on_failure(verdict.reason);
}

void dialer::check_name(std::unique_ptr<stream> established) {
  const auto name = established->peer_common_name().value_or("");
  if (target_.name.empty() || name == target_.name)
    return finish(std::move(established), {});
  if (on_done_ && target_.on_other_member)
    target_.on_other_member(name, format_endpoint(reached_));
  on_failure(fmt::format("wrong node: the certificate there is issued to {}, not {}", name, target_.name));
}

void dialer::rule_out(const asio::ip::tcp::endpoint& tried, const std::string& reason) {
  std::erase(endpoints_, tried);
  errors_ += errors_.empty() ? "" : "; ";
  errors_ += is_ip_address(target_.address.host) ? reason
                                                 : fmt::format("{}: {}", tried.address().to_string(), reason);
}

/// Continues with the other addresses after a failed handshake.
void dialer::on_failure(const std::string& reason) {
  if (!on_done_)
    return;
  rule_out(reached_, reason);
  endpoints_.empty() ? finish(nullptr, errors_) : connect_next();
}

void dialer::finish(std::unique_ptr<stream> established, const std::string& error) {
  const auto on_done = std::exchange(on_done_, nullptr);
  cancel();
  if (on_done)
    on_done(std::move(established), error);
}

void dialer::cancel() {
  on_done_ = nullptr;
  on_resolved_ = nullptr;
  timer_.cancel();
  if (const auto race = race_.lock())
    race->cancel();
}

} // namespace troupe::net
