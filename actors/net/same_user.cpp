#include "actors/net/same_user.hpp"

#include "actors/net/socket_table.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/nsfs.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <fstream>

namespace troupe::net {

namespace {

/// The id under which a user namespace shows all the users that it does not map.
uid_t overflow_user() {
  uid_t configured = 0;
  return std::ifstream("/proc/sys/kernel/overflowuid") >> configured ? configured : 65'534;
}

/// Whether the network namespace belongs to this user namespace, so that unmapped users have no sockets in
/// it. That is so on a host, and in a container with a network of its own. See ioctl_ns(2).
bool owns_network() {
  const int network = ::open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
  if (network < 0)
    return false;
  const int owner = ::ioctl(network, NS_GET_USERNS);
  ::close(network);
  if (owner < 0)
    return false;
  ::close(owner);
  return true;
}

user_verdict judge_user(uid_t other) {
  const auto own = ::geteuid();
  if (other != own)
    return {user_verdict::kind::refused,
            fmt::format("the other end belongs to user {}, and this node to user {}. Run all nodes as one "
                        "Unix user, or give them peer certificates",
                        other, own)};
  if (own == overflow_user() && !owns_network())
    return {user_verdict::kind::refused,
            fmt::format("this user namespace shows all outside users as {}, like this node's own. Run the "
                        "nodes under another id, or give them peer certificates",
                        own)};
  return {user_verdict::kind::same};
}

/// A node of another user closes the connection at once, but its listener shows why.
user_verdict judge_closed(const asio::ip::tcp::endpoint& other_end) {
  if (const auto listener = query_socket(other_end, {other_end.protocol(), 0}))
    if (auto verdict = judge_user(listener->user); verdict.outcome == user_verdict::kind::refused)
      return verdict;
  return {user_verdict::kind::closed, "the other end has closed the connection"};
}

} // namespace

bool is_on_loopback(const asio::ip::address& address) { return unmapped(address).is_loopback(); }

user_verdict check_same_user(asio::ip::tcp::socket& connected) {
  boost::system::error_code is_reset;
  const auto own_end = connected.local_endpoint(is_reset);
  const auto other_end = connected.remote_endpoint(is_reset);
  if (is_reset)
    return judge_closed(other_end);
  if (!is_on_loopback(other_end.address()))
    return {user_verdict::kind::refused, "an address other than loopback requires peer certificates"};
  auto entry = query_socket(other_end, own_end);
  if (!entry && !query_socket(own_end, other_end))
    entry = scan_for_socket(other_end, own_end);
  // After a reset, the entry could be that of a later connection between the same ports.
  connected.remote_endpoint(is_reset);
  if (is_reset)
    return judge_closed(other_end);
  if (!entry)
    return {user_verdict::kind::refused, "cannot find the user of the other end in the kernel's table of "
                                         "sockets. If that persists, give the nodes peer certificates"};
  if (entry->state == TCP_ESTABLISHED && entry->inode != 0)
    return judge_user(entry->user);
  if (entry->state == TCP_ESTABLISHED || entry->state == TCP_SYN_RECV || entry->state == TCP_LISTEN)
    return {user_verdict::kind::pending, "its port is open, but it does not answer"};
  return judge_closed(other_end);
}

} // namespace troupe::net
