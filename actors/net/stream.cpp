#include "actors/net/stream.hpp"

#include "actors/net/certified_streams.hpp"
#include "actors/net/paced_executor.hpp"
#include "actors/net/tls.hpp"

#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <expected>
#include <mutex>

namespace troupe::net {

namespace {

constexpr std::chrono::seconds handshake_timeout(10);

using tls_stream = asio::ssl::stream<asio::ip::tcp::socket>;

/// Orders `replace_tls_context` and the creation of streams. A stream has its own reference to the SSL_CTX.
std::mutex tls_context_mutex;

std::shared_ptr<tls_stream> make_tls_stream(asio::ip::tcp::socket socket, asio::ssl::context& tls) {
  const std::lock_guard lock(tls_context_mutex);
  return std::make_shared<tls_stream>(std::move(socket), tls);
}

template <class Socket>
class socket_stream : public stream {
 public:
  explicit socket_stream(Socket connected) : socket_(std::move(connected)) {
    boost::system::error_code ignored; // the next read or write reports it
    socket_stream::socket().non_blocking(true, ignored);
  }
  ~socket_stream() override {
    if constexpr (std::is_same_v<Socket, tls_stream>) {
      certified_streams::remove(*this);
      // Otherwise OpenSSL drops the session from its cache, and clients without tickets cannot resume it.
      SSL_set_shutdown(socket_.native_handle(), SSL_SENT_SHUTDOWN);
    }
  }

  void read_some(asio::mutable_buffer buffer, handler on_done) override {
    socket_.async_read_some(buffer, std::move(on_done));
  }
  void write_all(asio::const_buffer buffer, handler on_done) override {
    asio::async_write(socket_, buffer, std::move(on_done));
  }
  std::size_t try_write(asio::const_buffer buffer) override {
    boost::system::error_code ignored;
    if constexpr (std::is_same_v<Socket, asio::ip::tcp::socket>)
      return socket_.write_some(buffer, ignored);
    else // a TLS record cannot be written partially
      return 0;
  }
  asio::ip::tcp::socket& socket() override {
    if constexpr (std::is_same_v<Socket, asio::ip::tcp::socket>)
      return socket_;
    else
      return socket_.next_layer();
  }
  bool is_encrypted() const override { return std::is_same_v<Socket, tls_stream>; }
  std::optional<std::string> peer_common_name() override {
    if constexpr (std::is_same_v<Socket, tls_stream>)
      if (const X509* const certificate = SSL_get0_peer_certificate(socket_.native_handle()))
        return common_name(certificate);
    return std::nullopt;
  }

 private:
  Socket socket_;
};

class verify_category final : public boost::system::error_category {
 public:
  using error_category::message;

