#include "actors/network/peer/frame_reader.hpp"
#include "actors/network/peer/tcp_transport.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

/// A transport whose only peer is a raw socket controlled by the test.
struct transport_fixture {
  static constexpr replica_id peer{2};

  transport_fixture() {
    transport.set_identity({"cluster", {1}, "alpha"});
    transport.set_peers({{peer, "beta", network::format_endpoint(listener.local_endpoint())}});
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
    REQUIRE(std::holds_alternative<network::hello>(next_frame()));
    REQUIRE(std::holds_alternative<network::peer_addresses>(next_frame()));
  }
  network::frame next_frame() {
    for (;;) {
      if (auto frame = frames.next(network::max_frame_bytes))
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
  network::frame_reader frames;
  network::tcp_transport transport{io, nullptr, {[](const auto&) {}, [](const std::string&) {}}};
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
      std::get<network::router_frame>(next_frame()).message));
}
