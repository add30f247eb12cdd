#pragma once
// A pipelining client for Troupe or Redis.

#include "actors/network/asio.hpp"
#include "actors/network/stream.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::net {

/// A parsed RESP2 reply.
struct answer {
  char kind = '_'; ///< the RESP type byte, such as `$` or `*`; `_` for null
  std::string text;
  std::vector<answer> elements;

  bool is_error() const { return kind == '-'; }
  friend bool operator==(const answer& a, const answer& b) {
    return a.kind == b.kind && a.text == b.text && a.elements == b.elements;
  }
};

struct client_timeouts {
  std::chrono::milliseconds connect{10'000};
  std::chrono::seconds reply{60}; ///< without any progress on the io_context
};

/// Meant for command-line tools: connection errors propagate out of the io_context as a std::runtime_error
/// that contains the server's address.
class remote_server {
 public:
  using words = std::vector<std::string>;
  using answers = std::vector<answer>;

  struct login {
    std::string user = {};        ///< empty for the default user
    std::string password = {};    ///< empty to skip AUTH
    asio::ssl::context* tls = {}; ///< null for plaintext
  };

  /// Connects and authenticates.
  /// @param address  `HOST:PORT`
  /// @throws std::runtime_error if either fails
  remote_server(asio::io_context& io, std::string address, const login& l, client_timeouts timeouts = {});
  remote_server(const remote_server&) = delete;
  remote_server& operator=(const remote_server&) = delete;

  /// Pipelines the commands. `on_done` receives all their replies.
  void ask(const std::vector<words>& commands, std::function<void(answers)> then);
  /// Sends one command and blocks until its reply arrives.
  answer ask(const words& command);
  /// Whether any reply is outstanding.
  bool is_asked() const { return !waiting_.empty(); }
  /// Runs one handler of the io_context, which may belong to another connection. Throws on timeout.
  void wait();

  /// `HOST:PORT`
  const std::string& address() const { return address_; }
  /// Throws a std::runtime_error, prefixed with the server's address.
  [[noreturn]] void fail(std::string_view why) const;

 private:
  struct question {
    std::size_t commands;
    std::function<void(answers)> then;
    answers heard;
  };

  void connect(asio::ssl::context* tls);
  void check(const boost::system::error_code& error) const;
  void write();
  void read();
  void hear();

  std::string address_;
  client_timeouts timeouts_;
  asio::io_context& io_;
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  std::unique_ptr<stream> stream_;
  std::deque<question> waiting_;
  std::string unsent_;
  std::string sending_;
  std::string input_;
  bool is_writing_ = false;
  bool is_reading_ = false;
};

} // namespace troupe::net
