#include "server/resp/connection/client_output.hpp"

#include "server/resp/connection/connection.hpp"

#include <algorithm>
#include <utility>

namespace troupe::redis {

void client_output::release() {
  buffer_.set_held(false);
  server_.node().wake(client_.id());
}

bool client_output::is_suppressed() const { return client_.session().reply_off || skip_ == skip::current; }

// ---- replies

pending_reply& client_output::add_pending(registered_command* command, troupe::command args,
                                          std::size_t request_bytes) {
  auto& pending = replies_.push(std::max(request_bytes, args.size() + args.total_bytes()));
  pending.command = command;
  pending.args = std::move(args);
  pending.transaction.swap(executed_);
  pending.started_at = server_.now();
  pending.protocol = client_.session().protocol;
  pending.is_suppressed = is_suppressed();
  return pending;
}

void client_output::complete(pending_reply& pending, cluster::typed_reply&& reply) {
  replies_.complete(pending, std::move(reply));
  replies_.pop_ready([this](pending_reply& ready) {
    auto& usage = client_.usage();
    usage.last_used_at = server_.now(); // the time that a command has waited is not idle time
    usage.commands += ready.command == nullptr ? 0 : 1 + ready.transaction.size();
    server_.recorder().record_reply(client_, ready);
    if (!ready.is_suppressed)
      buffer_.append_reply(std::move(ready.reply.bytes), ready.protocol);
    if (!ready.followed_by.empty())
      buffer_.append_encoded(ready.followed_by);
  });
}

void client_output::count_with_next_reply(const transaction& executed) {
  for (const auto& queued : executed.commands())
    executed_.push_back(queued.command);
}

void client_output::add_error(std::string_view error) {
  store::reply out;
  out.error(error);
  complete(add_pending(), out.take_typed());
}

// ---- push messages

/// A message in the middle of an export would corrupt the file.
bool client_output::accepts_messages() const {
  return !client_.is_closed() && !client_.requests().is_exporting();
}

void client_output::append_message(std::string_view message) {
  if (!has_output())
    server_.node().wake(client_.id());
  buffer_.append_encoded(message);
}

void client_output::push(std::string_view line) {
  if (!accepts_messages())
    return;
  append_message(line);
  if (bytes() > pubsub_output_limit)
    client_.close();
  client_.report_memory();
}

/// A later reply, which can take forever, does not delay the message.
void client_output::push_after_executed(std::string_view message) {
  if (!accepts_messages())
    return;
  if (!replies_.append_after(last_executed_ticket_, message))
    append_message(message);
  if (bytes() > (client_.subscriptions().is_empty() ? output_hard_limit : pubsub_output_limit))
    client_.close();
  client_.report_memory();
}

} // namespace troupe::redis
