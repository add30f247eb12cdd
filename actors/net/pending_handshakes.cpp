#include "actors/net/pending_handshakes.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/same_user.hpp"

#include <boost/asio/ssl/error.hpp>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <chrono>
#include <utility>

namespace troupe::net {

namespace {

/// Whether the connection has merely ended or timed out, as with a port scan or a load balancer's check.
bool is_disconnection(boost::system::error_code error) {
  return error.category() == boost::system::system_category() || error == asio::error::eof ||
         error == asio::ssl::error::stream_truncated;
}

/// Adds to OpenSSL's message which end has objected, where that is not evident.
std::string describe_handshake_error(boost::system::error_code error) {
  if (error.category() != asio::error::get_ssl_category())
    return error.message();
  const int reason = ERR_GET_REASON(static_cast<unsigned>(error.value()));
  if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST)
    return "the other end does not use TLS";
  if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX) // it has sent an alert
    return "the other end has refused this node: " + error.message();
  return error.message();
}

} // namespace

void pending_handshakes::start(asio::ip::tcp::socket accepted, asio::ssl::context& tls,
                               std::function<void(std::unique_ptr<stream>)> on_done) {
  const auto id = ++last_id_;
  boost::system::error_code ignored; // the handshake then fails too
  const auto from = accepted.remote_endpoint(ignored);
  const auto port = accepted.local_endpoint(ignored).port();
  auto on_finished = [this, id, from, port, done = std::move(on_done)](std::unique_ptr<stream> established,
                                                                       boost::system::error_code error) {
    sockets_.erase(id);
    if (established)
      done(std::move(established));
    else if (!is_disconnection(error))
      log_failure(from, port, describe_handshake_error(error));
  };
  sockets_[id] = accept_tls(std::move(accepted), tls, std::move(on_finished));
}

void pending_handshakes::start_peer(asio::ip::tcp::socket accepted, asio::ssl::context* tls,
                                    std::function<void(std::unique_ptr<stream>)> on_done) {
  if (tls == nullptr)
    return admit_same_user(std::move(accepted), on_done);
  while (size() >= max_unauthenticated(accepted))
    evict_oldest();
  start(std::move(accepted), *tls, std::move(on_done));
}

void pending_handshakes::admit_same_user(asio::ip::tcp::socket accepted,
                                         const std::function<void(std::unique_ptr<stream>)>& on_done) {
  const auto [outcome, reason] = check_same_user(accepted);
  if (outcome == user_verdict::kind::same)
    return on_done(make_plain_stream(std::move(accepted)));
  if (outcome == user_verdict::kind::refused && log_ &&
      log_limiter_.admit(reason, std::chrono::steady_clock::now()))
    log_("refused a connection to the peer port: " + reason);
}

void pending_handshakes::log_missing_certificate(stream& client) {
  boost::system::error_code error;
  const auto port = client.socket().local_endpoint(error).port();
  const auto from = client.socket().remote_endpoint(error);
  if (!error)
    log_failure(from, port, "the client has sent no certificate, but tls-auth-clients is yes");
}

void pending_handshakes::log_failure(const asio::ip::tcp::endpoint& from, std::uint16_t port,
                                     const std::string& reason) {
  const auto failure = fmt::format("on port {} failed: {}", port, reason);
  if (log_ && log_limiter_.admit(from.address().to_string() + failure, std::chrono::steady_clock::now()))
    log_(fmt::format("TLS handshake with {} {}", format_endpoint(from), failure));
}

void pending_handshakes::evict_oldest() {
  const auto socket = sockets_.begin()->second.lock();
  sockets_.erase(sockets_.begin());
  boost::system::error_code ignored;
  if (socket)
    socket->close(ignored);
}

} // namespace troupe::net
