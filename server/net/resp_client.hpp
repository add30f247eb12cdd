#pragma once
// A pipelining client for Troupe or Redis.

#include "actors/net/stream.hpp"
#include "actors/runtime/asio.hpp"
#include "server/net/reply_parser.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::net {

struct client_timeouts {
  std::chrono::milliseconds connect{10'000};
  std::chrono::seconds reply{60}; ///< without any progress on the io_context
};

/// Meant for command-line tools: connection errors propagate out of the io_context as a std::runtime_error
/// that contains the server's address. The client is unusable afterwards.
class resp_client {
 public:
  using arg_list = std::vector<std::string>;
  using reply_list = std::vector<resp_reply>;

  struct credentials {
    std::string user = {};        ///< empty for the default user
    std::string password = {};    ///< empty to skip AUTH
    asio::ssl::context* tls = {}; ///< null for plaintext
  };

  /// Connects and authenticates.
  /// @param address  `HOST:PORT`
  /// @param shared_io  lets several clients wait together. Without it, any one thread can use this
  ///   client, and its failure affects no other.
  /// @throws std::runtime_error if either fails
  resp_client(std::string address, const credentials& login, client_timeouts timeouts = {},
              asio::io_context* shared_io = nullptr);
  resp_client(const resp_client&) = delete;
  resp_client& operator=(const resp_client&) = delete;

  /// Pipelines the commands. `on_done` receives all their replies.
  /// @param max_reply_bytes  for each reply; a larger one is a connection error
  void call(const std::vector<arg_list>& commands, std::function<void(reply_list)> on_done,
            std::size_t max_reply_bytes = max_status_reply_bytes);
  /// Pipelines the commands, and blocks until all their replies have arrived.
  reply_list call_all(const std::vector<arg_list>& commands,
                      std::size_t max_reply_bytes = max_status_reply_bytes);
  resp_reply call(const arg_list& command, std::size_t max_reply_bytes = max_status_reply_bytes) {
    return std::move(call_all({command}, max_reply_bytes).front());
  }
  /// Whether any reply is outstanding.
  bool has_pending() const { return !pending_.empty(); }
  /// Runs one handler of the io_context, which may belong to another connection. Throws on timeout.
  void wait();

  // ---- for replication, which is not a sequence of requests and replies. Precondition: !has_pending().

  /// Sends a command without expecting a reply.
  void send(const arg_list& command);
  /// Returns the next bytes, unparsed; empty if none arrive within `timeout`.
  std::string receive(std::chrono::milliseconds timeout);

  /// `HOST:PORT`
  const std::string& address() const { return address_; }
  /// Throws a std::runtime_error, prefixed with the server's address.
  [[noreturn]] void fail(std::string_view reason) const;

 private:
  struct pending_batch {
    std::size_t commands;
    std::size_t max_reply_bytes;
    std::function<void(reply_list)> on_done;
    reply_list replies;
  };

  void connect(asio::ssl::context* tls);
  void check(const boost::system::error_code& error) const;
  void write();
  void read();
  void start_read();
  void parse_replies();

  std::string address_;
  client_timeouts timeouts_;
  std::optional<asio::io_context> own_io_;
  asio::io_context& io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::unique_ptr<stream> stream_;
  std::deque<pending_batch> pending_;
  std::string unsent_;
  std::string sending_;
  std::string input_; ///< what the parser has not seen
  reply_parser parser_;
  bool is_writing_ = false;
  bool is_reading_ = false;
  bool may_be_wrong_port_ = false; ///< a plaintext connection has had no reply yet
};

} // namespace troupe::net
