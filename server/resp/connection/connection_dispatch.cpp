// The part of a connection that validates each command, and then executes, queues, postpones or rejects it.

#include "server/resp/access/redaction.hpp"
#include "server/resp/commands/script_commands.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/connection/pause_rules.hpp"
#include "server/resp/text.hpp"
#include "server/store/commands.hpp"
#include "server/store/commands/blocking.hpp"
#include "server/store/oom.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::redis {

namespace {

/// Detects cross-protocol scripting, where a web page makes a browser POST commands to a local server.
bool is_http_request(std::string_view command) {
  return equals_ignore_case(command, "post") || equals_ignore_case(command, "host:");
}

} // namespace

void connection::dispatch(arg_span args) {
  args_ = args;
  if (!std::exchange(is_put_back_, false))
    users_barrier_ = 0;
  skip_ = skip_ == skip::next ? skip::current : skip::none;
  std::string error;
  auto* command = server_.commands().find(args, error);
  if (command == nullptr) {
    if (is_http_request(args[0]))
      return close();
    reject(nullptr, error);
  } else if (is_subscriber_mode() && !command->info().has(store::command_flag::allow_subscriber)) {
    reject(command,
           fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
                       "/ RESET are allowed in this context",
                       store::display_name(command->info())));
  } else if (error = store::validate_command(&command->info(), args); !error.empty()) {
    reject(command, error);
  } else if (!check_access(*command)) {
    return;
  } else if (server_.node().loading() && !command->info().has(store::command_flag::loading)) {
    reject(command, "LOADING Redis is loading the dataset in memory");
  } else if (const auto busy = server_.busy_script();
             busy && !command->info().has(store::command_flag::allow_busy)) {
    reject_or_abort(*command, busy_error(*busy));
  } else if (command->info().has(store::command_flag::sensitive) && command->info().name == "ACL SETUSER") {
    const auto hashed = hash_passwords(server_, args);
    args_ = hashed.command.args();
    if (hashed.error.empty())
      run_or_queue(*command);
    else
      reject(command, hashed.error);
  } else {
    run_or_queue(*command);
  }
}

void connection::run_or_queue(registered_command& command) {
  if (transaction_.is_open() && !command.info().has(store::command_flag::not_queued))
    queue(command);
  else
    execute(command);
}

void connection::put_back() {
  skip_ = skip_ == skip::current ? skip::next : skip::none;
  is_put_back_ = true;
  parser_.put_back();
}

connection::wait connection::reason_to_wait(const registered_command& command) const {
  const auto& info = command.info();
  // MONITOR shows commands when they are executed, so a local one must not overtake a store command. The
  // exception is SCRIPT KILL, which cannot wait for the script.
  const bool is_barrier = info.has(store::command_flag::barrier) ||
                          (server_.has_monitors() && is_local(info) && info.group != "scripting");
  if (is_barrier && !replies_.is_empty())
    return wait::postponed;
  if (info.has(store::command_flag::pubsub)) {
    if (server_.peers().is_synchronizing())
      return wait::postponed;
    // This node may lag. A new subscriber must not get older messages, and a leaving one must get them.
    if (info.has(store::command_flag::barrier) && !has_read_barrier_ && server_.peers().has_responsive_peer())
      return wait::read_barrier;
  }
  const bool needs_status =
      info.has(store::command_flag::needs_status) || (info.name == "EXEC" && transaction_.needs_status());
  // A router that runs a script sends no status.
  const bool takes_last_status = info.has(store::command_flag::allow_busy) && server_.node().script().get();
  return needs_status && wait_ != wait::status_ready && !takes_last_status ? wait::status : wait::none;
}

/// Returns whether the command has been put back.
bool connection::hold_for_pause(const store::command_info& command) {
  if (ignores_pause(command))
    return false;
  if (!server_.is_paused(false)) { // only writes are paused
    auto writes = find_writes(command, args_, transaction_);
    if (!writes.is_certain && (writes.scripts.empty() || precheck_reply_ == ":1\r\n"))
      return false;
    if (!writes.is_certain && precheck_reply_.empty()) {
      precheck(cluster::check_no_writes{std::move(writes.scripts)});
      return true;
    }
  }
  wait_ = wait::paused;
  put_back();
  return true;
}

