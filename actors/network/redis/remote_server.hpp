#pragma once
// Another server that speaks the Redis protocol, as its clients see it.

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

/// In RESP2.
struct answer {
  char kind = '_'; ///< its first character: `$`, `*` and so on; `_` is null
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

/// For programs with nothing else to do: what goes wrong with the connection is thrown out of the io_context,
/// as a std::runtime_error that names the server.
class remote_server {
 public:
  using words = std::vector<std::string>;
  using answers = std::vector<answer>;

  struct login {
    std::string user = {};        ///< empty: that of all who only say a password
    std::string password = {};    ///< empty: none
    asio::ssl::context* tls = {}; ///< null: in the clear
  };

  /// Connects and says the password.
  /// @param address  `HOST:PORT`
  /// @throws std::runtime_error that says why it could not
  remote_server(asio::io_context& io, std::string address, const login& l, client_timeouts timeouts = {});
  remote_server(const remote_server&) = delete;
  remote_server& operator=(const remote_server&) = delete;

  /// Sends commands without waiting for what was asked before. `then` gets all their answers.
  void ask(const std::vector<words>& commands, std::function<void(answers)> then);
  /// Waits for the answer.
  answer ask(const words& command);
  /// Whether it has to answer something.
  bool is_asked() const { return !waiting_.empty(); }
  /// Waits until something has happened, on this connection or another of the same io_context.
  void wait();

  /// `HOST:PORT`
  const std::string& address() const { return address_; }
  /// Throws what is wrong with this server.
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
