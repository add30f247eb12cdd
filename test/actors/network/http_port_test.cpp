#include "actors/network/http/http_port.hpp"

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

using namespace troupe;

namespace {

constexpr int patience_ms = 60'000;

in_addr loopback() { return {htonl(INADDR_LOOPBACK)}; }

/// A local address that makes a connection count as remote; nullopt if the host has only loopback.
std::optional<in_addr> address_on_a_network() {
  ifaddrs* all = nullptr;
  REQUIRE(::getifaddrs(&all) == 0);
  std::optional<in_addr> found;
  for (const auto* i = all; i != nullptr; i = i->ifa_next)
    if (i->ifa_addr != nullptr && i->ifa_addr->sa_family == AF_INET) {
      const auto a = reinterpret_cast<const sockaddr_in*>(i->ifa_addr)->sin_addr;
      if (ntohl(a.s_addr) >> 24U != 127)
        found = a;
    }
  ::freeifaddrs(all);
  return found;
}

class browser {
 public:
  explicit browser(std::uint16_t port, in_addr to = loopback()) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr = to;
    REQUIRE(::connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  }
  ~browser() { ::close(socket_); }
  browser(const browser&) = delete;
  browser& operator=(const browser&) = delete;

  void send(const std::string& bytes) { ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL); }
  /// Reads until `delimiter` has occurred `times` times, or until EOF.
  std::string read(const std::string& last = "\x01", int times = 1) {
    std::string all;
    char some[4'096];
    const auto is_all = [&] {
      int found = 0;
      for (auto at = all.find(last); at != all.npos; at = all.find(last, at + 1))
        ++found;
      return found == times;
    };
    for (ssize_t n = 1; n > 0 && !is_all();) {
      pollfd p{socket_, POLLIN, 0};
      REQUIRE(::poll(&p, 1, patience_ms) == 1);
      n = ::recv(socket_, some, sizeof some, 0);
      all.append(some, static_cast<std::size_t>(std::max<ssize_t>(n, 0)));
    }
    return all;
  }

 private:
  int socket_;
};

std::string request(const std::string& path, const std::string& host = "localhost",
                    const std::string& more = "") {
  return "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + more + "\r\n";
}

struct open_port : net::http_port {
  explicit open_port(const std::string& password = "", const std::string& address = "127.0.0.1")
      : http_port(nullptr, password) {
    listen(address, 0);
    publish("/a", "text/plain", "content of a\n");
  }
};

} // namespace

TEST_CASE("http: a keep-alive connection gets the latest published document") {
  open_port port;
  browser b(port.port());
  b.send(request("/a") + request("/a?again")); // pipelined
  const auto twice = b.read("of a\n", 2);
  CHECK(twice.starts_with("HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 13\r\n"));
  port.publish("/a", "text/plain", "something else\n");
  b.send(request("/a").substr(0, 10));
  b.send(request("/a").substr(10));
  CHECK(b.read("else\n").ends_with("\r\n\r\nsomething else\n"));
  b.send(request("/b"));
  CHECK(b.read().starts_with("HTTP/1.1 404 "));
}

TEST_CASE("http: malformed requests and DNS rebinding are rejected") {
  open_port port;
  const auto answer_to = [&](const std::string& said) {
    browser b(port.port());
    b.send(said);
    return b.read().substr(0, 13);
  };
  CHECK(answer_to("SET colour very-blue\r\n\r\n") == "HTTP/1.1 400 ");
  CHECK(answer_to("GET /a HTTP/1.1\r\nHost: " + std::string(20'000, 'x')) == "HTTP/1.1 400 ");
  CHECK(answer_to("POST /a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n") == "HTTP/1.1 400 ");
  CHECK(answer_to("DELETE /a HTTP/1.1\r\nHost: localhost\r\n\r\n") == "HTTP/1.1 405 ");
  CHECK(answer_to(request("/a", "rebound.example:8080")) == "HTTP/1.1 403 ");
  CHECK(answer_to(request("/a", "localhost.example")) == "HTTP/1.1 403 ");
  CHECK(answer_to("GET /a HTTP/1.1\r\n\r\n") == "HTTP/1.1 403 ");
  for (const auto* own : {"127.0.0.1:8080", "[::1]", "localhost:80"})
    CHECK(answer_to(request("/a", own, "Connection: close\r\n")) == "HTTP/1.1 200 ");
}

TEST_CASE("http: remote clients must authenticate") {
  const auto address = address_on_a_network();
  if (!address) {
    MESSAGE("skipped: this machine has no network");
    return;
  }
  const auto answer_to = [&](const open_port& port, const std::string& said) {
    browser b(port.port(), *address);
    b.send(said);
    return b.read().substr(0, 13);
  };
  const std::string closes = "Connection: close\r\n";
  open_port port("secret", "0.0.0.0");
  CHECK(answer_to(port, request("/a", "alpha")) == "HTTP/1.1 401 ");
  // printf default:secret | base64
  CHECK(answer_to(port, request("/a", "alpha", closes + "Authorization: Basic ZGVmYXVsdDpzZWNyZXQ=\r\n")) ==
        "HTTP/1.1 200 ");
  CHECK(answer_to(port, request("/a", "alpha", closes + "Authorization: Basic ZGVmYXVsdDpzZWNyZXU=\r\n")) ==
        "HTTP/1.1 401 ");
  open_port without("", "0.0.0.0");
  CHECK(answer_to(without, request("/a", "alpha", closes + "Authorization: Basic ZGVmYXVsdDo=\r\n")) ==
        "HTTP/1.1 401 ");
}

TEST_CASE("http: idle connections cannot lock out new requests") {
  open_port port;
  std::vector<std::unique_ptr<browser>> silent;
  for (int n = 0; n < 100; ++n) {
    silent.push_back(std::make_unique<browser>(port.port()));
    silent.back()->send("GET /a HT");
  }
  browser b(port.port());
  b.send(request("/a"));
  CHECK(b.read("of a\n").ends_with("content of a\n"));
  CHECK(silent.front()->read().empty()); // evicted
}
