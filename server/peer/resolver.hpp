#pragma once

#include "server/net/background_calls.hpp"

#include <boost/asio/ip/address.hpp>

#include <map>
#include <string>
#include <vector>

namespace troupe::network {

/// Looks up host names, without a cache. Asio's own resolver runs all lookups on one thread and waits for it
/// at shutdown.
class resolver {
 public:
  struct result {
    std::vector<asio::ip::address> addresses{};
    std::string error{}; ///< why there is none
  };
  using handler = std::function<void(const result&)>;
  using lookup_function = std::function<result(const std::string& host)>;

  /// Blocks in getaddrinfo.
  static result system_lookup(const std::string& host);

  explicit resolver(asio::io_context& io, lookup_function lookup = system_lookup)
      : io_(io), lookup_(std::move(lookup)), calls_(io) {}

  /// Calls the handler later from the io_context, unless it has expired. Requests for a name share the lookup
  /// in progress, so retries do not pile up behind a dead name server.
  void resolve(const std::string& host, std::weak_ptr<handler> on_done);

 private:
  void post(result outcome, std::weak_ptr<handler> on_done);

  asio::io_context& io_;
  lookup_function lookup_;
  std::map<std::string, std::vector<std::weak_ptr<handler>>> waiting_; ///< by name
  background_calls calls_;
};

} // namespace troupe::network
