#include "server/app/import/target_writer.hpp"

#include "server/app/import/command_keys.hpp"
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

/// Other errors, such as OOM, NOPERM and TIMEOUT, would hit the next command as well.
bool is_rejection(std::string_view error) {
  return is_one_of(error.substr(0, error.find(' ')),
                   {"ERR", "WRONGTYPE", "NOGROUP", "BUSYGROUP", "INVALIDOBJ", "NOSCRIPT", "EXECABORT"});
}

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
    target_->wait();
  if (rejection_)
    target_->fail(*rejection_);
  confirmed_ = marked_;
}

std::chrono::milliseconds target_writer::measure_clock_lead() {
  drain();
  const auto asked_at_ms = unix_now_ms();
  const auto reply = target_->call({"TIME"});
  return std::chrono::milliseconds(reply.is_error() ? 0 : parse_time_ms(reply) - asked_at_ms);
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
  if (std::max(batch_.commands.size(), batch_.handlers.size()) >= max_batch_commands ||
      batch_.bytes >= max_batch_bytes)
    flush();
}

void target_writer::flush() {
  const auto sent = std::make_shared<batch>(std::exchange(batch_, {}));
  // Handlers without commands wait for the earlier batches here, to keep their order.
  while (batches_in_flight_ >= (sent->commands.empty() ? 1 : max_batches_in_flight))
    target_->wait();
  if (sent->commands.empty())
    return complete(*sent, {});
  ++batches_in_flight_;
  target_->call(sent->commands, [this, sent, offset = marked_](const reply_list& replies) {
    complete(*sent, replies);
    confirmed_ = offset;
    --batches_in_flight_;
  });
}

void target_writer::complete(const batch& sent, const reply_list& replies) {
  auto handler = sent.handlers.begin();
  for (std::size_t n = 0;; ++n) {
    for (; handler != sent.handlers.end() && handler->first == n; ++handler)
      handler->second(std::exchange(rejection_, std::nullopt));
    if (n == sent.commands.size())
      return;
    check(sent.commands[n], replies[n]);
    if (sent.commands[n][0] != "EXEC")
      continue;
    const auto& results = replies[n].elements;
    for (std::size_t queued = 0; queued < results.size(); ++queued)
      check(sent.commands.at(n - results.size() + queued), results[queued]);
  }
}

/// After a rejected SELECT, later commands would go to the wrong database.
void target_writer::check(const arg_list& command, const resp_reply& reply) {
  if (!reply.is_error())
    return;
  auto message = fmt::format("{}: {}", describe(command), reply.text);
  if (!is_rejection(reply.text) || command[0] == "SELECT")
    target_->fail(message);
  if (!rejection_)
    rejection_ = std::move(message);
}

} // namespace troupe::app::migration
