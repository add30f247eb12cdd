// The simulator transport over real sockets. The tests wait with poll() and do not depend on timing.

#include "actors/network/json/socket_edge.hpp"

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

using namespace troupe::net;
namespace asio = boost::asio;

namespace {

/// Owns a file descriptor.
class descriptor {
 public:
  explicit descriptor(int value) : value_(value) { REQUIRE(value >= 0); }
  ~descriptor() { close(); }
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  int get() const { return value_; }
  void close() {
    if (value_ >= 0)
      ::close(std::exchange(value_, -1));
  }

 private:
  int value_;
};

bool is_ready(int descriptor, short events, int wait_ms) {
  pollfd p{descriptor, events, 0};
  return ::poll(&p, 1, wait_ms) == 1;
}

/// Waits until a descriptor is ready, with a generous timeout.
void await(int descriptor, short events = POLLIN) { REQUIRE(is_ready(descriptor, events, 60'000)); }

std::vector<std::string> received(socket_edge& edge, bool* open = nullptr) {
  std::vector<std::string> list;
  const bool still_open = edge.receive(64, [&](std::string_view m) { list.emplace_back(m); });
  if (open)
    *open = still_open;
  return list;
}

/// A fake simulator that uses UDP.
struct udp_peer {
  descriptor socket{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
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
  static std::uint16_t port_of(socket_edge& edge) {
    sockaddr_in address{};
    socklen_t length = sizeof address;
    REQUIRE(::getsockname(edge.descriptor(), reinterpret_cast<sockaddr*>(&address), &length) == 0);
    CHECK(address.sin_addr.s_addr == htonl(INADDR_LOOPBACK));
    return ntohs(address.sin_port);
  }
  void send(socket_edge& edge, std::string_view bytes) const {
    const auto to = loopback(port_of(edge));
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
  std::string folder = [] {
    std::string name = (std::filesystem::temp_directory_path() / "troupe-edge-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    return name;
  }();
  std::string path = folder + "/0000";
  descriptor socket;

  explicit unix_listener(int type) : socket(::socket(AF_UNIX, type | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    REQUIRE(::listen(socket.get(), 8) == 0);
  }
  ~unix_listener() {
    std::error_code ignored;
    std::filesystem::remove_all(folder, ignored);
  }
  int accept() const { return ::accept4(socket.get(), nullptr, nullptr, SOCK_CLOEXEC); }
};

struct connection {
  explicit connection(int type)
      : listener(type), edge(socket_edge::unix_socket(io, listener.path)), peer(listener.accept()) {}

  asio::io_context io;
  unix_listener listener;
  std::unique_ptr<socket_edge> edge;
  descriptor peer;

  void send(std::string_view bytes) const {
    REQUIRE(::send(peer.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
            static_cast<ssize_t>(bytes.size()));
  }
  /// Runs the ready handlers.
  void turn() {
    io.restart();
    io.poll();
  }
  bool is_full() const { return !is_ready(edge->descriptor(), POLLOUT, 0); }
  std::string receive(std::size_t most = 16'384) const {
    await(peer.get());
    std::string bytes(most, '\0');
    const auto n = ::recv(peer.get(), bytes.data(), bytes.size(), 0);
    REQUIRE(n >= 0);
    bytes.resize(static_cast<std::size_t>(n));
    return bytes;
  }
};

/// A connection with a minimal send buffer, which forces partial writes.
struct narrow_connection : connection {
  narrow_connection() : connection(SOCK_STREAM) {
    const int least = 1;
    REQUIRE(::setsockopt(edge->descriptor(), SOL_SOCKET, SO_SNDBUF, &least, sizeof least) == 0);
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
  const auto edge = socket_edge::datagram(io, simulator.port);
  CHECK(edge->kind() == transport_kind::datagram);
  edge->send("{\"a\":1}");
  CHECK(simulator.receive() == "{\"a\":1}");
  simulator.send(*edge, "{\"b\":2}");
  simulator.send(*edge, "");
  simulator.send(*edge, "{\"c\":3}");
  messages got;
  while (got.size() < 3) {
    await(edge->descriptor());
    for (auto& m : received(*edge))
      got.push_back(std::move(m));
  }
  CHECK(got == messages{"{\"b\":2}", "", "{\"c\":3}"});
  CHECK(received(*edge).empty());
}

TEST_CASE("socket: a datagram from an unknown sender is dropped and counted") {
  const udp_peer simulator;
  const udp_peer stranger;
  asio::io_context io;
  const auto edge = socket_edge::datagram(io, simulator.port);
  stranger.send(*edge, "{\"forged\":1}");
  simulator.send(*edge, "{\"genuine\":1}");
  messages got;
  while (got.empty()) {
    await(edge->descriptor());
    got = received(*edge);
  }
  CHECK(got == messages{"{\"genuine\":1}"});
  CHECK(edge->counted().foreign == 1);
}

TEST_CASE("socket: a maximum-size datagram is sent, and a larger one is dropped and counted") {
  const udp_peer simulator;
  asio::io_context io;
  const auto edge = socket_edge::datagram(io, simulator.port);
  const std::string largest(max_message_bytes(transport_kind::datagram), 'x');
  edge->send(largest + "x");
  CHECK(edge->counted().oversized == 1);
  edge->send(largest);
  CHECK(simulator.receive() == largest);
  CHECK_FALSE(is_ready(simulator.socket.get(), POLLIN, 0));
}

TEST_CASE("socket: receive respects the batch limit and loses no message") {
  const udp_peer simulator;
  asio::io_context io;
  const auto edge = socket_edge::datagram(io, simulator.port);
  for (int i = 0; i < 5; ++i)
    simulator.send(*edge, std::to_string(i));
  messages got;
  while (got.size() < 5) {
    await(edge->descriptor());
    std::size_t now = 0;
    CHECK(edge->receive(2, [&](std::string_view m) {
      got.emplace_back(m);
      ++now;
    }));
    CHECK(now <= 2);
  }
  CHECK(got == messages{"0", "1", "2", "3", "4"});
}

TEST_CASE("socket: an unreachable UDP simulator does not stop the replica") {
  std::uint16_t port = 0;
  {
    const udp_peer gone;
    port = gone.port;
  }
  asio::io_context io;
  const auto edge = socket_edge::datagram(io, port);
  for (int i = 0; i < 10; ++i)
    edge->send("{}");
  bool open = false;
  CHECK(received(*edge, &open).empty());
  CHECK(open);
}

// ---- packets

TEST_CASE("socket: SOCK_SEQPACKET is detected, and each packet carries one message") {
  const connection c(SOCK_SEQPACKET);
  CHECK(c.edge->kind() == transport_kind::seqpacket);
  c.edge->send("{\"a\":1}");
  CHECK(c.receive() == "{\"a\":1}");
  c.send("{\"b\":2}");
  c.send("{\"c\":3}\n");
  await(c.edge->descriptor());
  CHECK(received(*c.edge) == messages{"{\"b\":2}", "{\"c\":3}\n"});
}

TEST_CASE("socket: an empty packet is not EOF") {
  const connection c(SOCK_SEQPACKET);
  c.send("");
  c.send("{}");
  await(c.edge->descriptor());
  bool open = false;
  CHECK(received(*c.edge, &open) == messages{"{}"});
  CHECK(open);
}

TEST_CASE("socket: a packet that the simulator would truncate is dropped and counted") {
  const connection c(SOCK_SEQPACKET);
  const std::string largest(max_message_bytes(transport_kind::seqpacket), 'x');
  c.edge->send(largest + "x");
  CHECK(c.edge->counted().oversized == 1);
  c.edge->send(largest);
  CHECK(c.receive() == largest);
}

TEST_CASE("socket: packets to a stalled reader are queued in order") {
  connection c(SOCK_SEQPACKET);
  const int sent = 2'000;
  for (int i = 0; i < sent; ++i)
    c.edge->send(std::to_string(i) + std::string(1'000, 'x'));
  CHECK(c.is_full());
  for (int i = 0; i < sent; ++i) {
    c.turn();
    CHECK(c.receive() == std::to_string(i) + std::string(1'000, 'x'));
  }
  CHECK_FALSE(is_ready(c.peer.get(), POLLIN, 0));
  CHECK(c.edge->counted().overflow == 0);
}

// ---- lines

TEST_CASE("socket: each line of a stream carries one message") {
  const connection c(SOCK_STREAM);
  CHECK(c.edge->kind() == transport_kind::stream);
  c.edge->send("{\"a\":1}");
  c.edge->send("{\"b\":2}");
  std::string text;
  while (text.size() < 16)
    text += c.receive();
  CHECK(text == "{\"a\":1}\n{\"b\":2}\n");
  c.send("{\"c\":3}\n\n{\"d\":4}\n");
  await(c.edge->descriptor());
  CHECK(received(*c.edge) == messages{"{\"c\":3}", "{\"d\":4}"});
}

TEST_CASE("socket: a fragmented line is reassembled") {
  const connection c(SOCK_STREAM);
  c.send("{\"a\"");
  await(c.edge->descriptor());
  CHECK(received(*c.edge).empty());
  c.send(":1}\n{\"b\":2");
  await(c.edge->descriptor());
  CHECK(received(*c.edge) == messages{"{\"a\":1}"});
  c.send("}\n");
  await(c.edge->descriptor());
  CHECK(received(*c.edge) == messages{"{\"b\":2}"});
}

TEST_CASE("socket: a slow reader gets all messages in order without blocking the sender") {
  narrow_connection c;
  std::string expected;
  for (int i = 0; i < 200; ++i) {
    const auto message = "{\"n\":" + std::to_string(i) + ",\"x\":\"" + std::string(10'000, 'x') + "\"}";
    c.edge->send(message); // must not block, although the peer is not reading
    expected += message + "\n";
  }
  CHECK(c.is_full());
  std::string text;
  for (int turn = 0; text.size() < expected.size(); ++turn) {
    text += c.receive(777);
    if (turn < 100) { // the socket is writable, but queued messages must go first
      c.edge->send("{}");
      expected += "{}\n";
    }
    c.turn();
  }
  CHECK((text == expected)); // too long to be printed
}

TEST_CASE("socket: the send queue is bounded, and a partially written line is completed") {
  narrow_connection c;
  const std::string message(16'000, 'x');
  std::size_t sent = 0;
  for (; c.edge->counted().overflow < 10; ++sent)
    c.edge->send(message);
  std::string text;
  while (is_ready(c.peer.get(), POLLIN, 0)) {
    text += c.receive();
    c.turn();
  }
  CHECK(text.size() == (sent - 10) * (message.size() + 1));
  CHECK(text.back() == '\n');
  c.edge->send("{}");
  CHECK(c.receive() == "{}\n");
}

TEST_CASE("socket: an oversized line is skipped and counted") {
  const connection c(SOCK_STREAM);
  const std::string piece(50'000, 'x');
  for (int i = 0; i < 10; ++i) {
    c.send(piece);
    await(c.edge->descriptor());
    CHECK(received(*c.edge).empty());
  }
  c.send("the end of it\n{\"a\":1}\n");
  messages got;
  while (got.empty()) {
    await(c.edge->descriptor());
    got = received(*c.edge);
  }
  CHECK(got == messages{"{\"a\":1}"});
  CHECK(c.edge->counted().oversized > 0);
}

// ---- closing and errors

namespace {

/// Receives until EOF.
messages all_received(const connection& c) {
  messages got;
  bool open = true;
  while (open) {
    await(c.edge->descriptor());
    for (auto& m : received(*c.edge, &open))
      got.push_back(m);
  }
  return got;
}

} // namespace

TEST_CASE("socket: EOF is reported after the preceding messages") {
  for (const int type : {SOCK_STREAM, SOCK_SEQPACKET}) {
    connection c(type);
    c.send("{\"a\":1}\n");
    c.peer.close();
    CHECK(all_received(c).size() == 1);
    c.edge->send("{}"); // must not raise SIGPIPE
  }
}

TEST_CASE("socket: a half-close counts as a disconnect") {
  for (const int type : {SOCK_STREAM, SOCK_SEQPACKET}) {
    const connection c(type);
    REQUIRE(::shutdown(c.peer.get(), SHUT_WR) == 0);
    await(c.edge->descriptor());
    bool open = true;
    CHECK(received(*c.edge, &open).empty());
    CHECK_FALSE(open);
  }
}

TEST_CASE("socket: an empty packet does not hide later packets from a closed peer") {
  connection c(SOCK_SEQPACKET);
  c.send("");
  c.send("{}");
  c.peer.close();
  CHECK(all_received(c) == messages{"{}"});
}

TEST_CASE("socket: a read wait fires once for new input, buffered input or EOF") {
  connection c(SOCK_SEQPACKET);
  int told = 0;
  const auto wait = [&] {
    c.edge->await_input([&] { ++told; });
    c.turn();
  };
  wait();
  CHECK(told == 0);
  c.send("{}");
  c.send("{}");
  c.turn();
  CHECK(told == 1);
  CHECK(c.edge->receive(1, [](std::string_view) {}));
  c.turn();
  CHECK(told == 1);
  wait();
  CHECK(told == 2);
  CHECK(received(*c.edge).size() == 1);
  wait();
  CHECK(told == 2);
  c.peer.close();
  c.turn();
  CHECK(told == 3);
}

TEST_CASE("socket: the error for a missing socket contains its path") {
  asio::io_context io;
  try {
    socket_edge::unix_socket(io, "/nowhere/0000");
    FAIL("expected a connection error");
  } catch (const std::system_error& e) {
    CHECK(std::string(e.what()) ==
          "cannot connect to the socket \"/nowhere/0000\": No such file or directory");
  }
  CHECK_THROWS_AS(socket_edge::unix_socket(io, std::string(200, 'x')), std::system_error);
}

TEST_CASE("socket: a listener of the wrong socket type is an error") {
  const unix_listener listener(SOCK_STREAM);
  asio::io_context io;
  CHECK_THROWS_AS(socket_edge::unix_socket(io, listener.path, transport_kind::seqpacket), std::system_error);
}

TEST_CASE("socket: no file descriptor leaks on success or failure") {
  const unix_listener listener(SOCK_STREAM);
  asio::io_context io;
  socket_edge::datagram(io, 1); // Asio opens internal descriptors with the first socket
  const auto before = open_descriptors();
  for (int i = 0; i < 3; ++i) {
    socket_edge::datagram(io, 1);
    socket_edge::unix_socket(io, listener.path);
    CHECK_THROWS_AS(socket_edge::unix_socket(io, listener.path, transport_kind::seqpacket),
                    std::system_error);
    CHECK_THROWS_AS(socket_edge::unix_socket(io, "/nowhere/0000"), std::system_error);
    descriptor accepted(listener.accept());
  }
  CHECK(open_descriptors() == before);
}
