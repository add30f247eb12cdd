#include "server/resp/connection/client_output.hpp"

#include "server/resp/connection/connection.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

void client_output::release() {
  buffer_.set_held(false);
  server_.node().wake(client_.id());
}

void client_output::next_chunk(output_chunk& chunk) {
  buffer_.next_chunk(chunk);
  if (above_soft_limit_since_ && bytes() < limit().soft_bytes)
    above_soft_limit_since_.reset();
}

void client_output::discard() {
  buffer_.discard();
  replies_.discard_messages();
}

bool client_output::is_suppressed() const { return client_.session().reply_off || skip_ == skip::current; }

// ---- client-output-buffer-limit

const output_limit& client_output::limit() const {
  const bool is_listener = !client_.subscriptions().is_empty() || server_.monitors().contains(client_);
  return is_listener ? server_.settings().pubsub_output : server_.settings().normal_output;
}

/// One reply may exceed a hard limit that has not been lowered, so that `max-reply-size` alone decides how
/// large a value can be read.
/// @param reply_bytes  the size of the reply that has just been added, if any
void client_output::check_limits(std::size_t reply_bytes) {
  // The limit is durable, so an operator must always be able to log in and raise it.
  constexpr std::uint64_t min_hard_bytes = 16 * kibibyte;
  const auto& current = limit();
  const auto default_bytes =
      &current == &server_.settings().pubsub_output ? pubsub_output_limit : output_hard_limit;
  const auto exempt_bytes = current.hard_bytes >= default_bytes ? reply_bytes : 0;
  if (current.hard_bytes > 0 && bytes() > std::max(current.hard_bytes, min_hard_bytes) + exempt_bytes)
    disconnect(server_, client_, client_limit::output_buffer);
  else if (current.soft_bytes > 0)
    check_soft_limit();
}

void client_output::check_soft_limit() {
  const auto& current = limit();
  if (current.soft_bytes == 0 || bytes() < current.soft_bytes || client_.requests().is_exporting())
    above_soft_limit_since_.reset();
  else if (!above_soft_limit_since_)
    above_soft_limit_since_ = server_.now();
  else if (std::cmp_greater((server_.now() - *above_soft_limit_since_) / std::chrono::seconds(1),
                            current.soft_seconds))
    disconnect(server_, client_, client_limit::output_buffer);
}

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
  const auto reply_bytes = reply.bytes.size();
  replies_.complete(pending, std::move(reply));
  replies_.pop_ready([this](pending_reply& ready) {
    auto& usage = client_.usage();
    usage.last_used_at = server_.now(); // the time that a command has waited is not idle time
    usage.commands += ready.command == nullptr ? 0 : 1 + ready.transaction.size();
    server_.recorder().record_reply(client_, ready);
    if (!ready.is_suppressed)
      buffer_.append_reply(std::move(ready.reply.bytes), ready.protocol);
    for (const auto& message : ready.followed_by)
      buffer_.append(message);
  });
  if (reply_bytes > 0) // the end of an export adds nothing
    check_limits(reply_bytes);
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

void client_output::append_message(const message_ptr& message) {
  if (!has_output())
    server_.node().wake(client_.id());
  buffer_.append(message);
}

void client_output::push(const message_ptr& message) {
  if (!accepts_messages())
    return;
  append_message(message);
  check_limits(0);
  client_.report_memory();
}

/// A later reply, which can take forever, does not delay the message.
void client_output::push_after_executed(const message_ptr& message) {
  if (!accepts_messages())
    return;
  if (!replies_.append_after(last_executed_ticket_, message))
    append_message(message);
  check_limits(0);
  client_.report_memory();
}

} // namespace troupe::resp
