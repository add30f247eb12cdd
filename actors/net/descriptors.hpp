#pragma once
// Keeps the connections that others open from using up the file descriptors that a node needs itself.

#include "actors/runtime/asio.hpp"
#include "actors/trace/standard_streams.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

namespace troupe::net {

/// Opens a TCP socket or acceptor. Asio's own `open` lets child processes inherit it. They would keep a port
/// bound, and hide the end of this process from its peers.
template <class Socket>
boost::system::error_code open_private(Socket& socket, const asio::ip::tcp& protocol) {
  const int descriptor = above_standard_streams(::socket(protocol.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  boost::system::error_code error(descriptor < 0 ? errno : 0, boost::system::system_category());
  if (!error)
    socket.assign(protocol, descriptor, error);
  if (error && descriptor >= 0)
    ::close(descriptor);
  return error;
}

/// How many descriptors, the highest ones, are kept for the node's files and peers.
constexpr rlim_t reserved_descriptors(rlim_t limit) { return std::clamp<rlim_t>(limit / 10, 24, 160); }

/// The kernel always assigns the lowest free descriptor, so this says that only the reserve is left.
inline bool has_reserved_descriptor(asio::ip::tcp::socket& accepted) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return static_cast<rlim_t>(accepted.native_handle()) + reserved_descriptors(files.rlim_cur) >=
         files.rlim_cur;
}

/// How many unauthenticated connections the HTTP port and the peer port keep. Both must stay reachable while
/// clients hold all other descriptors, so they may use a small part of the reserve.
inline std::size_t max_unauthenticated(asio::ip::tcp::socket& accepted) {
  return has_reserved_descriptor(accepted) ? 4 : 32;
}

} // namespace troupe::net
