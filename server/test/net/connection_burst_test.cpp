#include "actors/net/stream.hpp"
#include "actors/runtime/event_loop.hpp"
#include "server/net/tcp_sockets.hpp"
#include "server/test/net/test_certificates.hpp"

#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>

#include <thread>

namespace troupe::test::connection_burst {
namespace {

using namespace std::chrono_literals;

std::string client_hello(asio::ssl::context& tls) {
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(tls.native_handle()), SSL_free);
  auto* const output = BIO_new(BIO_s_mem());
  SSL_set_bio(ssl.get(), BIO_new(BIO_s_mem()), output);
  SSL_connect(ssl.get());
  std::string bytes(BIO_ctrl_pending(output), '\0');
  BIO_read(output, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

/// Gives a handshake a lower bound on its cost, so that a slower machine only fits fewer into a batch.
int count_handshake(SSL*, int*, void* count) {
  ++*static_cast<int*>(count);
  std::this_thread::sleep_for(1ms);
  return SSL_CLIENT_HELLO_SUCCESS;
}

} // namespace

TEST_CASE("an established client does not wait for a burst of TLS handshakes") {
  constexpr int burst = 120; // within the listen backlog of old kernels
  bool is_accepted_first = false;
  SUBCASE("in the backlog") {}
  SUBCASE("already accepted") { is_accepted_first = true; }
  auto contexts = make_tls_contexts({"server"});
  auto& tls = contexts.at("server");
  int handshakes = 0;
  SSL_CTX_set_client_hello_cb(tls.native_handle(), count_handshake, &handshakes);
  actors::loop_scheduler runtime(actors::time_source::real);
  actors::event_loop loop(runtime);
  net::tcp_sockets sockets(loop.io(), replica_id{1}, 1'000, [](const std::string&) {});
  const auto connect = [&](std::uint16_t port) {
    asio::ip::tcp::socket socket(loop.io());
    socket.connect({asio::ip::address_v4::loopback(), port});
    socket.set_option(asio::ip::tcp::no_delay(true));
    return socket;
  };
  auto established = connect(sockets.listen("127.0.0.1", 0, resp::service::data, nullptr));
  loop.io().run_one();
  const auto client = std::get<resp::socket_opened>(sockets.poll().at(0)).client;
  sockets.read(client);
  sockets.poll();

  const auto tls_port = sockets.listen("127.0.0.1", 0, resp::service::data, &tls);
  std::vector<asio::ip::tcp::socket> newcomers;
  newcomers.reserve(burst);
  for (int n = 0; n < burst; ++n)
    newcomers.push_back(connect(tls_port));
  if (is_accepted_first)
    loop.io().poll();
  const auto greeting = client_hello(tls);
  for (auto& socket : newcomers)
    asio::write(socket, asio::buffer(greeting));

  int sent_at = 0, longest_wait = 0; // in handshakes
  asio::write(established, asio::buffer("x", 1));
  bool is_done = false;
  loop.run([&] {
    if (is_done || sockets.poll().empty())
      return never;
    longest_wait = std::max(longest_wait, handshakes - std::exchange(sent_at, handshakes));
    sockets.read(client);
    sockets.poll();
    asio::write(established, asio::buffer("x", 1));
    is_done = handshakes == burst;
    if (is_done)
      loop.stop();
    return never;
  });
  CHECK(longest_wait < burst / 3);
}

} // namespace troupe::test::connection_burst
