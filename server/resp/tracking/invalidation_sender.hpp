#pragma once
// Encodes invalidation messages, and decides which key names a client may see.

#include "server/resp/connection/shared_message.hpp"
#include "server/resp/wire/parser.hpp"
#include "server/store/dispatch/key_spec.hpp"

#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace troupe::resp {

class connection;

using key_list = std::vector<std::string_view>;

/// The keys to which the client's user has this access; nullopt if matching them takes too long.
std::optional<key_list> permitted_keys(const connection& client, arg_span keys, store::key_flag access);

/// Sends the invalidations of one change. Clients that get the same keys share the memory for them.
class invalidation_sender {
 public:
  explicit invalidation_sender(message_pool& pool) : pool_(pool) {}

  /// @param keys  empty: all keys. Their text must outlive this object.
  void send(connection& receiver, const key_list& keys);
  /// For the target of REDIRECT. If its user may not know one of the keys, it is told to drop all keys.
  void redirect(connection& target, const key_list& keys);

 private:
  void push(connection& receiver, std::string header, const key_list& keys);

  message_pool& pool_;
  std::map<key_list, message_ptr> encoded_keys_;
};

} // namespace troupe::resp
