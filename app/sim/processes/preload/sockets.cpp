// Connects the replica's sockets with the simulator. UDP is emulated with Unix sockets, because the kernel
// may deliver a loopback datagram later when it is busy, and because ports would differ from run to run.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <cstring>
#include <netinet/in.h>

namespace troupe::preload {

namespace {

constexpr std::uint16_t first_port = 40'000;
constexpr std::uint16_t port_count = 20'000;
constexpr std::uint16_t dns_port = 53;

constexpr std::uint16_t swap_bytes(std::uint16_t port) { return __builtin_bswap16(port); }
std::uint16_t port_in(const void* address) {
  return swap_bytes(static_cast<const sockaddr_in*>(address)->sin_port);
}

long connect_to_simulator(long fd) {
  return kernel(SYS_connect, fd, &shared->address, simulator_address_size);
}

/// The port is part of the socket's name, so it survives `dup`, `fork` and `exec`.
long open_datagram_socket(int type) {
  const long fd = kernel(SYS_socket, AF_UNIX, type, 0);
  if (fd < 0)
    return fd;
  auto address = shared->address;
  do
    address.port = static_cast<std::uint16_t>(first_port + shared->datagram_sockets++ % port_count);
  while (kernel(SYS_bind, fd, &address, sizeof address) == -EADDRINUSE);
  // The kernel limits the queue to a few datagrams unless they come from the socket's peer.
  connect_to_simulator(fd);
  return fd;
}

/// The simulator has no IPv6 address. Runtimes that prefer IPv6 fall back to IPv4.
long on_socket(const system_call& call, int domain, int type) {
  if (domain == AF_INET6)
    return -EAFNOSUPPORT;
  const bool is_udp = domain == AF_INET && (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_DGRAM;
  return is_udp ? open_datagram_socket(type) : call.forward();
}

std::string_view unix_path_in(const sockaddr* address, socklen_t size) {
  constexpr auto offset = sizeof(sa_family_t);
  const std::string_view bytes(reinterpret_cast<const char*>(address) + offset,
                               std::max<std::size_t>(size, offset) - offset);
  return {bytes.data(), std::min(bytes.find('\0'), bytes.size())};
}

bool names_replica_socket(std::string_view path) {
  path.remove_prefix(path.rfind('/') + 1);
  return (shared->socket_type == SOCK_STREAM || shared->socket_type == SOCK_SEQPACKET) &&
         path == shared->replica_name.data();
}

long connect_transport(int fd) {
  if (option_of(fd, SO_TYPE) != shared->socket_type)
    return -EPROTOTYPE;
  const long result = connect_to_simulator(fd);
  if (result == 0) {
    shared->connection = identity_of(fd);
    tell_simulator(record_kind::connected, {});
  }
  return result;
}

/// Programs also connect to other addresses only to learn their own.
long connect_datagram_socket(int fd, const sockaddr* address) {
  const sockaddr no_peer{AF_UNSPEC, {}};
  if (address->sa_family == AF_UNSPEC || port_in(address) == simulator_port)
    connect_to_simulator(fd);
  else
    kernel(SYS_connect, fd, &no_peer, sizeof no_peer);
  return port_in(address) == dns_port ? -ENETUNREACH : 0;
}

void refuse_tcp(int fd) {
  if (option_of(fd, SO_DOMAIN) == AF_INET)
    refuse("it uses TCP, which the simulator does not control");
}

long on_connect(const system_call& call, int fd, const sockaddr* address, socklen_t size) {
  if (datagram_port(fd) != 0)
    return connect_datagram_socket(fd, address);
  refuse_tcp(fd);
  if (address->sa_family != AF_UNIX)
    return call.forward();
  const auto path = unix_path_in(address, size);
  if (names_replica_socket(path))
    return connect_transport(fd);
  // The system's daemons, such as those for names and for the log, answer on real time.
  if (path.starts_with("/run/") || path.starts_with("/var/run/"))
    return -ENOENT;
  const long result = call.forward();
  if (result == 0)
    shared->wake_io_waiters();
  return result;
}

long on_listen(const system_call& call, int fd) {
  refuse_tcp(fd);
  return call.forward();
}

long on_bind(const system_call& call, int fd, const sockaddr* address, socklen_t size) {
  if (address->sa_family == AF_UNIX && !unix_path_in(address, size).empty())
    refuse("it creates a Unix socket of its own, which parallel runs would share");
  if (datagram_port(fd) == 0)
    return call.forward();
  return port_in(address) == simulator_port ? -EADDRINUSE : 0;
}

/// `getsockname` and `getpeername`.
long on_socket_name(const system_call& call, int fd, sockaddr* address, socklen_t* size) {
  const auto port = datagram_port(fd);
  if (port == 0)
    return call.forward();
  store_address(call.number == SYS_getsockname ? port : simulator_port, address, size);
  return 0;
}

/// An emulated UDP socket ignores the options that a Unix socket lacks.
long on_setsockopt(const system_call& call, int fd) {
  const long result = call.forward();
  return datagram_port(fd) != 0 ? 0 : result;
}

constexpr rule socket_table[] = {
    {SYS_socket, typed<on_socket>},           {SYS_connect, typed<on_connect>},
    {SYS_listen, typed<on_listen>},           {SYS_bind, typed<on_bind>},
    {SYS_getsockname, typed<on_socket_name>}, {SYS_getpeername, typed<on_socket_name>},
    {SYS_setsockopt, typed<on_setsockopt>},
};

} // namespace

std::span<const rule> socket_rules() { return socket_table; }

int option_of(int fd, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  kernel(SYS_getsockopt, fd, SOL_SOCKET, name, &value, &size);
  return value;
}

std::uint16_t datagram_port(int fd) {
  socket_address address{};
  socklen_t size = sizeof address;
  const bool is_ours = kernel(SYS_getsockname, fd, &address, &size) == 0 && size == sizeof address &&
                       address.family == AF_UNIX && address.name == shared->address.name;
  return is_ours ? address.port : 0;
}

bool leads_to_simulator(int fd, const void* address) {
  socket_address peer{};
  socklen_t size = sizeof peer;
  return address ? port_in(address) == simulator_port : kernel(SYS_getpeername, fd, &peer, &size) == 0;
}

void store_address(std::uint16_t port, void* address, socklen_t* size) {
  const sockaddr_in loopback{AF_INET, swap_bytes(port), {__builtin_bswap32(INADDR_LOOPBACK)}, {}};
  std::memcpy(address, &loopback, std::min<std::size_t>(*size, sizeof loopback));
  *size = sizeof loopback;
}

} // namespace troupe::preload
