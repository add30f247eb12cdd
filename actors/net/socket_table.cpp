#include "actors/net/socket_table.hpp"

#include "actors/trace/standard_streams.hpp"

#include <fmt/format.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <memory>
#include <sstream>

namespace troupe::net {

namespace {

/// An IPv4 address takes only the first word.
std::array<std::uint32_t, 4> address_words(const asio::ip::address& address) {
  std::array<std::uint32_t, 4> words{};
  if (address.is_v4())
    words[0] = htonl(address.to_v4().to_uint());
  else
    std::memcpy(words.data(), address.to_v6().to_bytes().data(), sizeof words);
  return words;
}

/// Formats an endpoint as /proc/net/tcp does, or as /proc/net/tcp6, in which IPv4 addresses are mapped.
std::string format_for_proc(const asio::ip::tcp::endpoint& endpoint, bool is_ipv6) {
  auto address = unmapped(endpoint.address());
  if (is_ipv6 && address.is_v4())
    address = asio::ip::make_address_v6(asio::ip::v4_mapped, address.to_v4());
  const auto words = address_words(address);
  std::string text;
  for (std::size_t n = 0; n < (address.is_v4() ? 1 : words.size()); ++n)
    text += fmt::format("{:08X}", words[n]);
  return fmt::format("{}:{:04X}", text, endpoint.port());
}

} // namespace

asio::ip::address unmapped(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped())
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  return address;
}

std::optional<socket_entry> query_socket(const asio::ip::tcp::endpoint& local,
                                         const asio::ip::tcp::endpoint& remote) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = unmapped(local.address()).is_v4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = ~0U;
  auto& id = request.body.id;
  id.idiag_sport = htons(local.port());
  id.idiag_dport = htons(remote.port());
  std::memcpy(id.idiag_src, address_words(unmapped(local.address())).data(), sizeof id.idiag_src);
  std::memcpy(id.idiag_dst, address_words(unmapped(remote.address())).data(), sizeof id.idiag_dst);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  struct {
    nlmsghdr header;
    inet_diag_msg body;
  } reply{};
  const int kernel = above_standard_streams(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (kernel < 0)
    return std::nullopt;
  // The reply is queued before `send` returns. Only a privileged process could send another one.
  const bool has_reply = ::send(kernel, &request, sizeof request, 0) > 0 &&
                         ::recv(kernel, &reply, sizeof reply, MSG_DONTWAIT) == ssize_t{sizeof reply};
  ::close(kernel);
  if (!has_reply || reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return std::nullopt;
  return socket_entry{reply.body.idiag_state, reply.body.idiag_uid, reply.body.idiag_inode};
}

std::optional<socket_entry> scan_for_socket(const asio::ip::tcp::endpoint& local,
                                            const asio::ip::tcp::endpoint& remote) {
  for (const bool is_ipv6 : {false, true}) {
    const auto ends =
        fmt::format(": {} {} ", format_for_proc(local, is_ipv6), format_for_proc(remote, is_ipv6));
    // With ProcSubset=pid, the link /proc/net is hidden.
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> table(
        std::fopen(is_ipv6 ? "/proc/self/net/tcp6" : "/proc/self/net/tcp", "re"), std::fclose);
    for (char line[512]; table && std::fgets(line, sizeof line, table.get()) != nullptr;) {
      const char* const found = std::strstr(line, ends.c_str());
      if (found == nullptr)
        continue;
      std::istringstream columns(found + ends.size());
      socket_entry entry;
      std::string skipped;
      columns >> std::hex >> entry.state >> skipped >> skipped >> skipped;
      if (columns >> std::dec >> entry.user >> skipped >> entry.inode)
        return entry;
    }
  }
  return std::nullopt;
}

} // namespace troupe::net