  const char* name() const noexcept override { return "x509"; }
  std::string message(int result) const override {
    return fmt::format("certificate verify failed: {}", describe_verify_error(result));
  }
};

/// @param result  one of X509_V_ERR_*
boost::system::error_code verify_error(long result) {
  static const verify_category category;
  return {static_cast<int>(result), category};
}

bool is_ip_literal(const std::string& host) {
  boost::system::error_code error;
  asio::ip::make_address(host, error);
  return !error;
}

/// Sends `server_name` as SNI, unless it is an IP address (RFC 6066, section 3).
std::shared_ptr<tls_stream> make_tls_client(asio::ip::tcp::socket socket, asio::ssl::context& tls,
                                            std::string server_name) {
  auto client = make_tls_stream(std::move(socket), tls);
  client->set_verify_mode(asio::ssl::verify_peer);
  if (!server_name.empty() && !is_ip_literal(server_name))
    SSL_ctrl(client->native_handle(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
             server_name.data());
  return client;
}

/// False if `host` cannot be verified. OpenSSL would skip the check for an empty name.
bool set_expected_host(SSL* ssl, const std::string& host) {
  auto* const parameters = SSL_get0_param(ssl);
  if (is_ip_literal(host))
    return X509_VERIFY_PARAM_set1_ip_asc(parameters, host.c_str()) == 1;
  X509_VERIFY_PARAM_set_hostflags(parameters, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  return !host.empty() && X509_VERIFY_PARAM_set1_host(parameters, host.data(), host.size()) == 1;
}

/// Fails with one of X509_V_ERR_* if the chain is excluded, or if the context was replaced during the
/// handshake, by one that does not trust the other end. This also judges resumed sessions.
std::expected<std::unique_ptr<stream>, int> complete_handshake(tls_stream socket, asio::ssl::context& tls) {
  const SSL* const connection = socket.native_handle();
  auto chain = chain_of(connection);
  std::unique_ptr<stream> established = std::make_unique<socket_stream<tls_stream>>(std::move(socket));
  if (chain.all.empty())
    return established;
  const std::lock_guard lock(tls_context_mutex);
  if (SSL_get_SSL_CTX(connection) != tls.native_handle() &&
      !std::ranges::includes(trusted_authorities(tls.native_handle()), chain.trusted))
    return std::unexpected(X509_V_ERR_CERT_UNTRUSTED);
  if (!certified_streams::add(*established, tls, std::move(chain)))
    return std::unexpected(excluded_chain);
  return established;
}

void start_handshake(const std::shared_ptr<tls_stream>& socket, asio::ssl::context& tls,
                     tls_stream::handshake_type side, handshake_handler on_done) {
  const auto timeout = std::make_shared<asio::steady_timer>(socket->get_executor(), handshake_timeout);
  timeout->async_wait([socket](boost::system::error_code cancelled) {
    boost::system::error_code ignored;
    if (!cancelled)
      socket->next_layer().close(ignored);
  });
  auto on_finished = [socket, &tls, timeout, done = std::move(on_done)](boost::system::error_code error) {
    timeout->cancel();
    if (!error) {
      auto established = complete_handshake(std::move(*socket), tls);
      return established ? done(std::move(*established), error)
                         : done(nullptr, verify_error(established.error()));
    }
    const auto result = SSL_get_verify_result(socket->native_handle());
    done(nullptr, result == X509_V_OK ? error : verify_error(result));
  };
  // The intermediate steps, which do the expensive work, inherit the handler's executor.
  socket->async_handshake(
      side, asio::bind_executor(paced_executor::on(socket->get_executor()), std::move(on_finished)));
}

} // namespace

void stream::close() {
  if (is_encrypted())
    certified_streams::remove(*this);
  boost::system::error_code ignored;
  socket().shutdown(asio::ip::tcp::socket::shutdown_both, ignored);
  socket().close(ignored);
}

std::unique_ptr<stream> make_plain_stream(asio::ip::tcp::socket tcp_socket) {
  return std::make_unique<socket_stream<asio::ip::tcp::socket>>(std::move(tcp_socket));
}

std::weak_ptr<asio::ip::tcp::socket> accept_tls(asio::ip::tcp::socket tcp_socket, asio::ssl::context& tls,
                                                handshake_handler on_done) {
  const auto socket = make_tls_stream(std::move(tcp_socket), tls);
  start_handshake(socket, tls, tls_stream::server, std::move(on_done));
  return std::shared_ptr<asio::ip::tcp::socket>(socket, &socket->next_layer());
}

void connect_tls_to_host(asio::ip::tcp::socket socket, asio::ssl::context& tls, std::string host,
                         handshake_handler on_done) {
  host.resize(std::min(host.find('%'), host.size())); // certificates have neither an IPv6 zone
  if (host.ends_with('.'))                            // nor a trailing dot
    host.pop_back();
  const auto client = make_tls_client(std::move(socket), tls, host);
  if (set_expected_host(client->native_handle(), host))
    return start_handshake(client, tls, tls_stream::client, std::move(on_done));
  asio::post(client->get_executor(),
             [fail = std::move(on_done)] { fail(nullptr, verify_error(X509_V_ERR_HOSTNAME_MISMATCH)); });
}

void connect_tls_to_member(asio::ip::tcp::socket socket, asio::ssl::context& tls,
                           const std::string& member_name, handshake_handler on_done) {
  start_handshake(make_tls_client(std::move(socket), tls, member_name), tls, tls_stream::client,
                  std::move(on_done));
}

void replace_tls_context(asio::ssl::context& tls, asio::ssl::context replacement) {
  const std::lock_guard lock(tls_context_mutex);
  tls = std::move(replacement);
  certified_streams::reset_untrusted(tls, trusted_authorities(tls.native_handle()));
}

void enable_keepalive(asio::ip::tcp::socket& tcp_socket, std::chrono::seconds timeout) {
  const auto set = [&tcp_socket](int option, int value) {
    ::setsockopt(tcp_socket.native_handle(), IPPROTO_TCP, option, &value, sizeof value);
  };
  constexpr int probes = 3;
  const auto interval = std::max(1, static_cast<int>(timeout.count()) / (probes + 1));
  boost::system::error_code ignored; // the next read or write reports it
  tcp_socket.set_option(asio::socket_base::keep_alive(true), ignored);
  set(TCP_KEEPIDLE, interval);
  set(TCP_KEEPINTVL, interval);
  set(TCP_KEEPCNT, probes);
  set(TCP_USER_TIMEOUT, static_cast<int>(std::chrono::milliseconds(timeout).count()));
}

std::string format_endpoint(const asio::ip::tcp::endpoint& endpoint) {
  const auto address = endpoint.address().to_string();
  return endpoint.address().is_v6() ? fmt::format("[{}]:{}", address, endpoint.port())
                                    : fmt::format("{}:{}", address, endpoint.port());
}

} // namespace troupe::net
