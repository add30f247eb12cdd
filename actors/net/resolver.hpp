#pragma once

#include "actors/runtime/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace troupe::net {

/// Looks up host names, without a cache. A lookup cannot be cancelled, so each has a detached thread: one
/// that hangs delays neither the others nor shutdown, as it would with Asio's own resolver.
class resolver {
 public:
  struct result {
    std::vector<asio::ip::address> addresses{};
    std::string error{}; ///< why there is none
  };
  using handler = std::function<void(const result&)>;
  using lookup_function = std::function<result(const std::string& host)>;

  /// Blocks in getaddrinfo. A replacement must own all that it uses, and must not throw.
  static result system_lookup(const std::string& host);

  explicit resolver(asio::io_context& io, lookup_function lookup = system_lookup);
  ~resolver();
  resolver(const resolver&) = delete;
  resolver& operator=(const resolver&) = delete;

  /// Calls the handler later from the io_context, unless it has expired. Requests for a name share the lookup
  /// in progress, so retries do not pile up behind a dead name server.
  void resolve(const std::string& host, std::weak_ptr<handler> on_done);

 private:
  struct gate;

  /// Returns false if no thread is available.
  bool start_lookup(const std::string& host);
  void finish_lookup(const std::string& host, const result& outcome);
  void post(result outcome, std::weak_ptr<handler> on_done);

  asio::io_context& io_;
  lookup_function lookup_;
  std::map<std::string, std::vector<std::weak_ptr<handler>>> waiting_; ///< by name
  std::shared_ptr<gate> gate_;
};

} // namespace troupe::net
