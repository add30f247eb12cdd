#include "actors/net/frame_reader.hpp"
#include "server/cluster/versions.hpp"
#include "server/peer/frames.hpp"
#include "server/peer/tcp_transport.hpp"

#include <boost/asio/ssl/context.hpp>
#include <doctest/doctest.h>

#include <atomic>
#include <future>

namespace troupe::test::tcp_transport_test {

using namespace std::chrono_literals;

namespace {

/// A transport whose only peer is a raw socket controlled by the test.
struct transport_fixture {
  static constexpr replica_id peer{2};

  transport_fixture() {
    transport.set_identity({"cluster", {1}, "alpha"});
    transport.set_peers({{peer, "beta", net::format_endpoint(listener.local_endpoint())}});
  }
  void run_until(const bool& done) {
    while (!done)
      REQUIRE(io.run_one_for(30s) == 1);
  }
  /// Closes the current connection, and accepts the next one.
  void reconnect() {
    socket.close();
    frames = {};
    bool accepted = false;
    listener.async_accept(socket, [&](boost::system::error_code) { accepted = true; });
    run_until(accepted);
    REQUIRE(std::holds_alternative<peer::introduction>(next_frame()));
    std::string bytes;
    peer::append_frame(bytes, peer::acceptance{});
    socket.send(asio::buffer(bytes));
    REQUIRE(std::holds_alternative<peer::acceptance>(next_frame()));
    REQUIRE(std::holds_alternative<peer::peer_addresses>(next_frame()));
  }
  /// Opens a new connection to the transport, which must listen. Returns the reply to its first frame.
  peer::frame greet(const peer::frame& first) {
    socket.close();
    frames = {};
    socket.connect({asio::ip::address_v4::loopback(), transport.port()});
    send_frame(first);
    return next_frame();
  }
  void send_frame(const peer::frame& message) {
    std::string bytes;
    peer::append_frame(bytes, message);
    REQUIRE(socket.send(asio::buffer(bytes)) == bytes.size());
  }
  peer::frame next_frame() {
    for (;;) {
      if (auto frame = frames.next(peer::max_frame_bytes, peer::decode_frame))
        return std::move(*frame);
      bool received = false;
      socket.async_read_some(frames.prepare(), [&](boost::system::error_code error, std::size_t bytes) {
        REQUIRE_FALSE(error);
        frames.commit(bytes);
        received = true;
      });
      run_until(received);
    }
  }

