// Without certificates, only processes of one Unix user are peers.

#include "actors/net/same_user.hpp"
#include "actors/net/socket_table.hpp"
#include "actors/node/network/frames.hpp"
#include "test/node/node_fixture.hpp"
#include "test/support/skip.hpp"

#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <netinet/tcp.h>
#include <sys/fsuid.h>
#include <sys/stat.h>

namespace troupe::test::same_user_test {

using asio::ip::tcp;
using verdict = net::user_verdict::kind;

namespace {

/// While it exists, the sockets that this thread opens or accepts belong to another user. That needs root.
struct as_stranger {
  static constexpr uid_t user = 4'242;

  as_stranger() { ::setfsuid(user); }
  ~as_stranger() { ::setfsuid(::geteuid()); }
  as_stranger(const as_stranger&) = delete;
  as_stranger& operator=(const as_stranger&) = delete;

  static bool is_possible() {
    const as_stranger attempt;
    return ::setfsuid(user) == static_cast<int>(user) && ::geteuid() != user;
  }
};

/// Returns the first byte that arrives, or nothing if the connection ends before.
std::string first_byte(tcp::socket& socket) {
  std::string byte(1, '\0');
  boost::system::error_code closed;
  byte.resize(asio::read(socket, asio::buffer(byte), closed));
  return byte;
}

void check_lifetime(const std::string& listen_at, const std::string& dial) {
  INFO(dial, " to ", listen_at);
  asio::io_context io;
  tcp::acceptor port(io, {asio::ip::make_address(listen_at), 0});
  tcp::socket dialed(io);
  dialed.connect({asio::ip::make_address(dial), port.local_endpoint().port()});
  CHECK(net::check_same_user(dialed).outcome == verdict::pending);
  auto accepted = port.accept();
  for (auto* const end : {&dialed, &accepted}) {
    CHECK(net::check_same_user(*end).outcome == verdict::same);
    struct stat file {};
    REQUIRE(::fstat(end->native_handle(), &file) == 0);
    const net::socket_entry expected{TCP_ESTABLISHED, file.st_uid, file.st_ino};
    CHECK(net::query_socket(end->local_endpoint(), end->remote_endpoint()).value_or(expected) == expected);
    // A scan can miss a line while other sockets come and go.
    CHECK(eventually(
        [&] { return net::scan_for_socket(end->local_endpoint(), end->remote_endpoint()) == expected; }));
  }
  dialed.close(); // the table shows it as root's
  CHECK(net::check_same_user(accepted).outcome == verdict::closed);
}

} // namespace

TEST_CASE("same user: a socket has a user only between its accept and its close") {
  check_lifetime("127.0.0.1", "127.0.0.1");
}

TEST_CASE("same user: IPv6 and IPv4-mapped addresses are recognized") {
  asio::io_context io;
  try {
    const tcp::acceptor probe(io, {asio::ip::address_v6::loopback(), 0});
  } catch (const boost::system::system_error&) {
    return skip_test("this machine has no IPv6");
  }
  check_lifetime("::1", "::1");
  check_lifetime("127.0.0.1", "::ffff:127.0.0.1");
  check_lifetime("::ffff:127.0.0.1", "127.0.0.1");
}

TEST_CASE_FIXTURE(node_fixture, "node: it does not answer a peer of another Unix user") {
  if (!as_stranger::is_possible())
    return skip_test("it needs root");
  REQUIRE(nodes[0].emplace(options_of(0, 1)).wait_until_ready());
  std::string hello;
  actors::frames::encode(hello, actors::frames::hello{.application = "test",
                                                      .cluster = "",
                                                      .sender = {"x", address_of(5)},
                                                      .receiver = "a",
                                                      .credentials = {}});
  const auto gets_answer = [&] {
    asio::io_context io;
    tcp::socket socket(io);
    socket.connect({asio::ip::make_address(host()), port_of(0)});
    boost::system::error_code closed;
    asio::write(socket, asio::buffer(hello), closed);
    return !first_byte(socket).empty();
  };
  CHECK(gets_answer());
  const as_stranger stranger;
  REQUIRE_FALSE(gets_answer());
  await_log("refused a connection to the peer port: the other end belongs to user 4242");
}

TEST_CASE_FIXTURE(node_fixture, "node: it sends nothing to another Unix user at a member's address") {
  if (!as_stranger::is_possible())
    return skip_test("it needs root");
  nodes[0].emplace(options_of(0, 2));
  const as_stranger stranger;
  asio::io_context io;
  tcp::acceptor port(io, {asio::ip::make_address(host()), port_of(1)});
  auto accepted = port.accept();
  REQUIRE(first_byte(accepted).empty());
  await_problem(0, "Run all nodes as one Unix user, or give them peer certificates");
}

} // namespace troupe::test::same_user_test
