#include "actors/network/peer/server_frames.hpp"
#include "actors/network/peer/server_link.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

/// A transport whose only peer is a raw socket controlled by the test.
struct link_fixture {
  static constexpr replica_id peer{2};

  link_fixture() {
    link.introduce({"cluster", {1}, "alpha"});
    link.meet({{peer, "beta", net::text_of(listener.local_endpoint())}});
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
    REQUIRE(std::holds_alternative<net::hello>(next_frame()));
    REQUIRE(std::holds_alternative<net::whereabouts>(next_frame()));
  }
  net::frame next_frame() {
    for (;;) {
      if (auto frame = frames.next(net::longest_frame))
        return std::move(*frame);
      bool received = false;
      socket.async_read_some(frames.room(), [&](boost::system::error_code error, std::size_t bytes) {
        REQUIRE_FALSE(error);
        frames.add(bytes);
        received = true;
      });
      run_until(received);
    }
  }

  asio::io_context io;
  asio::ip::tcp::acceptor listener{io, {asio::ip::address_v4::loopback(), 0}};
  asio::ip::tcp::socket socket{io};
  net::frame_reader frames;
  net::server_link link{io, nullptr, {{}, {}, {}, {}, {}, {}, [](const std::string&) {}}};
};

} // namespace

TEST_CASE_FIXTURE(link_fixture,
                  "tcp transport: the frames of a failed write do not reach the next connection") {
  reconnect();
  link.send(peer, nodes::message{nodes::dismissal{std::string(16 << 20, 'x')}}); // exceeds the socket buffers
  reconnect();
  link.send(peer, nodes::message{nodes::read_question{7}});
  CHECK(std::holds_alternative<nodes::read_question>(std::get<net::from_router>(next_frame()).message));
}
