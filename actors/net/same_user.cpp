#include "actors/net/same_user.hpp"

#include "actors/net/socket_table.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/nsfs.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <expected>
#include <fstream>

namespace troupe::net {

namespace {

constexpr const char* closed_reason = "the other end has closed the connection";
constexpr const char* pending_reason = "its port is open, but it does not answer";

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

/// Whether this user namespace has an id for every user, as a host's has. No other maps the highest id. This
/// needs no /proc: the kernel refuses the credentials of a message with EINVAL if their id is not mapped, and
/// otherwise at most with EPERM. See SCM_CREDENTIALS in unix(7).
bool maps_all_users() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return false;
  const ucred claimed{::getpid(), static_cast<uid_t>(-2), ::getegid()};
  alignas(cmsghdr) std::array<unsigned char, CMSG_SPACE(sizeof claimed)> control{};
  msghdr message{};
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  auto* const header = reinterpret_cast<cmsghdr*>(control.data());
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_CREDENTIALS;
  header->cmsg_len = CMSG_LEN(sizeof claimed);
  const auto error_for = [&](const ucred& sender) {
    std::memcpy(CMSG_DATA(header), &sender, sizeof sender);
    return ::sendmsg(ends[0], &message, MSG_DONTWAIT) < 0 ? errno : 0;
  };
  // The first attempt shows that the kernel looks at the id, and that no filter answers in its place.
  const bool is_checked = error_for({claimed.pid, static_cast<uid_t>(-1), claimed.gid}) == EINVAL;
  const int error = error_for(claimed);
  for (const int end : ends)
    ::close(end);
  return is_checked && (error == 0 || error == EPERM);
}

user_verdict judge_user(uid_t other) {
  const auto own = ::geteuid();
  if (other != own)
    return {user_verdict::kind::refused,
            fmt::format("the other end belongs to user {}, and this node to user {}. Run all nodes as one "
                        "Unix user, or give them peer certificates",
                        other, own)};
  if (own == overflow_user() && !owns_network() && !maps_all_users())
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
  return {user_verdict::kind::closed, closed_reason};
}

bool has_received_end(asio::ip::tcp::socket& connected) {
  pollfd events{connected.native_handle(), POLLRDHUP, 0};
  return ::poll(&events, 1, 0) == 1;
}

/// Fails with the verdict if the table has no entry.
std::expected<socket_entry, user_verdict> find_other_end(asio::ip::tcp::socket& connected,
                                                         const asio::ip::tcp::endpoint& own_end,
                                                         const asio::ip::tcp::endpoint& other_end) {
  const auto failure = [](user_verdict::kind outcome, const char* reason) {
    return std::unexpected(user_verdict{outcome, reason});
  };
  if (const auto entry = query_socket(other_end, own_end))
    return *entry;
  if (query_socket(own_end, other_end))
    return failure(
        user_verdict::kind::refused,
        "cannot find the user of the other end in the kernel's table of sockets. If that persists, "
        "give the nodes peer certificates");
  if (const auto entry = scan_for_socket(other_end, own_end))
    return *entry;
  if (!scan_for_socket(own_end, other_end))
    return failure(user_verdict::kind::refused,
                   "this system cannot tell the user of a socket, because neither sock_diag nor "
                   "/proc/self/net/tcp lists its connections, as in WSL 1. Give the nodes peer certificates");
  // gVisor lists a socket only between its accept and its close.
  return has_received_end(connected) ? failure(user_verdict::kind::closed, closed_reason)
                                     : failure(user_verdict::kind::pending, pending_reason);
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
  const auto entry = find_other_end(connected, own_end, other_end);
  // After a reset, the entry could be that of a later connection between the same ports.
  connected.remote_endpoint(is_reset);
  if (is_reset)
    return judge_closed(other_end);
  if (!entry)
    return entry.error();
  if (entry->inode != 0 && entry->state != TCP_LISTEN) // also if it has shut down only its sending side
    return judge_user(entry->user);
  if (entry->state == TCP_ESTABLISHED || entry->state == TCP_SYN_RECV || entry->state == TCP_LISTEN)
    return {user_verdict::kind::pending, pending_reason};
  return judge_closed(other_end);
}

} // namespace troupe::net
