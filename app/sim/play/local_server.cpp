#include "app/sim/play/local_server.hpp"

#include <arpa/inet.h>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>
#include <fstream>

namespace troupe::sim {

namespace {

namespace http = boost::beast::http;
using http_request = http::request<http::string_body>;

constexpr std::size_t max_connections = 32;
constexpr unsigned max_transfer_seconds = 10;
constexpr rlim_t max_cpu_seconds = 20;
constexpr rlim_t max_memory_bytes = 512 << 20;
constexpr std::size_t max_header_bytes = 32 << 10; // a browser sends the cookies of all local ports

// Of the process that answers a request.
int browser_socket = -1;
std::string timeout_response; ///< formatted in advance, like the next
std::string overload_response;

std::string format_response(const http_response& response) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}; charset=utf-8\r\nContent-Length: {}\r\n"
      "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; "
      "style-src 'unsafe-inline'; img-src data:; connect-src 'self'; frame-src blob:; "
      "base-uri 'none'; frame-ancestors 'self'\r\n"
      "X-Content-Type-Options: nosniff\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n{}",
      response.status, std::string(http::obsolete_reason(http::int_to_status(response.status))),
      response.type, response.body.size(), response.body);
}

/// Async-signal-safe. Reads the rest of the request, because closing earlier could discard the response.
[[noreturn]] void respond_and_exit(std::string_view bytes) {
  std::signal(SIGXCPU, SIG_IGN);
  std::signal(SIGALRM, SIG_DFL);
  ::alarm(max_transfer_seconds);
  for (ssize_t sent = 0;
       !bytes.empty() && (sent = ::send(browser_socket, bytes.data(), bytes.size(), MSG_NOSIGNAL)) > 0;)
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  ::shutdown(browser_socket, SHUT_WR);
  ::alarm(1);
  for (std::array<char, 4096> ignored{}; ::read(browser_socket, ignored.data(), ignored.size()) > 0;) {
  }
  ::_exit(0);
}

[[noreturn]] void refuse(unsigned status, const std::string& reason) {
  respond_and_exit(format_response({status, reason + '\n'}));
}

void limit_request() {
  timeout_response = format_response({408, "The request has not arrived in time.\n"});
  overload_response = format_response(
      {422, "This takes too much time or memory. \"troupe-sim drill\" has no such limits.\n"});
  struct sigaction action {};
  action.sa_flags = SA_NODEFER;
  action.sa_handler = [](int number) {
    respond_and_exit(number == SIGALRM ? timeout_response : overload_response);
  };
  ::sigaction(SIGALRM, &action, nullptr);
  ::sigaction(SIGXCPU, &action, nullptr);
  std::set_new_handler([] { respond_and_exit(overload_response); });
  rlim_t pages = 0; // a sanitizer has reserved terabytes
  std::ifstream("/proc/self/statm") >> pages;
  const auto bytes = pages * static_cast<rlim_t>(::sysconf(_SC_PAGESIZE)) + max_memory_bytes;
  const rlimit time{max_cpu_seconds, 2 * max_cpu_seconds};
  const rlimit memory{bytes, bytes};
  ::setrlimit(RLIMIT_CPU, &time);
  ::setrlimit(RLIMIT_DATA, &memory);
}

http_request read_request() {
  http::request_parser<http::string_body> parser;
  parser.header_limit(max_header_bytes);
  parser.body_limit(local_server::max_body_bytes);
  ::alarm(max_transfer_seconds);
  std::string input;
  for (boost::beast::error_code error = http::error::need_more; !parser.is_done();) {
    if (input.empty() || error) {
      std::array<char, 16 << 10> bytes{};
      const auto count = ::read(browser_socket, bytes.data(), bytes.size());
      if (count <= 0)
        refuse(400, "The request is incomplete.");
      input.append(bytes.data(), static_cast<std::size_t>(count));
    }
    error = {};
    input.erase(0, parser.put(boost::asio::const_buffer(input.data(), input.size()), error));
    if (error == http::error::body_limit || input.size() > local_server::max_body_bytes)
      refuse(413, fmt::format("The text exceeds {} bytes.", local_server::max_body_bytes));
    if (error && error != http::error::need_more)
      refuse(400, "Malformed HTTP request: " + error.message());
  }
  ::alarm(0);
  return parser.release();
}

