#pragma once
// Blocking connections to the source and the target.

#include "server/net/resp_client.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace troupe::app::migration {

using network::resp_reply;
using arg_list = network::resp_client::arg_list;
using reply_list = network::resp_client::reply_list;

/// A server, and how to log in.
struct endpoint {
  std::string address; ///< `HOST:PORT`
  std::string user;
  std::string password;
  std::shared_ptr<asio::ssl::context> tls; ///< null for plaintext
};

/// Has its own io_context, so that any one thread can use it, and a failure affects no other connection. All
/// errors are std::runtime_errors that name the server.
class connection {
 public:
  explicit connection(const endpoint& server)
      : client_(io_, server.address, {server.user, server.password, server.tls.get()}) {}

  network::resp_client* operator->() { return &client_; }

  /// Throws on an error reply.
  resp_reply execute(const arg_list& command);
  /// Pipelines the commands, and returns all replies, including errors.
  reply_list execute_all(const std::vector<arg_list>& commands);
  /// The value of an INFO field; empty if it is absent.
  std::string info_field(const std::string& name);
  /// The non-empty databases.
  std::vector<std::uint64_t> databases();

 private:
  asio::io_context io_;
  network::resp_client client_;
};

/// The command's name and first arguments, abridged for a message: `SET "key" ...`.
std::string describe(const arg_list& command);
/// `database 0, "key"`
std::string describe_key(std::uint64_t database, std::string_view key);

} // namespace troupe::app::migration
