#include "server/resp/tracking/invalidation_sender.hpp"

#include "server/resp/connection/connection.hpp"

#include <fmt/format.h>

namespace troupe::resp {

std::optional<key_list> permitted_keys(const connection& client, arg_span keys, store::key_flag access) {
  constexpr std::uint64_t steps_per_byte = 256;
  std::uint64_t steps_left = 100'000;
  key_list permitted;
  if (!client.access().login().is_authenticated()) // its user has been deleted
    return permitted;
  for (const auto key : keys) {
    steps_left += steps_per_byte * (key.size() + 1);
    if (store::can_access_key(client.access().login().user(), key, access, steps_left))
      permitted.push_back(key);
    else if (steps_left == 0)
      return std::nullopt;
  }
  return permitted;
}

/// A RESP2 client can receive invalidations only as Pub/Sub messages for another client.
void invalidation_sender::send(connection& receiver, const key_list& keys) {
  if (receiver.session().protocol == protocol::resp3)
    push(receiver, ">2\r\n$10\r\ninvalidate\r\n", keys);
}

void invalidation_sender::redirect(connection& target, const key_list& keys) {
  const key_list all_keys;
  const auto& shown = permitted_keys(target, keys, store::key_flag::access) == keys ? keys : all_keys;
  if (target.is_subscriber_mode())
    push(target, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n", shown);
  else
    send(target, shown);
}

void invalidation_sender::push(connection& receiver, std::string header, const key_list& keys) {
  if (keys.empty()) {
    header += receiver.session().protocol == protocol::resp3 ? "_\r\n" : "$-1\r\n";
    return receiver.output().push_after_executed(pool_.make(std::move(header)));
  }
  auto& body = encoded_keys_[keys];
  if (!body) {
    auto text = fmt::format("*{}\r\n", keys.size());
    for (const auto key : keys)
      append_bulk(text, key);
    text.shrink_to_fit();
    body = pool_.make(std::move(text));
  }
  receiver.output().push_after_executed(pool_.make(std::move(header), body));
}

} // namespace troupe::resp
