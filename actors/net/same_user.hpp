#pragma once
// Authenticates a connection on loopback by the Unix user at its other end.

#include "actors/runtime/asio.hpp"

#include <boost/asio/ip/tcp.hpp>

#include <string>

namespace troupe::net {

struct user_verdict {
  enum class kind : unsigned char {
    same,    ///< a process of this one's effective user has the other end open
    pending, ///< the other end has not accepted the connection yet, so it has no user
    closed,  ///< the other end has closed the connection, so its user is unknown
    refused
  };
  kind outcome = kind::refused;
  std::string reason{}; ///< unless the outcome is `same`; it says what to do
};

/// Whether the address is one of loopback, also as an IPv4-mapped IPv6 address.
bool is_on_loopback(const asio::ip::address& address);

/// Looks up the user of the other end of a connected socket. Does not wait.
user_verdict check_same_user(asio::ip::tcp::socket& connected);

} // namespace troupe::net