/// Puts the current command back until the store has replied to `query`. The client does not see that reply.
void connection::precheck(cluster::operation query) {
  wait_ = wait::hook;
  add_pending(nullptr).hook = [this](std::string& reply) { precheck_reply_ = std::exchange(reply, {}); };
  send_to_store(std::move(query), false);
  put_back();
}

/// Resets the state that applies to one command.
/// @param command  null if it was not executed
void connection::end_command(const registered_command* command) {
  precheck_reply_.clear();
  if (session_.tracking.has_caching_command && !transaction_.is_open())
    session_.tracking.has_caching_command = command != nullptr && command->info().name.starts_with("CLIENT ");
}

void connection::execute(registered_command& command) {
  if (server_.is_paused(true) && hold_for_pause(command.info()))
    return;
  wait_ = reason_to_wait(command);
  if (wait_ == wait::status)
    server_.node().submit(status_request{id()});
  else if (wait_ == wait::read_barrier)
    server_.peers().request_read_barrier(id());
  if (wait_ != wait::none)
    return put_back();
  last_command_ = &command;
  if (is_local(command.info()))
    run_local(command);
  else
    run_in_store(command);
  end_command(&command);
}

void connection::run_in_store(const registered_command& command) {
  cluster::run_command operation{.command = troupe::command(args_), .caller = login_.caller()};
  if (command.info().has(store::command_flag::calls_script))
    operation.report = wanted_report();
  if (command.info().has(store::command_flag::admin)) // the next command must see the new users
    wait_ = wait::hook;
  if (store::can_block(command.info(), args_)) {
    operation.phase = cluster::blocking_phase::first_attempt;
    wait_ = wait::may_block;
  }
  submit(std::move(operation));
}

void connection::run_local(registered_command& command) {
  const auto ticket_before = replies_.last_ticket();
  scratch_.truncate(0);
  local_context ctx{*this, server_, args_, scratch_};
  // A low limit must not lock an operator out of INFO and CONFIG. EXEC applies the limit per command.
  scratch_.set_limit(std::max(server_.settings().limits.reply_bytes, store::reply::default_limit));
  if (!command.info().has(store::command_flag::not_queued))
    scratch_.begin_command();
  command.info().local_handler(ctx);
  scratch_.end_command(0);
  if (replies_.last_ticket() == ticket_before) { // otherwise the command replies asynchronously
    if (partial_reply_.is_waiting()) {
      partial_reply_.set_reply(scratch_.take());
      add_pending(&command);
      wait_ = wait::hook;
    } else {
      add_reply(scratch_.bytes(), &command);
    }
  }
  if (!server_.has_monitors())
    return;
  const auto* const deferred = replies_.find(ticket_before + 1);
  if (deferred == nullptr || deferred->command == nullptr) // otherwise see `on_reply`
    server_.feed_monitors(*this, command.info(), args_);
}

void connection::queue(registered_command& command) {
  if (command.info().has(store::command_flag::no_multi))
    return reject(&command, "ERR Command not allowed inside a transaction");
  // The out-of-memory flag may be stale. The reply to any read refreshes it.
  if (server_.node().is_out_of_memory() && command.info().has(store::command_flag::denyoom))
    return precheck_reply_.empty() ? precheck(cluster::read_barrier{}) : reject(&command, store::oom_error);
  end_command(nullptr);
  if (!transaction_.add(command, args_))
    return reject(&command, "ERR The transaction is too long: the limit is 16 MB");
  add_reply("+QUEUED\r\n", nullptr);
}

void connection::reject(registered_command* command, std::string_view error) {
  transaction_.flag_dirty();
  end_command(nullptr);
  if (command != nullptr)
    ++command->statistics.rejected;
  scratch_.truncate(0);
  scratch_.error(error);
  add_reply(scratch_.bytes(), nullptr);
}

void connection::reject_or_abort(registered_command& command, const std::string& error) {
  if (command.info().name != "EXEC" || !transaction_.is_open())
    return reject(&command, error);
  reject(&command, "EXECABORT Transaction discarded because of: " + error);
  transaction_.close();
}

} // namespace troupe::redis
