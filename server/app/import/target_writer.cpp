#include "server/app/import/target_writer.hpp"

#include "server/app/import/key_commands.hpp"
#include "server/resp/limits.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::app::migration {

namespace {

constexpr std::size_t max_batch_commands = 1'000;
constexpr std::size_t max_batch_bytes = redis::mebibyte;
constexpr std::size_t max_batches_in_flight = 4;

/// An upper bound on what a command, and a SELECT before it, count towards the size limit of a transaction.
std::size_t queued_size(const arg_list& command) { return 64 + 4 * command.size() + size_of(command); }

} // namespace

void target_writer::send(std::uint64_t database, arg_list command) {
  select(database);
  add(std::move(command));
  flush_if_full();
}

bool target_writer::send_transaction(std::vector<replicated_command> commands) {
  std::size_t bytes = 0;
  for (const auto& command : commands)
    bytes += queued_size(command.args);
  if (commands.size() <= 1 || bytes > redis::max_command_bytes) {
    for (auto& command : commands)
      send(command.database, std::move(command.args));
    return commands.size() <= 1;
  }
  select(commands.front().database);
  add({"MULTI"});
  for (auto& command : commands) {
    select(command.database);
    add(std::move(command.args));
  }
  add({"EXEC"});
  flush_if_full();
  return true;
}

void target_writer::drain() {
  flush();
  while (batches_in_flight_ > 0)
    target_->wait();
  confirmed_ = marked_;
}

void target_writer::select(std::uint64_t database) {
  if (std::exchange(database_, database) != database)
    add({"SELECT", std::to_string(database)});
}

void target_writer::add(arg_list command) {
  batch_bytes_ += size_of(command);
  batch_.push_back(std::move(command));
}

void target_writer::flush_if_full() {
  if (batch_.size() >= max_batch_commands || batch_bytes_ >= max_batch_bytes)
    flush();
}

void target_writer::flush() {
  if (batch_.empty())
    return;
  while (batches_in_flight_ >= max_batches_in_flight)
    target_->wait();
  const auto commands = std::make_shared<std::vector<arg_list>>(std::exchange(batch_, {}));
  batch_bytes_ = 0;
  ++batches_in_flight_;
  target_->call(*commands, [this, commands, offset = marked_](const reply_list& replies) {
    check(*commands, replies);
    confirmed_ = offset;
    --batches_in_flight_;
  });
}

void target_writer::check(const std::vector<arg_list>& commands, const reply_list& replies) {
  const auto check_reply = [this](const arg_list& command, const resp_reply& reply) {
    if (reply.is_error())
      target_->fail(fmt::format("{}: {}", describe(command), reply.text));
  };
  for (std::size_t n = 0; n < commands.size(); ++n) {
    check_reply(commands[n], replies[n]);
    if (commands[n][0] != "EXEC")
      continue;
    const auto& results = replies[n].elements;
    for (std::size_t queued = 0; queued < results.size(); ++queued)
      check_reply(commands.at(n - results.size() + queued), results[queued]);
  }
}

} // namespace troupe::app::migration
