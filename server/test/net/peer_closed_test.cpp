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

TEST_CASE("a socket that was reset keeps its address and its input, and fails every write") {
  asio::io_context io;
  net::tcp_sockets sockets(io, replica_id{1}, 10, [](const std::string&) {});
  asio::ip::tcp::socket tcp(io);
  tcp.connect(
      {asio::ip::address_v4::loopback(), sockets.listen("127.0.0.1", 0, resp::service::data, nullptr)});
  asio::write(tcp, asio::buffer(std::string_view("PING\r\n")));
  tcp.set_option(asio::socket_base::linger(true, 0));
  tcp.close();
  const auto next_event = [&] {
    std::vector<resp::socket_event> events;
    while ((events = sockets.poll()).empty())
      REQUIRE(io.run_one_for(std::chrono::seconds(10)) > 0);
    return events.front();
  };
  const auto opened = std::get<resp::socket_opened>(next_event());
  CHECK(opened.address.starts_with("127.0.0.1:"));
  for (int failures = 0; failures < 5;)
    if (resp::output_chunk chunk{"+PONG\r\n", nullptr}; !sockets.write(opened.client, chunk))
      failures += std::get<resp::socket_written>(next_event()).has_failed ? 1 : 0;
  sockets.read(opened.client);
  CHECK(std::get<resp::socket_read>(next_event()).bytes == "PING\r\n");
}

} // namespace troupe::test::peer_closed_test