  asio::io_context io;
  asio::ip::tcp::acceptor listener{io, {asio::ip::address_v4::loopback(), 0}};
  asio::ip::tcp::socket socket{io};
  net::frame_reader frames;
  peer::tcp_transport transport{io, nullptr, {[](const auto&) {}, [](const std::string&) {}}};
};

} // namespace

TEST_CASE_FIXTURE(transport_fixture,
                  "tcp transport: the frames of a failed write do not reach the next connection") {
  reconnect();
  transport.send(peer, cluster::message{cluster::removed_notice{
                           std::string(16 << 20, 'x')}}); // exceeds the socket buffers
  reconnect();
  transport.send(peer, cluster::message{cluster::read_index_request{7}});
  CHECK(std::holds_alternative<cluster::read_index_request>(
      std::get<peer::router_frame>(next_frame()).message));
}

TEST_CASE_FIXTURE(transport_fixture, "tcp transport: a node sends receipts") {
  transport.listen("127.0.0.1", 0);
  socket.connect({asio::ip::address_v4::loopback(), transport.port()});
  const auto send = [this](const std::vector<peer::frame>& list) {
    std::string bytes;
    for (const auto& next : list)
      peer::append_frame(bytes, next);
    REQUIRE(socket.send(asio::buffer(bytes)) == bytes.size());
  };
  send({peer::introduction{
      {peer::peer_protocol_version, "cluster", peer, "beta", listener.local_endpoint().port()}}});
  CHECK(std::holds_alternative<peer::acceptance>(next_frame()));
  const peer::frame data = peer::router_frame{cluster::removed_notice{std::string(20'000, 'x')}};
  send({peer::acceptance{}, data});
  CHECK(std::get<cluster::receipt>(next_frame()).bytes ==
        sizeof(cluster::frame_length) + encoding::encoded_size(data));
  send({peer::echo{}});
  CHECK(std::holds_alternative<peer::echo>(next_frame()));
}

TEST_CASE("tcp transport: the reconnect time outlasts an attempt at a remote address that does not respond") {
  CHECK(peer::tcp_transport::max_reconnect_time(20s, true).count() > 21);
}

TEST_CASE("addresses: valid ones become canonical, and others are rejected") {
  const std::pair<std::string_view, std::string_view> cases[]{
      {"db-0.db_1.svc.:65535", "db-0.db_1.svc.:65535"},
      {"10.0.0.1", "10.0.0.1:0"},
      {"[0:0::1]:7", "[::1]:7"},
      {"FD00::5", "[fd00::5]:0"},
      {"[::ffff:10.0.0.1]:7", "10.0.0.1:7"},
      {"[fe80::1%eth0]:7", "[fe80::1%eth0]:7"}};
  for (const auto& [text, canonical] : cases)
    CHECK(to_string(parse_host_port(text).value()) == canonical);
  for (const std::string_view text : {"", ":1", "h:", "h:0", "h:65536", "h:1x", "h:-1", "6379", "10.0.0.256",
                                      "a..b", "a b", "[h]:1", "[::1", "[::1]1", "http://h:1"})
    CHECK_MESSAGE(!parse_host_port(text), text);
}

TEST_CASE_FIXTURE(transport_fixture, "dialer: each attempt resolves the name again, and tries every result") {
  auto lookups = std::make_shared<std::atomic<int>>(0);
  net::resolver names(io, [lookups](const std::string&) {
    net::resolver::result found{{asio::ip::make_address("127.0.0.9")}};
    if (++*lookups > 1)
      found.addresses.push_back(asio::ip::address_v4::loopback());
    return found;
  });
  transport.set_peers({}); // only the dialers below connect
  listener.async_accept(socket, [](boost::system::error_code) {});
  for (const bool has_moved : {false, true}) {
    bool is_done = false;
    std::make_shared<net::dialer>(io, nullptr,
                                  net::dialer::target{{"beta", listener.local_endpoint().port()}})
        ->start(names, [&](std::unique_ptr<net::stream> established, const std::string& error) {
          CHECK((established != nullptr) == has_moved);
          CHECK(error.starts_with("127.0.0.9: ") != has_moved);
          is_done = true;
        });
    run_until(is_done);
  }
}

TEST_CASE_FIXTURE(transport_fixture,
                  "resolver: a lookup that hangs delays neither other names nor shutdown") {
  std::promise<void> release; // outlives the resolver
  net::resolver names(io, [released = release.get_future().share()](const std::string& host) {
    if (host == "dead")
      released.wait();
    return net::resolver::result{.error = host};
  });
  bool is_done = false;
  const auto on_done = std::make_shared<net::resolver::handler>([&](const auto& found) {
    CHECK(found.error == "alive");
    is_done = true;
  });
  for (int retry = 0; retry < 1'000; ++retry)
    names.resolve("dead", on_done);
  names.resolve("alive", on_done);
  run_until(is_done);
}

TEST_CASE_FIXTURE(transport_fixture, "tcp transport: a hello of another protocol version is rejected") {
  transport.listen("127.0.0.1", 0);
  socket.connect({asio::ip::address_v4::loopback(), transport.port()});
  std::string bytes;
  peer::append_frame(bytes,
                     peer::introduction{{peer::peer_protocol_version + 1, "cluster", peer, "beta", 1}});
  socket.send(asio::buffer(bytes));
  const auto reason = std::get<peer::rejection>(next_frame()).reason;
  CHECK_MESSAGE(reason.starts_with("peer protocol version mismatch"), reason);
}

TEST_CASE_FIXTURE(transport_fixture, "tcp transport: a node of 0.7.0 can neither found a cluster nor join") {
  transport.listen("127.0.0.1", 0);
  peer::bootstrap_hello request{{peer::peer_protocol_version, "", no_replica, "delta", 1}, {}};
  request.request.directory = 1;
  request.request.version = cluster::oldest_cluster_version;
  CHECK(std::get<peer::rejection>(greet(request)).reason ==
        "delta has not been upgraded from Troupe 0.7.0 or older: upgrade all nodes to commit 06986f15 first, "
        "or stop them all and start them with this version");
}

TEST_CASE_FIXTURE(transport_fixture, "tcp transport: a refused member is told why, until it has restarted") {
  transport.listen("127.0.0.1", 0);
  const auto port = listener.local_endpoint().port();
  listener.close(); // so that the transport finds no rival of the restarted process
  const auto introduce = [&](cluster::incarnation_id incarnation) {
    return greet(
        peer::introduction{{peer::peer_protocol_version, "cluster", peer, "beta", port}, {incarnation}});
  };
  REQUIRE(std::holds_alternative<peer::acceptance>(introduce(7)));
  send_frame(peer::acceptance{});
  send_frame(peer::echo{});
  while (!std::holds_alternative<peer::echo>(next_frame())) { // a receipt may come first
  }

  transport.send(peer, cluster::notice{cluster::peer_refusal{"too old"}});
  const auto rejected = std::get<peer::rejection>(introduce(7));
  CHECK(rejected.reason == "too old");
  CHECK_FALSE(rejected.is_final); // or the peer would take itself for removed
  CHECK(std::holds_alternative<peer::acceptance>(introduce(8)));
}

TEST_CASE_FIXTURE(transport_fixture, "tcp transport: a hello for another Raft group is rejected") {
  transport.listen("127.0.0.1", 0);
  socket.connect({asio::ip::address_v4::loopback(), transport.port()});
  std::string bytes;
  peer::append_frame(bytes,
                     peer::introduction{{peer::peer_protocol_version, "cluster", peer, "beta", 1, "", 7}});
  socket.send(asio::buffer(bytes));
  CHECK(std::get<peer::rejection>(next_frame()).reason == "unknown Raft group 7");
}

TEST_CASE_FIXTURE(transport_fixture,
                  "tcp transport: a member does not admit a node that has listed another") {
  transport.listen("127.0.0.1", 0);
  socket.connect({asio::ip::address_v4::loopback(), transport.port()});
  peer::bootstrap_hello request{{peer::peer_protocol_version, "", no_replica, "delta", 1}, {}};
  request.sender.receiver_name = "gamma";
  request.request.directory = 1;
  request.request.version = cluster::latest_cluster_version;
  std::string bytes;
  peer::append_frame(bytes, request);
  socket.send(asio::buffer(bytes));
  CHECK(std::get<peer::rejection>(next_frame()).reason == "wrong node: this is alpha (id 0001), not gamma");
}

TEST_CASE_FIXTURE(transport_fixture,
                  "tcp transport: a node that has received no entries dials its contacts") {
  asio::ip::tcp::acceptor contact(io, {asio::ip::address_v4::loopback(), 0});
  transport.use_contacts({{"gamma", net::format_endpoint(contact.local_endpoint())}});
  bool accepted = false;
  contact.async_accept(socket, [&](boost::system::error_code) { accepted = true; });
  run_until(accepted);
  CHECK(std::get<peer::introduction>(next_frame()).sender.name == "alpha");
}

} // namespace troupe::test::tcp_transport_test
