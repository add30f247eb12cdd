#pragma once
// A common interface for plaintext and TLS connections.

#include "actors/runtime/asio.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/context.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace troupe::net {

class stream {
 public:
  using handler = std::function<void(boost::system::error_code, std::size_t)>;

  virtual ~stream() = default;
  virtual void read_some(asio::mutable_buffer buffer, handler on_done) = 0;
  virtual void write_all(asio::const_buffer buffer, handler on_done) = 0;
  /// Non-blocking write. Returns the number of bytes written, 0 on error. Pass the rest to `write_all`, which
  /// reports errors.
  virtual std::size_t try_write(asio::const_buffer) { return 0; }
  virtual asio::ip::tcp::socket& socket() = 0;
  virtual bool is_encrypted() const { return false; }
  /// The common name in the peer's certificate; nullopt if it presented none.
  virtual std::optional<std::string> peer_common_name() { return std::nullopt; }

  /// Closes the socket immediately. Pending operations complete with an error.
  void close();
};

std::unique_ptr<stream> make_plain_stream(asio::ip::tcp::socket tcp_socket);

/// Receives the stream, or null and the error if the handshake failed or timed out.
using handshake_handler = std::function<void(std::unique_ptr<stream>, boost::system::error_code)>;

/// Performs the server side of a TLS handshake.
/// @param tls  must outlive the stream
/// @return the socket, valid until `on_done` is called
std::weak_ptr<asio::ip::tcp::socket> accept_tls(asio::ip::tcp::socket tcp_socket, asio::ssl::context& tls,
                                                handshake_handler on_done);

/// Performs the client side of a TLS handshake. The certificate must be valid for `host` (RFC 6125).
/// @param host  an IP address without brackets, or a DNS name, which is also sent as SNI
void connect_tls_to_host(asio::ip::tcp::socket socket, asio::ssl::context& tls, std::string host,
                         handshake_handler on_done);

/// Performs the client side of a TLS handshake. It accepts any certificate of the CA, so the caller must
/// check `peer_common_name` before it sends anything.
/// @param member_name  sent as SNI; empty if unknown
void connect_tls_to_member(asio::ip::tcp::socket socket, asio::ssl::context& tls,
                           const std::string& member_name, handshake_handler on_done);

/// Changes the certificates for new connections, which cannot resume earlier sessions, and resets the open
/// ones whose CA the replacement does not trust. Other threads may pass `tls` to the functions above
/// meanwhile, but must not use it otherwise.
void replace_tls_context(asio::ssl::context& tls, asio::ssl::context replacement);

/// Enables TCP keepalive and TCP_USER_TIMEOUT, to detect a host that disappears without closing the
/// connection. Reads and writes fail once the peer has been unresponsive for `timeout`.
void enable_keepalive(asio::ip::tcp::socket& tcp_socket, std::chrono::seconds timeout);

/// Formats an endpoint as `192.168.1.7:6379` or `[::1]:6379`.
std::string format_endpoint(const asio::ip::tcp::endpoint& endpoint);

} // namespace troupe::net
