#include "server/peer/dialer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::peer {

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
  addresses_ = found.addresses;
  met_silence_ = addresses_.empty();
  if (addresses_.empty())
    return finish(nullptr, "cannot resolve the host name: " + found.error);
  if (tls_ == nullptr)
    std::erase_if(addresses_, [](const auto& address) { return !address.is_loopback(); });
  if (addresses_.empty())
    return finish(nullptr, "an address other than loopback requires --peer-certs");
  std::rotate(addresses_.begin(),
              addresses_.begin() + static_cast<std::ptrdiff_t>(target_.skip % addresses_.size()),
              addresses_.end());
  connect_next();
}

void dialer::connect_next() {
  timer_.expires_after(target_.timeout);
  timer_.async_wait([self = shared_from_this(), position = position_](boost::system::error_code cancelled) {
    boost::system::error_code ignored;
    if (!cancelled && position == self->position_)
      self->socket_.close(ignored);
  });
  socket_.async_connect({addresses_[position_], target_.address.port},
                        [self = shared_from_this()](boost::system::error_code error) {
                          self->met_silence_ |=
                              error ? error != asio::error::connection_refused : !self->socket_.is_open();
                          if (error && error != asio::error::operation_aborted)
                            return self->on_failure(error.message());
                          self->socket_.is_open() ? self->handshake() : self->on_failure("timed out");
                        });
}

void dialer::handshake() {
  boost::system::error_code ignored;
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  net::enable_keepalive(socket_, target_.timeout);
  if (tls_ == nullptr)
    return finish(net::make_plain_stream(std::move(socket_)), {});
  is_handshaking_ = true;
  net::connect_tls_to_member(
      std::move(socket_), *tls_, target_.name,
      [self = shared_from_this()](std::unique_ptr<net::stream> established, boost::system::error_code error) {
        self->is_handshaking_ = false;
        established ? self->check_name(std::move(established))
                    : self->on_failure("TLS handshake failed: " + error.message());
      });
}

void dialer::check_name(std::unique_ptr<net::stream> established) {
  const auto name = established->peer_common_name().value_or("");
  if (target_.name.empty() || name == target_.name)
    return finish(std::move(established), {});
  if (on_done_ && target_.on_other_member)
    target_.on_other_member(name, net::format_endpoint({addresses_[position_], target_.address.port}));
  on_failure(fmt::format("wrong node: the certificate there is issued to {}, not {}", name, target_.name));
}

void dialer::on_failure(const std::string& reason) {
  if (!on_done_)
    return;
  boost::system::error_code ignored;
  socket_.close(ignored);
  errors_ += errors_.empty() ? "" : "; ";
  errors_ += is_ip_address(target_.address.host)
                 ? reason
                 : fmt::format("{}: {}", addresses_[position_].to_string(), reason);
  ++position_ < addresses_.size() ? connect_next() : finish(nullptr, errors_);
}

void dialer::finish(std::unique_ptr<net::stream> established, const std::string& error) {
  const auto on_done = std::exchange(on_done_, nullptr);
  cancel();
  if (on_done)
    on_done(std::move(established), error);
}

void dialer::cancel() {
  on_done_ = nullptr;
  on_resolved_ = nullptr;
  timer_.cancel();
  boost::system::error_code ignored;
  socket_.close(ignored);
}

} // namespace troupe::peer
