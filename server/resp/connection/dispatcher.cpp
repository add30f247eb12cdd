#include "server/resp/connection/dispatcher.hpp"

#include "server/resp/connection/connection.hpp"
#include "server/resp/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::resp {

verdict dispatcher::dispatch(arg_span args) {
  if (!std::exchange(is_repeated_, false))
    client_.access().begin_command();
  client_.output().begin_command();
  std::string error;
  auto* const command = server_.commands().find(args, error);
  if (command == nullptr)
    return reject_unknown(args, error);
  command_attempt attempt{client_, server_, *command, args, progress_};
  const bool is_queued = client_.transaction().is_open() && !attempt.has(store::command_flag::not_queued);
  const auto result = is_queued ? pass_gates_to_queue(attempt) : pass_gates_to_run(attempt);
  progress_.has_status = false;
  if (result == verdict::wait)
    postpone(attempt.reason);
  else if (result == verdict::reject)
    reject(command, attempt.error);
  else if (is_queued)
    queue(*command, attempt.args);
  else
    run(*command, attempt.args);
  return result;
}

void dispatcher::run(registered_command& command, arg_span args) {
  client_.usage().last_command = &command;
  if (is_local(command.info()))
    run_local(command, args);
  else
    client_.requests().submit_command(command, args);
  end_command(&command);
}

void dispatcher::run_local(registered_command& command, arg_span args) {
  auto& replies = client_.output().replies();
  const auto ticket_before = replies.last_ticket();
  scratch_.truncate(0);
  local_context ctx{client_, server_, command.info(), args, scratch_};
  // A low limit must not lock an operator out of INFO and CONFIG. EXEC applies the limit per command.
  scratch_.set_limit(std::max(server_.settings().limits.reply_bytes, store::reply::default_limit));
  if (!command.info().has(store::command_flag::not_queued))
    scratch_.begin_command();
  args_ = args;
  command.info().local_handler(ctx);
  args_ = {};
  scratch_.end_command(0);
  if (replies.last_ticket() == ticket_before) // otherwise the command replies asynchronously
    client_.requests().finish_local(command, args, scratch_);
  if (server_.monitors().is_empty())
    return;
  const auto* const deferred = replies.find(ticket_before + 1);
  if (deferred == nullptr || deferred->command == nullptr) // otherwise it is shown with its reply
    server_.monitors().show(client_, command.info(), args);
}

void dispatcher::queue(registered_command& command, arg_span args) {
  if (!client_.transaction().add(command, args))
    return reject(&command, "ERR The transaction is too long: the limit is 16 MB");
  end_command(nullptr);
  client_.output().complete(client_.output().add_pending(), {"+QUEUED\r\n"});
}

/// Closes the connection on cross-protocol scripting, where a web page makes a browser POST commands to a
/// local server.
verdict dispatcher::reject_unknown(arg_span args, std::string_view error) {
  if (equals_ignore_case(args[0], "post") || equals_ignore_case(args[0], "host:"))
    client_.close();
  else
    reject(nullptr, error);
  return verdict::reject;
}

void dispatcher::reject(registered_command* command, std::string_view error) {
  auto& txn = client_.transaction();
  txn.flag_dirty();
  end_command(nullptr);
  if (command != nullptr)
    ++command->statistics.rejected;
  if (command == nullptr || !command->info().has(store::command_flag::runs_transaction))
    return client_.output().add_error(error);
  if (constexpr std::string_view generic_code = "ERR "; error.starts_with(generic_code))
    error.remove_prefix(generic_code.size());
  client_.output().add_error(fmt::format("EXECABORT Transaction discarded because of: {}", error));
  txn.close();
}

/// Resets the state that applies to one command.
/// @param command  null if it was not executed
void dispatcher::end_command(const registered_command* command) {
  progress_.has_memory_flag = false;
  progress_.are_scripts_read_only.reset();
  progress_.has_slot_table = false;
  progress_.move_deadline.reset();
  auto& tracking = client_.session().tracking;
  if (tracking.has_caching_command && !client_.transaction().is_open())
    tracking.has_caching_command =
        command != nullptr && command->info().has(store::command_flag::keeps_caching);
}

void dispatcher::trim_buffer() {
  if (scratch_.bytes().capacity() > retained_buffer_bytes)
    scratch_.take();
}

// ---- waiting

void dispatcher::postpone(wait_reason reason) {
  wait_ = reason == wait_reason::query ? wait_reason::none : reason;
  is_repeated_ = true;
  client_.output().undo_begin_command();
}

void dispatcher::on_status() {
  if (wait_ != wait_reason::status)
    return;
  stop_waiting();
  progress_.has_status = true;
  client_.resume();
  client_.report_memory();
}

void dispatcher::on_read_barrier() {
  if (wait_ != wait_reason::read_barrier)
    return;
  stop_waiting();
  progress_.has_read_barrier = true;
  server_.resume_later(client_);
}

} // namespace troupe::resp