bool is_loopback(in_addr address) { return ntohl(address.s_addr) >> 24U == 127; }

/// Another site can point its own name at this machine, but no address. A container may remap the port.
void check_site(const http_request& request, bool listens_on_loopback) {
  const std::string host(request[http::field::host]);
  const auto name = host.substr(0, host.find(':'));
  in_addr address{};
  const bool is_address = ::inet_pton(AF_INET, name.c_str(), &address) == 1;
  if (!boost::beast::iequals(name, "localhost") &&
      !(is_address && (is_loopback(address) || !listens_on_loopback)))
    refuse(403, "Invalid Host header: use localhost, or the address on which the program listens.");
  if (request.count(http::field::origin) > 0 && std::string(request[http::field::origin]) != "http://" + host)
    refuse(403, "Requests from other sites are refused.");
}

[[noreturn]] void answer(const local_server::handler& handle, bool listens_on_loopback) {
  limit_request();
  try {
    const auto request = read_request();
    check_site(request, listens_on_loopback);
    const auto route = std::string(request.method_string()) + ' ' + std::string(request.target());
    respond_and_exit(format_response(handle(route.substr(0, route.find('?')), request.body())));
  } catch (const std::exception& error) {
    refuse(500, error.what());
  }
}

} // namespace

local_server::local_server(const std::string& address, std::uint16_t port)
    : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  sockaddr_in local{};
  local.sin_family = AF_INET;
  local.sin_port = htons(port);
  if (::inet_pton(AF_INET, address.c_str(), &local.sin_addr) != 1)
    throw std::runtime_error(fmt::format("--bind {}: expected an IPv4 address", address));
  const int is_reusable = 1;
  ::setsockopt(listener_.get(), SOL_SOCKET, SO_REUSEADDR, &is_reusable, sizeof is_reusable);
  socklen_t size = sizeof local;
  auto* const generic = reinterpret_cast<sockaddr*>(&local);
  if (::bind(listener_.get(), generic, size) != 0 || ::listen(listener_.get(), SOMAXCONN) != 0 ||
      ::getsockname(listener_.get(), generic, &size) != 0)
    throw std::runtime_error(
        fmt::format("cannot listen on {}:{}: {}{}", address, port, std::strerror(errno),
                    errno == EADDRNOTAVAIL ? "" : "; choose another --port, or 0 for any"));
  is_loopback_ = is_loopback(local.sin_addr);
  url_ = fmt::format("http://{}:{}/", local.sin_addr.s_addr == INADDR_ANY ? "127.0.0.1" : address,
                     ntohs(local.sin_port));
}

void local_server::serve(const handler& handle) {
  std::signal(SIGCHLD, SIG_DFL); // if it were ignored, no child could be counted
  for (std::size_t children = 0;;) {
    const file_descriptor connection(::accept(listener_.get(), nullptr, nullptr));
    if (connection.get() < 0 && (errno == EMFILE || errno == ENFILE))
      throw std::runtime_error(fmt::format("cannot accept a connection: {}", std::strerror(errno)));
    while (::waitpid(-1, nullptr, children < max_connections ? WNOHANG : 0) > 0)
      children -= children > 0 ? 1 : 0;
    const auto child = connection.get() < 0 ? -1 : ::fork();
    children += child > 0 ? 1 : 0;
    if (child == 0) {
      listener_.close();
      browser_socket = connection.get();
      answer(handle, is_loopback_);
    }
  }
}

} // namespace troupe::sim
