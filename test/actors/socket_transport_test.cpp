// The simulator transport over real sockets. The tests wait with poll() and do not depend on timing.

#include "actors/simulator/simulator_socket.hpp"
#include "actors/system/file_descriptor.hpp"
#include "test/support/temp_directory.hpp"

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <string>
#include <vector>

namespace troupe::test::socket_transport_test {

using namespace troupe::json;
using actors::simulator_socket;
namespace asio = boost::asio;

namespace {

bool is_ready(int descriptor, short events, int wait_ms) {
  pollfd poller{descriptor, events, 0};
  return ::poll(&poller, 1, wait_ms) == 1;
}

/// Waits until a descriptor is ready, with a generous timeout.
void await(int descriptor, short events = POLLIN) { REQUIRE(is_ready(descriptor, events, 60'000)); }

std::vector<std::string> received(simulator_socket& transport, bool* open = nullptr) {
  std::vector<std::string> list;
  const bool still_open =
      transport.receive(64, [&](std::string_view message) { list.emplace_back(message); });
  if (open)
    *open = still_open;
  return list;
}

/// A fake simulator that uses UDP.
struct udp_peer {
  file_descriptor socket{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  std::uint16_t port = 0;

  udp_peer() {
    auto address = loopback(0);
    REQUIRE(::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    socklen_t length = sizeof address;
    REQUIRE(::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &length) == 0);
    port = ntohs(address.sin_port);
  }
  static sockaddr_in loopback(std::uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }
  static std::uint16_t port_of(simulator_socket& transport) {
    sockaddr_in address{};
    socklen_t length = sizeof address;
    REQUIRE(::getsockname(transport.descriptor(), reinterpret_cast<sockaddr*>(&address), &length) == 0);
    CHECK(address.sin_addr.s_addr == htonl(INADDR_LOOPBACK));
    return ntohs(address.sin_port);
  }
  void send(simulator_socket& transport, std::string_view bytes) const {
    const auto to = loopback(port_of(transport));
    REQUIRE(::sendto(socket.get(), bytes.data(), bytes.size(), 0, reinterpret_cast<const sockaddr*>(&to),
                     sizeof to) == static_cast<ssize_t>(bytes.size()));
  }
  std::string receive() const {
    await(socket.get());
    std::string bytes(1 << 17, '\0');
    const auto n = ::recv(socket.get(), bytes.data(), bytes.size(), 0);
    REQUIRE(n >= 0);
    bytes.resize(static_cast<std::size_t>(n));
    return bytes;
  }
};

/// A fake simulator that listens on a Unix socket, as the older course simulators do.
struct unix_listener {
  temp_directory directory;
  std::string path = directory / "0000";
  file_descriptor socket;

  explicit unix_listener(int type) : socket(::socket(AF_UNIX, type | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(socket.get(), 8) == 0);
  }
  file_descriptor accept() const {
    file_descriptor accepted(::accept4(socket.get(), nullptr, nullptr, SOCK_CLOEXEC));
    REQUIRE(accepted.is_open());
    return accepted;
  }
};

struct connection {
  explicit connection(int type)
      : listener(type), transport(simulator_socket::unix_socket(io, listener.path)), peer(listener.accept()) {
  }

  asio::io_context io;
  unix_listener listener;
  std::unique_ptr<simulator_socket> transport;
  file_descriptor peer;

  void send(std::string_view bytes) const {
    REQUIRE(::send(peer.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
            static_cast<ssize_t>(bytes.size()));
  }
  /// Runs the ready handlers.
  void poll() {
    io.restart();
    io.poll();
  }
  bool is_full() const { return !is_ready(transport->descriptor(), POLLOUT, 0); }
  std::string receive(std::size_t max_bytes = 16'384) const {
    await(peer.get());
    std::string bytes(max_bytes, '\0');
    const auto n = ::recv(peer.get(), bytes.data(), bytes.size(), 0);
    REQUIRE(n >= 0);
    bytes.resize(static_cast<std::size_t>(n));
    return bytes;
  }
};

/// A connection with a minimal send buffer, which forces partial writes.
struct small_buffer_connection : connection {
  small_buffer_connection() : connection(SOCK_STREAM) {
    const int min_size = 1;
    REQUIRE(::setsockopt(transport->descriptor(), SOL_SOCKET, SO_SNDBUF, &min_size, sizeof min_size) == 0);
  }
};

using messages = std::vector<std::string>;

std::size_t open_descriptors() {
  std::size_t count = 0;
  for ([[maybe_unused]] const auto& entry : std::filesystem::directory_iterator("/proc/self/fd"))
    ++count;
  return count;
}

} // namespace

// ---- datagrams

TEST_CASE("socket: each datagram carries one message without framing") {
  const udp_peer simulator;
  asio::io_context io;
  const auto transport = simulator_socket::datagram(io, simulator.port);
  CHECK(transport->kind() == transport_kind::datagram);
  transport->send("{\"a\":1}");
  CHECK(simulator.receive() == "{\"a\":1}");
  simulator.send(*transport, "{\"b\":2}");
  simulator.send(*transport, "");
  simulator.send(*transport, "{\"c\":3}");
  messages got;
  while (got.size() < 3) {
    await(transport->descriptor());
    for (auto& message : received(*transport))
      got.push_back(std::move(message));
  }
  CHECK(got == messages{"{\"b\":2}", "", "{\"c\":3}"});
  CHECK(received(*transport).empty());
}

TEST_CASE("socket: a datagram from an unknown sender is dropped and counted") {
  const udp_peer simulator;
  const udp_peer other_sender;
  asio::io_context io;
  const auto transport = simulator_socket::datagram(io, simulator.port);
  other_sender.send(*transport, "{\"forged\":1}");
  simulator.send(*transport, "{\"genuine\":1}");
  messages got;
  while (got.empty()) {
    await(transport->descriptor());
    got = received(*transport);
  }
  CHECK(got == messages{"{\"genuine\":1}"});
  CHECK(transport->stats().wrong_sender == 1);
}

TEST_CASE("socket: a maximum-size datagram is sent, and a larger one is dropped and counted") {
  const udp_peer simulator;
  asio::io_context io;
  const auto transport = simulator_socket::datagram(io, simulator.port);
  const std::string largest(max_message_bytes(transport_kind::datagram), 'x');
  transport->send(largest + "x");
  CHECK(transport->stats().oversized == 1);
  transport->send(largest);
  CHECK(simulator.receive() == largest);
  CHECK_FALSE(is_ready(simulator.socket.get(), POLLIN, 0));
}

TEST_CASE("socket: receive respects the batch limit and loses no message") {
  const udp_peer simulator;
  asio::io_context io;
  const auto transport = simulator_socket::datagram(io, simulator.port);
  for (int i = 0; i < 5; ++i)
    simulator.send(*transport, std::to_string(i));
  messages got;
  while (got.size() < 5) {
    await(transport->descriptor());
    std::size_t batch_size = 0;
    CHECK(transport->receive(2, [&](std::string_view message) {
      got.emplace_back(message);
      ++batch_size;
    }));
    CHECK(batch_size <= 2);
  }
  CHECK(got == messages{"0", "1", "2", "3", "4"});
}

TEST_CASE("socket: an unreachable UDP simulator does not stop the replica") {
  std::uint16_t port = 0;
  {
    const udp_peer closed;
    port = closed.port;
  }
  asio::io_context io;
  const auto transport = simulator_socket::datagram(io, port);
  for (int i = 0; i < 10; ++i)
    transport->send("{}");
  bool open = false;
  CHECK(received(*transport, &open).empty());
  CHECK(open);
}

// ---- packets

TEST_CASE("socket: SOCK_SEQPACKET is detected, and each packet carries one message") {
  const connection fixture(SOCK_SEQPACKET);
  CHECK(fixture.transport->kind() == transport_kind::seqpacket);
  fixture.transport->send("{\"a\":1}");
  CHECK(fixture.receive() == "{\"a\":1}");
  fixture.send("{\"b\":2}");
  fixture.send("{\"c\":3}\n");
  await(fixture.transport->descriptor());
  CHECK(received(*fixture.transport) == messages{"{\"b\":2}", "{\"c\":3}\n"});
}

TEST_CASE("socket: an empty packet is not EOF") {
  const connection fixture(SOCK_SEQPACKET);
  fixture.send("");
  fixture.send("{}");
  await(fixture.transport->descriptor());
  bool open = false;
  CHECK(received(*fixture.transport, &open) == messages{"{}"});
  CHECK(open);
}

TEST_CASE("socket: a packet that the simulator would truncate is dropped and counted") {
  const connection fixture(SOCK_SEQPACKET);
  const std::string largest(max_message_bytes(transport_kind::seqpacket), 'x');
  fixture.transport->send(largest + "x");
  CHECK(fixture.transport->stats().oversized == 1);
  fixture.transport->send(largest);
  CHECK(fixture.receive() == largest);
}

TEST_CASE("socket: packets to a stalled reader are queued in order") {
  connection fixture(SOCK_SEQPACKET);
  const int sent = 2'000;
  for (int i = 0; i < sent; ++i)
    fixture.transport->send(std::to_string(i) + std::string(1'000, 'x'));
  CHECK(fixture.is_full());
  for (int i = 0; i < sent; ++i) {
    fixture.poll();
    CHECK(fixture.receive() == std::to_string(i) + std::string(1'000, 'x'));
  }
  CHECK_FALSE(is_ready(fixture.peer.get(), POLLIN, 0));
  CHECK(fixture.transport->stats().overflow == 0);
}

// ---- lines

TEST_CASE("socket: each line of a stream carries one message") {
  const connection fixture(SOCK_STREAM);
  CHECK(fixture.transport->kind() == transport_kind::stream);
  fixture.transport->send("{\"a\":1}");
  fixture.transport->send("{\"b\":2}");
  std::string text;
  while (text.size() < 16)
    text += fixture.receive();
  CHECK(text == "{\"a\":1}\n{\"b\":2}\n");
  fixture.send("{\"c\":3}\n\n{\"d\":4}\n");
  await(fixture.transport->descriptor());
  CHECK(received(*fixture.transport) == messages{"{\"c\":3}", "{\"d\":4}"});
}

TEST_CASE("socket: a fragmented line is reassembled") {
  const connection fixture(SOCK_STREAM);
  fixture.send("{\"a\"");
  await(fixture.transport->descriptor());
  CHECK(received(*fixture.transport).empty());
  fixture.send(":1}\n{\"b\":2");
  await(fixture.transport->descriptor());
  CHECK(received(*fixture.transport) == messages{"{\"a\":1}"});
  fixture.send("}\n");
  await(fixture.transport->descriptor());
  CHECK(received(*fixture.transport) == messages{"{\"b\":2}"});
}

TEST_CASE("socket: a slow reader gets all messages in order without blocking the sender") {
  small_buffer_connection fixture;
  std::string expected;
  for (int i = 0; i < 200; ++i) {
    const auto message = "{\"n\":" + std::to_string(i) + ",\"x\":\"" + std::string(10'000, 'x') + "\"}";
    fixture.transport->send(message); // must not block, although the peer is not reading
    expected += message + "\n";
  }
  CHECK(fixture.is_full());
  std::string text;
  for (int round = 0; text.size() < expected.size(); ++round) {
    text += fixture.receive(777);
    if (round < 100) { // the socket is writable, but queued messages must go first
      fixture.transport->send("{}");
      expected += "{}\n";
    }
    fixture.poll();
  }
  CHECK((text == expected)); // the extra parentheses keep doctest from printing both strings
}

TEST_CASE("socket: the send queue is bounded, and a partially written line is completed") {
  small_buffer_connection fixture;
  const std::string message(16'000, 'x');
  std::size_t sent = 0;
  for (; fixture.transport->stats().overflow < 10; ++sent)
    fixture.transport->send(message);
  std::string text;
  while (is_ready(fixture.peer.get(), POLLIN, 0)) {
    text += fixture.receive();
    fixture.poll();
  }
  CHECK(text.size() == (sent - 10) * (message.size() + 1));
  CHECK(text.back() == '\n');
  fixture.transport->send("{}");
  CHECK(fixture.receive() == "{}\n");
}

TEST_CASE("socket: an oversized line is skipped and counted") {
  const connection fixture(SOCK_STREAM);
  const std::string chunk(50'000, 'x');
  for (int i = 0; i < 10; ++i) {
    fixture.send(chunk);
    await(fixture.transport->descriptor());
    CHECK(received(*fixture.transport).empty());
  }
  fixture.send("the end of it\n{\"a\":1}\n");
  messages got;
  while (got.empty()) {
    await(fixture.transport->descriptor());
    got = received(*fixture.transport);
  }
  CHECK(got == messages{"{\"a\":1}"});
  CHECK(fixture.transport->stats().oversized > 0);
}

// ---- closing and errors

namespace {

/// Receives until EOF.
messages all_received(const connection& fixture) {
  messages got;
  bool open = true;
  while (open) {
    await(fixture.transport->descriptor());
    for (auto& message : received(*fixture.transport, &open))
      got.push_back(message);
  }
  return got;
}

} // namespace

TEST_CASE("socket: EOF is reported after the preceding messages") {
  for (const int type : {SOCK_STREAM, SOCK_SEQPACKET}) {
    connection fixture(type);
    fixture.send("{\"a\":1}\n");
    fixture.peer.close();
    CHECK(all_received(fixture).size() == 1);
    fixture.transport->send("{}"); // must not raise SIGPIPE
  }
}

TEST_CASE("socket: a half-close counts as a disconnect") {
  for (const int type : {SOCK_STREAM, SOCK_SEQPACKET}) {
    const connection fixture(type);
    REQUIRE(::shutdown(fixture.peer.get(), SHUT_WR) == 0);
    await(fixture.transport->descriptor());
    bool open = true;
    CHECK(received(*fixture.transport, &open).empty());
    CHECK_FALSE(open);
  }
}

TEST_CASE("socket: an empty packet does not hide later packets from a closed peer") {
  connection fixture(SOCK_SEQPACKET);
  fixture.send("");
  fixture.send("{}");
  fixture.peer.close();
  CHECK(all_received(fixture) == messages{"{}"});
}

TEST_CASE("socket: a read wait fires once for new input, buffered input or EOF") {
  connection fixture(SOCK_SEQPACKET);
  int wakeups = 0;
  const auto wait = [&] {
    fixture.transport->await_readable([&] { ++wakeups; });
    fixture.poll();
  };
  wait();
  CHECK(wakeups == 0);
  fixture.send("{}");
  fixture.send("{}");
  fixture.poll();
  CHECK(wakeups == 1);
  CHECK(fixture.transport->receive(1, [](std::string_view) {}));
  fixture.poll();
  CHECK(wakeups == 1);
  wait();
  CHECK(wakeups == 2);
  CHECK(received(*fixture.transport).size() == 1);
  wait();
  CHECK(wakeups == 2);
  fixture.peer.close();
  fixture.poll();
  CHECK(wakeups == 3);
}

TEST_CASE("socket: the error for a missing socket contains its path") {
  asio::io_context io;
  try {
    simulator_socket::unix_socket(io, "/nowhere/0000");
    FAIL("expected a connection error");
  } catch (const std::system_error& error) {
    CHECK(std::string(error.what()) ==
          "cannot connect to the socket \"/nowhere/0000\": No such file or directory");
  }
  CHECK_THROWS_AS(simulator_socket::unix_socket(io, std::string(200, 'x')), std::system_error);
}

TEST_CASE("socket: a listener of the wrong socket type is an error") {
  const unix_listener listener(SOCK_STREAM);
  asio::io_context io;
  CHECK_THROWS_AS(simulator_socket::unix_socket(io, listener.path, transport_kind::seqpacket),
                  std::system_error);
}

TEST_CASE("socket: no file descriptor leaks on success or failure") {
  const unix_listener listener(SOCK_STREAM);
  asio::io_context io;
  simulator_socket::datagram(io, 1); // Asio opens internal descriptors with the first socket
  const auto before = open_descriptors();
  for (int i = 0; i < 3; ++i) {
    simulator_socket::datagram(io, 1);
    simulator_socket::unix_socket(io, listener.path);
    CHECK_THROWS_AS(simulator_socket::unix_socket(io, listener.path, transport_kind::seqpacket),
                    std::system_error);
    CHECK_THROWS_AS(simulator_socket::unix_socket(io, "/nowhere/0000"), std::system_error);
    listener.accept();
  }
  CHECK(open_descriptors() == before);
}

} // namespace troupe::test::socket_transport_test
