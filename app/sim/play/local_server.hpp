#pragma once
// An HTTP server for one person's browser.

#include "actors/system/file_descriptor.hpp"

#include <cstdint>
#include <functional>
#include <string>

namespace troupe::sim {

struct http_response {
  unsigned status = 200;
  std::string body;
  std::string type = "text/plain";
};

/// Answers each request in a process of its own, with limited time and memory, so that no request can affect
/// another. Refuses a foreign `Host` or `Origin`.
class local_server {
 public:
  /// @param route  the method and the path, such as `GET /`
  using handler = std::function<http_response(const std::string& route, const std::string& body)>;

  static constexpr std::size_t max_body_bytes = 256 << 10;

  /// Listens. Throws std::runtime_error with a one-line message.
  /// @param address  IPv4
  /// @param port  0: any free one
  local_server(const std::string& address, std::uint16_t port);

  const std::string& url() const { return url_; }
  /// Precondition: this process has only one thread.
  [[noreturn]] void serve(const handler& handle);

 private:
  file_descriptor listener_;
  std::string url_;
  bool is_loopback_ = true;
};

} // namespace troupe::sim
