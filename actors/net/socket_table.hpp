#pragma once
// The kernel's table of the TCP sockets in this network namespace.

#include "actors/runtime/asio.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <sys/types.h>

#include <optional>

namespace troupe::net {

struct socket_entry {
  unsigned state = 0;      ///< such as TCP_ESTABLISHED
  uid_t user = 0;          ///< as this user namespace knows it. Meaningless without an inode
  unsigned long inode = 0; ///< 0 before the socket has been accepted, and after it has been closed

  bool operator==(const socket_entry&) const = default;
};

/// Returns the IPv4 address that an IPv6 address such as ::ffff:127.0.0.1 stands for, or else the argument.
asio::ip::address unmapped(const asio::ip::address& address);

/// Finds the socket at `local` that is connected to `remote`, with one request of sock_diag(7). If there is
/// none, the result may be the listener at `local`. Returns nullopt also if the kernel lacks that interface.
std::optional<socket_entry> query_socket(const asio::ip::tcp::endpoint& local,
                                         const asio::ip::tcp::endpoint& remote);
/// Finds the same in /proc/net, which takes milliseconds, but also works under emulators such as QEMU.
std::optional<socket_entry> scan_for_socket(const asio::ip::tcp::endpoint& local,
                                            const asio::ip::tcp::endpoint& remote);

} // namespace troupe::net
