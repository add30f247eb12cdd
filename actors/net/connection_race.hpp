#pragma once
// Connects to a host that has several addresses.

#include "actors/runtime/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace troupe::net {

/// Connects to the first of several endpoints that accepts, as in RFC 8305. Each attempt starts when an
/// earlier one has failed, or after a short delay, so an address that drops packets costs no timeout.
class connection_race : public std::enable_shared_from_this<connection_race> {
 public:
  using endpoint = asio::ip::tcp::endpoint;
  struct result {
    std::optional<asio::ip::tcp::socket> socket; ///< nullopt if all attempts have failed
    endpoint reached;
    std::vector<std::pair<endpoint, boost::system::error_code>> failures;
  };
  using handler = std::function<void(result)>;

  /// @param endpoints  in the order of preference; not empty
  /// @param timeout  for each attempt, which then fails with `timed_out`
  connection_race(asio::io_context& io, std::vector<endpoint> endpoints, std::chrono::milliseconds timeout)
      : io_(io), endpoints_(std::move(endpoints)), timeout_(timeout), next_timer_(io) {}

  /// @param on_done  called once, from the io_context, unless `cancel` comes first
  void start(handler on_done);
  void cancel();

 private:
  struct attempt {
    endpoint target;
    asio::ip::tcp::socket socket;
    asio::steady_timer deadline;
  };

  void start_next();
  void on_connect(attempt& tried, boost::system::error_code error);

  asio::io_context& io_;
  std::vector<endpoint> endpoints_;
  std::chrono::milliseconds timeout_;
  asio::steady_timer next_timer_;
  std::list<attempt> attempts_;
  result result_;
  handler on_done_; ///< null once finished
};

} // namespace troupe::net
