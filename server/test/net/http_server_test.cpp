#include "actors/system/file_descriptor.hpp"
#include "server/net/http_server.hpp"
#include "server/store/acl/password.hpp"
#include "test/support/skip.hpp"

#include <doctest/doctest.h>

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace troupe::test::http_server_test {

namespace {

constexpr int timeout_ms = 60'000;

in_addr loopback() { return {htonl(INADDR_LOOPBACK)}; }

/// A local address that makes a connection count as remote; nullopt if the host has only loopback.
std::optional<in_addr> non_loopback_address() {
  ifaddrs* interfaces = nullptr;
  REQUIRE(::getifaddrs(&interfaces) == 0);
  std::optional<in_addr> found;
  for (const auto* i = interfaces; i != nullptr; i = i->ifa_next)
    if (i->ifa_addr != nullptr && i->ifa_addr->sa_family == AF_INET) {
      const auto address = reinterpret_cast<const sockaddr_in*>(i->ifa_addr)->sin_addr;
      if (ntohl(address.s_addr) >> 24U != 127)
        found = address;
    }
  ::freeifaddrs(interfaces);
  return found;
}

class http_client {
 public:
  explicit http_client(std::uint16_t port, in_addr to = loopback())
      : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr = to;
    REQUIRE(::connect(socket_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }

  void send(const std::string& bytes) { ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL); }
  /// Reads until `delimiter` has occurred `times` times, or until EOF.
  std::string read(const std::string& delimiter = "\x01", int times = 1) {
    std::string received;
    char chunk[4'096];
    const auto is_complete = [&] {
      int found = 0;
      for (auto at = received.find(delimiter); at != received.npos; at = received.find(delimiter, at + 1))
        ++found;
      return found == times;
    };
    for (ssize_t n = 1; n > 0 && !is_complete();) {
      pollfd poller{socket_.get(), POLLIN, 0};
      REQUIRE(::poll(&poller, 1, timeout_ms) == 1);
      n = ::recv(socket_.get(), chunk, sizeof chunk, 0);
      received.append(chunk, static_cast<std::size_t>(std::max<ssize_t>(n, 0)));
    }
    return received;
  }

 private:
  file_descriptor socket_;
};

std::string request(const std::string& path, const std::string& host = "localhost",
                    const std::string& headers = "") {
  return "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + headers + "\r\n";
}

struct test_http_server : net::http_server {
  explicit test_http_server(const std::string& password = "", const std::string& address = "127.0.0.1")
      : http_server(nullptr) {
    auto users = std::make_shared<store::user_table>(*store::user_table::initial());
    if (!password.empty())
      users->override_default_password(store::hash_password(password));
    users->put({.name = "idle", .is_enabled = true, .passwords = {store::hash_password("secret")}});
    set_users(users);
    listen(address, 0);
    publish("/a", "text/plain", "content of a\n");
  }
};

} // namespace

TEST_CASE("http: a keep-alive connection gets the latest published document") {
  test_http_server server;
  http_client client(server.port());
  client.send(request("/a") + request("/a?again")); // pipelined
  const auto twice = client.read("of a\n", 2);
  CHECK(twice.starts_with("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 13\r\n"));
  server.publish("/a", "text/plain", "something else\n");
  client.send(request("/a").substr(0, 10));
  client.send(request("/a").substr(10));
  CHECK(client.read("else\n").ends_with("\r\n\r\nsomething else\n"));
  client.send(request("/b"));
  CHECK(client.read().starts_with("HTTP/1.1 404 "));
}

TEST_CASE("http: malformed requests and DNS rebinding are rejected") {
  test_http_server server;
  const auto status_for = [&](const std::string& bytes) {
    http_client client(server.port());
    client.send(bytes);
    return client.read().substr(0, 13);
  };
  CHECK(status_for("SET colour very-blue\r\n\r\n") == "HTTP/1.1 400 ");
  CHECK(status_for("GET /a HTTP/1.1\r\nHost: " + std::string(20'000, 'x')) == "HTTP/1.1 400 ");
  CHECK(status_for("POST /a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n") == "HTTP/1.1 400 ");
  CHECK(status_for("DELETE /a HTTP/1.1\r\nHost: localhost\r\n\r\n") == "HTTP/1.1 405 ");
  CHECK(status_for(request("/a", "rebound.example:8080")) == "HTTP/1.1 403 ");
  CHECK(status_for(request("/a", "localhost.example")) == "HTTP/1.1 403 ");
  CHECK(status_for("GET /a HTTP/1.1\r\n\r\n") == "HTTP/1.1 403 ");
  for (const auto* host : {"127.0.0.1:8080", "[::1]", "localhost:80"})
    CHECK(status_for(request("/a", host, "Connection: close\r\n")) == "HTTP/1.1 200 ");
}

TEST_CASE("http: remote clients must authenticate") {
  const auto address = non_loopback_address();
  if (!address)
    return test::skip_test("this machine has no network");
  const auto status_for = [&](const test_http_server& server, const std::string& bytes) {
    http_client client(server.port(), *address);
    client.send(bytes);
    return client.read().substr(0, 13);
  };
  const std::string close_header = "Connection: close\r\n";
  test_http_server server("secret", "0.0.0.0");
  CHECK(status_for(server, request("/a", "alpha")) == "HTTP/1.1 401 ");
  // printf default:secret | base64
  CHECK(status_for(server,
                   request("/a", "alpha", close_header + "Authorization: Basic ZGVmYXVsdDpzZWNyZXQ=\r\n")) ==
        "HTTP/1.1 200 ");
  CHECK(status_for(server,
                   request("/a", "alpha", close_header + "Authorization: Basic ZGVmYXVsdDpzZWNyZXU=\r\n")) ==
        "HTTP/1.1 401 ");
  // idle:secret, who may not run INFO
  CHECK(status_for(server,
                   request("/a", "alpha", close_header + "Authorization: Basic aWRsZTpzZWNyZXQ=\r\n")) ==
        "HTTP/1.1 401 ");
  test_http_server passwordless("", "0.0.0.0");
  CHECK(status_for(passwordless,
                   request("/a", "alpha", close_header + "Authorization: Basic ZGVmYXVsdDo=\r\n")) ==
        "HTTP/1.1 401 ");
}

TEST_CASE("http: idle connections cannot lock out new requests") {
  test_http_server server;
  std::vector<std::unique_ptr<http_client>> idle;
  for (int n = 0; n < 100; ++n) {
    idle.push_back(std::make_unique<http_client>(server.port()));
    idle.back()->send("GET /a HT");
  }
  http_client client(server.port());
  client.send(request("/a"));
  CHECK(client.read("of a\n").ends_with("content of a\n"));
  CHECK(idle.front()->read().empty()); // evicted
}

} // namespace troupe::test::http_server_test
