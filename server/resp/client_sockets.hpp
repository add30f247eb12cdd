#pragma once
// The interface between a server's client network actor and its sockets, which may be real or simulated.

#include "protocol/fields.hpp"
#include "server/resp/client_id.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/settings.hpp"
#include "server/store/limits/memory_budget.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <variant>

namespace troupe::resp {

/// A client has connected, and has completed its TLS handshake if there is one.
struct socket_opened {
  client_id client = 0;      ///< assigned by the sockets, and never reused
  std::string address;       ///< such as `127.0.0.1:50123`
  std::string local_address; ///< the address that it connected to
  resp::service service = service::data;
  bool has_certificate = false;   ///< it presented a trusted certificate
  std::string certificate_name{}; ///< the common name in that
  TROUPE_CODED_FIELDS("socket_opened", 1, client, address);
};

/// Completes a `client_sockets::read`.
struct socket_read {
  client_id client = 0;
  std::string bytes;      ///< not traced, because they may contain a password
  bool is_at_end = false; ///< no further input follows: the client has closed or half-closed
  TROUPE_CODED_FIELDS("socket_read", 2, client, is_at_end);
};

/// Completes a `client_sockets::write` that returned false.
struct socket_written {
  client_id client = 0;
  bool has_failed = false;
  TROUPE_CODED_FIELDS("socket_written", 3, client, has_failed);
};

using socket_event = std::variant<socket_opened, socket_read, socket_written>;

/// Whether a port may have so many connections. A few are always allowed, so that an operator can connect.
/// The others stop short of the reserve, because idle connections would never give it back.
inline bool has_memory_for_connection(store::memory_budget& budget, std::size_t connections) {
  constexpr std::size_t always_allowed = 256;
  return connections <= always_allowed ||
         budget.level_after(2 * max_command_bytes) == store::memory_level::ok;
}

/// The bytes of one write.
struct output_chunk {
  std::string owned;
  std::shared_ptr<const std::string> shared; ///< if set, it replaces `owned`; other sockets write it too
  std::string_view bytes() const { return shared ? *shared : owned; }
};

/// Each socket has at most one read and one write in progress, which bounds the events in the actor's
/// mailbox. No function blocks or calls back. Events for a closed socket are ignored.
class client_sockets {
 public:
  virtual ~client_sockets() = default;
  /// Requests one `socket_read`.
  virtual void read(client_id client) = 0;
  /// Returns true if all bytes were written at once. Otherwise a `socket_written` follows.
  /// @param chunk  may be moved from
  virtual bool write(client_id client, output_chunk& chunk) = 0;
  /// Whether the client has closed, half-closed or reset the connection by now, even if the end of its input
  /// has not been read yet. Also true after `close`. It costs a system call. The router calls it too.
  virtual bool has_peer_closed(client_id client) = 0;
  /// Returns a count that grows whenever input arrives, even if that has not been read yet. It costs a system
  /// call, and stays 0 on a system that cannot tell.
  virtual std::uint64_t arrived_bytes(client_id client) = 0;
  /// The same for the output that the client's host has acknowledged, also during a long write.
  virtual std::uint64_t delivered_bytes(client_id /*client*/) { return 0; }
  /// Ends the output, and leaves the input open. Precondition: no write is in progress.
  virtual void half_close(client_id client) = 0;
  /// Must be called once for every opened socket. Discards a write in progress.
  virtual void close(client_id client) = 0;
  /// Closes the listening ports. Connections that have been accepted may still be reported.
  virtual void stop_accepting() {}
  /// The current `maxclients`. The sockets may accept a few more connections, so that these get an error.
  virtual void set_max_clients(std::size_t /*count*/) {}
};

} // namespace troupe::resp
