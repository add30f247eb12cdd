// What real sockets know about a client that has left, before its input is read.

#include "server/net/tcp_sockets.hpp"
#include "server/test/net/test_certificates.hpp"

#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>

#include <future>

namespace troupe::test::peer_closed_test {

TEST_CASE("a socket knows that its client has left before the event loop has run") {
  auto contexts = make_tls_contexts({"server", "client"});
  asio::io_context io, client_io;
  net::tcp_sockets sockets(io, replica_id{1}, 10, [](const std::string&) {});
  const auto port = sockets.listen("127.0.0.1", 0, resp::service::data, &contexts.at("server"));
  asio::ssl::stream<asio::ip::tcp::socket> stream(client_io, contexts.at("client"));
  auto& tcp = stream.next_layer();
  tcp.connect({asio::ip::address_v4::loopback(), port});
  auto handshake = std::async(std::launch::async, [&] { stream.handshake(asio::ssl::stream_base::client); });
  std::vector<resp::socket_event> events;
  while ((events = sockets.poll()).empty())
    io.run_one();
  handshake.get();
  const auto client = std::get<resp::socket_opened>(events.at(0)).client;
  CHECK_FALSE(sockets.has_peer_closed(client));

  SUBCASE("FIN behind unread data") {
    asio::write(stream, asio::buffer(std::string_view("PING\r\n")));
    CHECK_FALSE(sockets.has_peer_closed(client));
    tcp.shutdown(asio::ip::tcp::socket::shutdown_send);
  }
  SUBCASE("RST") {
    tcp.set_option(asio::socket_base::linger(true, 0));
    tcp.close();
  }
  SUBCASE("close_notify without FIN") {
    sockets.read(client);
    sockets.poll();
    stream.async_shutdown([](boost::system::error_code) {});
    client_io.poll();
  }
  SUBCASE("closed by the server") { sockets.close(client); }
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (!sockets.has_peer_closed(client) && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  CHECK(sockets.has_peer_closed(client));
}

} // namespace troupe::test::peer_closed_test
