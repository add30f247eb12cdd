#include "server/resp/pubsub/receiver_counts.hpp"

namespace troupe::resp {

std::string reply_with_counts(std::string_view store_reply, std::span<const receiver_count> counts) {
  store::reply out;
  if (counts.front().command.in_transaction)
    out.array(store::next_token(store_reply).value().elements());
  std::size_t position = 0;
  for (const auto& [command, receivers] : counts) {
    for (; position < command.in_transaction.value_or(0); ++position)
      out.append_raw(store::next_reply(store_reply));
    store::next_reply(store_reply);
    ++position;
    out.integer(static_cast<std::int64_t>(receivers));
  }
  out.append_raw(store_reply);
  return out.take();
}

} // namespace troupe::resp
