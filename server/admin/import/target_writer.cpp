#include "server/admin/import/target_writer.hpp"

#include "server/admin/import/command_keys.hpp"
#include "server/admin/import/key_commands.hpp"
#include "server/resp/limits.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::admin {

namespace {

constexpr std::size_t max_batch_commands = 1'000;
constexpr std::size_t max_batch_bytes = resp::mebibyte;
constexpr std::size_t max_batches_in_flight = 4;

/// An upper bound on what a command, and a SELECT before it, count towards the size limit of a transaction.
std::size_t queued_size(const arg_list& command) { return 64 + 4 * command.size() + size_of(command); }

/// The commands that the writer adds to those of its caller.
bool is_framing(const arg_list& command) { return is_one_of(command[0], {"SELECT", "MULTI", "EXEC"}); }

/// The reply to each command. For one that was queued, that is its part of the reply to EXEC.
std::vector<const resp_reply*> final_replies(const std::vector<arg_list>& commands,
                                             const reply_list& replies) {
  std::vector<const resp_reply*> result(commands.size());
  std::size_t first_queued = 0;
  for (std::size_t n = 0; n < commands.size(); ++n) {
    result[n] = &replies[n];
    if (commands[n][0] == "MULTI")
      first_queued = n + 1;
    for (auto queued = first_queued; commands[n][0] == "EXEC" && queued < n; ++queued)
      if (!replies[queued].is_error() && !is_framing(commands[queued]))
        result[queued] = replies[n].is_error() ? &replies[n] : &replies[n].elements.at(queued - first_queued);
  }
  return result;
}

} // namespace

target_writer::target_writer(const endpoint& target) : target_(target) {
  if (kind_of(target) != server_kind::single)
    shards_.emplace(target);
}

void target_writer::send(std::uint64_t database, arg_list command) {
  select(database);
  add(std::move(command));
  flush_if_full();
}

bool target_writer::send_transaction(std::vector<replicated_command> commands) {
  std::size_t bytes = 0;
  for (const auto& command : commands)
    bytes += queued_size(command.args);
  if (commands.size() <= 1 || shards_ || bytes > resp::max_command_bytes) {
    for (auto& command : commands)
      send(command.database, std::move(command.args));
    return commands.size() <= 1 || is_sharded();
  }
  const auto first_database = commands.front().database;
  select(first_database);
  add({"MULTI"});
  for (auto& command : commands) {
    select(command.database);
    add(std::move(command.args));
  }
  add({"EXEC"});
  if (database_ != first_database) // an aborted transaction has not executed its SELECT
    add({"SELECT", std::to_string(database_)});
  flush_if_full();
  return true;
}

void target_writer::then(reply_handler handler) {
  batch_.handlers.emplace_back(batch_.commands.size(), std::move(handler));
  flush_if_full();
}

void target_writer::drain() {
  flush();
  while (batches_in_flight_ > 0)
    target_.wait();
  if (!rejections_.empty())
    target_.fail(rejections_.begin()->second);
  confirmed_ = marked_;
}

std::chrono::milliseconds target_writer::measure_clock_lead() {
  drain();
  const auto asked_at_ms = unix_now_ms();
  std::int64_t lead_ms = INT64_MIN;
  for (const auto& reply : shards_ ? shards_->broadcast({"TIME"}) : reply_list{target_.call({"TIME"})})
    lead_ms = std::max(lead_ms, reply.is_error() ? 0 : parse_time_ms(reply) - asked_at_ms);
  return std::chrono::milliseconds(lead_ms);
}

void target_writer::select(std::uint64_t database) {
  if (std::exchange(database_, database) != database)
    add({"SELECT", std::to_string(database)});
}

void target_writer::add(arg_list command) {
  batch_.bytes += size_of(command);
  batch_.commands.push_back(std::move(command));
}

void target_writer::flush_if_full() {
  const auto scale = shards_ ? max_batches_in_flight : 1; // shards get one batch at a time
  if (std::max(batch_.commands.size(), batch_.handlers.size()) >= scale * max_batch_commands ||
      batch_.bytes >= scale * max_batch_bytes)
    flush();
}

void target_writer::flush() {
  const auto sent = std::make_shared<batch>(std::exchange(batch_, {}));
  // Handlers without commands wait for the earlier batches here, to keep their order.
  while (batches_in_flight_ >= (sent->commands.empty() ? 1 : max_batches_in_flight))
    target_.wait();
  if (sent->commands.empty())
    return complete(*sent, {});
  if (shards_) {
    complete(*sent, shards_->execute(sent->commands));
    confirmed_ = marked_;
    return;
  }
  ++batches_in_flight_;
  target_.call(
      sent->commands,
      [this, sent, offset = marked_](const reply_list& replies) {
        complete(*sent, replies);
        confirmed_ = offset;
        --batches_in_flight_;
      },
      net::max_data_reply_bytes);
}

void target_writer::complete(const batch& sent, const reply_list& replies) {
  const auto results = final_replies(sent.commands, replies);
  auto handler = sent.handlers.begin();
  for (std::size_t n = 0; n <= sent.commands.size(); ++n) {
    for (; handler != sent.handlers.end() && handler->first == n; ++handler) {
      answered_ = 0;
      handler->second(std::exchange(rejections_, {}));
    }
    if (n < sent.commands.size() && sent.commands[n][0] != "EXEC")
      check(sent.commands[n], *results[n]);
  }
}

/// Without its SELECT or MULTI, a command would have another effect, so their errors are always thrown.
void target_writer::check(const arg_list& command, const resp_reply& reply) {
  if (reply.is_error()) {
    auto message = fmt::format("{}: {}", describe(command), reply.text);
    if (is_framing(command) || !is_rejection(reply.text))
      target_.fail(message);
    rejections_.emplace(answered_, std::move(message));
  }
  if (!is_framing(command))
    ++answered_;
}

} // namespace troupe::admin
