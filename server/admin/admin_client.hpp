#pragma once
// Blocking connections to the source and the target.

#include "server/net/resp_client.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe::admin {

using net::resp_reply;
using arg_list = net::resp_client::arg_list;
using reply_list = net::resp_client::reply_list;

struct key_name {
  std::uint64_t database = 0;
  std::string key;

  friend auto operator<=>(const key_name&, const key_name&) = default;
};

/// A server, and how to log in.
struct endpoint {
  std::string address; ///< `HOST:PORT`
  std::string user;
  std::string password;
  std::shared_ptr<asio::ssl::context> tls; ///< null for plaintext
  bool is_one_shard = false;               ///< leave out the other shards of its cluster, if it has any

  /// Another node, with the same login.
  endpoint at(std::string other) const { return {std::move(other), user, password, tls}; }
};

/// A blocking client with the queries that the tools share.
class admin_client : public net::resp_client {
 public:
  explicit admin_client(const endpoint& server)
      : resp_client(server.address, {server.user, server.password, server.tls.get()}) {}

  /// Throws on an error reply.
  resp_reply execute(const arg_list& command, std::size_t max_reply_bytes = net::max_status_reply_bytes);
  /// The value of an INFO field; empty if it is absent.
  std::string info_field(const std::string& name);
  /// The non-empty databases.
  std::vector<std::uint64_t> databases();
};

/// The value of a field in a reply to INFO; empty if it is absent.
std::string find_info_field(const std::string& reply, const std::string& name);
/// The Unix time in a reply to TIME.
std::int64_t parse_time_ms(const resp_reply& reply);
std::optional<std::uint64_t> parse_unsigned(std::string_view text);
/// The Unix time on this machine.
std::int64_t unix_now_ms();

/// The command's name and first arguments, abridged for a message: `SET "key" ...`.
std::string describe(const arg_list& command);
/// `database 0, "key"`
std::string describe_key(std::uint64_t database, std::string_view key);
/// Shows the first line of the code, which has the name.
std::string describe_library(std::string_view code);

} // namespace troupe::admin
