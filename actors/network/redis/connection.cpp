#include "actors/network/redis/connection.hpp"

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/pause_rules.hpp"
#include "actors/network/redis/redaction.hpp"
#include "actors/network/redis/script_commands.hpp"
#include "actors/network/redis/text.hpp"
#include "protocol/invariant.hpp"
#include "store/commands.hpp"
#include "store/commands/blocking.hpp"
#include "store/oom.hpp"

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

connection::connection(redis::server_state& server, const socket_opened& socket)
    : server_(server), socket_(socket), connected_at_(server.now()), last_used_at_(server.now()),
      login_(server.node().users(), socket) {
  server_.add(*this);
}

connection::~connection() {
  server_.update_client_memory(reported_bytes_, 0);
  server_.remove(*this);
}

// ---- input

void connection::receive(std::string_view bytes) {
  server_.statistics().input_bytes += bytes.size();
  traffic_.input_bytes += bytes.size();
  last_used_at_ = server_.now();
  if (lifecycle_ != lifecycle::open)
    return;
  has_read_barrier_ = false;
  parser_.feed(bytes);
  process_input();
  report_memory();
}

void connection::end_input() {
  lifecycle_ = std::max(lifecycle_, lifecycle::input_ended);
  release_if_input_ended();
}

/// A blocked client's socket is still read, to detect a disconnect. Otherwise a dead client would consume an
/// element.
bool connection::wants_input() const {
  return lifecycle_ == lifecycle::open && !output_.is_held() &&
         (can_process_input() || (is_in_blocking_command() && buffered_input_bytes() < max_pending_bytes));
}

bool connection::is_finished() const {
  const bool is_input_done =
      lifecycle_ == lifecycle::closing || (lifecycle_ == lifecycle::input_ended && !has_unparsed_input_);
  return is_closed() || (is_input_done && replies_.is_empty() && !output_.is_held());
}

bool connection::can_process_input() const {
  return lifecycle_ < lifecycle::closing && (wait_ == wait::none || wait_ == wait::status_ready) &&
         !replies_.is_full() && output_bytes() < output_soft_limit;
}

void connection::process_input() {
  has_unparsed_input_ = true;
  while (has_unparsed_input_ && can_process_input()) {
    if (const auto command = parser_.next(may_send_large_commands()))
      dispatch(*command);
    else
      has_unparsed_input_ = false;
    args_ = {};
  }
  if (!parser_.error().empty() && lifecycle_ < lifecycle::closing) {
    skip_ = skip_ == skip::next ? skip::current : skip::none;
    scratch_.truncate(0);
    scratch_.error("ERR Protocol error: " + parser_.error());
    refuse(scratch_.bytes());
  }
  parser_.buffer_remaining();
  if (scratch_.bytes().capacity() > retained_buffer_bytes)
    scratch_.take(); // frees the buffer
}

void connection::resume() {
  if (is_postponed())
    wait_ = wait::none;
  if (has_unparsed_input_)
    process_input();
}

void connection::on_status() {
  if (wait_ != wait::status)
    return;
  wait_ = wait::status_ready;
  resume();
  report_memory();
}

// ---- other nodes

void connection::on_read_barrier() {
  if (wait_ != wait::read_barrier)
    return;
  wait_ = wait::none;
  has_read_barrier_ = true;
  server_.resume_later(*this);
}

void connection::await_peer_result(store::reply& out, cluster::client_result local, result_formatter format) {
  partial_reply_.add_gap(out, std::move(local), std::move(format));
  report_memory();
}

void connection::on_peer_result(cluster::client_result result) {
  if (is_closed())
    return;
  partial_reply_.fill(std::move(result),
                      std::max(server_.settings().max_reply_bytes, store::reply::default_limit));
  if (!partial_reply_.is_waiting())
    on_reply(replies_.last_ticket(), partial_reply_.take());
  report_memory();
  server_.node().wake(id());
}

void connection::release_output() {
  output_.set_held(false);
  server_.node().wake(id());
}

// ---- commands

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
    hashed.error.empty() ? run_or_queue(*command) : reject(command, hashed.error);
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
  // MONITOR shows commands when they are executed, so a local one must not overtake the store's. SCRIPT KILL
  // must, though.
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

/// Puts the current command back until the store has answered. The client does not see that reply.
void connection::precheck(cluster::operation question) {
  wait_ = wait::hook;
  add_pending(nullptr).hook = [this](std::string& reply) { precheck_reply_ = std::exchange(reply, {}); };
  send_to_store(std::move(question), false);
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
  is_local(command.info()) ? run_local(command) : run_in_store(command);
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
  scratch_.set_limit(std::max(server_.settings().max_reply_bytes, store::reply::default_limit));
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
  // The verdict may be out of date, and the reply to any read refreshes it.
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

// ---- requests

void connection::submit(cluster::operation operation, reply_hook hook, bool needs_status) {
  if (is_unverified_administration())
    return add_reply("-CLUSTERDOWN No quorum is reachable. This command has had no effect.\r\n", nullptr);
  if (hook)
    wait_ = wait::hook;
  const auto* const single = std::get_if<cluster::run_command>(&operation);
  auto& pending =
      add_pending(last_command_, single ? single->command : troupe::command(), cluster::size_of(operation));
  pending.hook = std::move(hook);
  pending.tracks_reads = session_.tracking.tracks_next_command();
  send_to_store(std::move(operation), needs_status);
}

void connection::resubmit(cluster::operation operation, reply_hook hook) {
  replies_.find(replies_.last_ticket())->hook = std::move(hook);
  send_to_store(std::move(operation), false);
}

void connection::send_to_store(cluster::operation operation, bool needs_status) {
  server_.node().submit(cluster::store_request{last_key(),
                                               static_cast<cluster::database_index>(session_.database),
                                               std::move(operation), needs_status});
}

cluster::request_key connection::defer_reply() {
  add_pending(nullptr);
  return last_key();
}

void connection::begin_export(export_request request) {
  request.key = defer_reply();
  wait_ = wait::export_chunk;
  server_.node().submit(request);
}

void connection::on_export_chunk(const export_chunk& chunk) {
  if (is_closed())
    return;
  output_.append_encoded(chunk.bytes);
  wait_ = wait::export_output;
  if (!chunk.is_last)
    return report_memory();
  close_after_reply();
  replies_.find(chunk.key.ticket)->is_suppressed = true; // the chunks were the reply
  on_reply(chunk.key.ticket, "+OK\r\n");
}

void connection::on_blocked() {
  if (wait_ == wait::may_block) {
    wait_ = wait::blocked;
    report_to_monitors(*replies_.find(replies_.last_ticket()));
  }
  release_if_input_ended();
}

void connection::unblock(std::string_view reply) {
  wait_ = wait::unblocked;
  server_.node().submit(unblock_request{last_key(), std::string(reply)});
}

/// As in Redis, a blocked client that half-closes counts as disconnected.
void connection::release_if_input_ended() {
  if (!is_blocked() || lifecycle_ == lifecycle::open)
    return;
  close_after_reply();
  unblock(block_timeout_reply);
}

// ---- replies

/// @param args  the current command, if the caller already has a copy to share
pending_reply& connection::add_pending(registered_command* command, troupe::command args,
                                       std::size_t request_bytes) {
  if (command != nullptr && args.empty())
    args = troupe::command(args_);
  auto& pending = replies_.push(std::max(request_bytes, args.size() + args.total_bytes()));
  pending.command = command;
  pending.args = std::move(args);
  pending.transaction.swap(executed_);
  pending.started_at = server_.now();
  pending.protocol = session_.protocol;
  pending.is_suppressed = is_suppressed();
  return pending;
}

void connection::count_with_next_reply(const redis::transaction& executed) {
  for (const auto& queued : executed.commands())
    executed_.push_back(queued.command);
}

void connection::on_reply(std::uint64_t ticket, std::string reply) {
  if (is_closed())
    return;
  auto* const pending = replies_.find(ticket);
  require(pending != nullptr, "client {} has no pending reply with ticket {}", id(), ticket);
  confirm_login(ticket, *pending, reply);
  last_executed_ticket_ = std::max(last_executed_ticket_, ticket);
  if (pending->tracks_reads)
    server_.tracking().remember_reads(*this, pending->args.args());
  if (const auto hook = std::exchange(pending->hook, nullptr)) {
    hook(reply);
    if (pending->hook) // the hook called `resubmit`
      return;
    pending->is_suppressed = is_suppressed() || reply.empty();
    pending->protocol = session_.protocol;
    if (partial_reply_.is_waiting())
      return partial_reply_.set_reply(std::move(reply));
  }
  if (ticket == replies_.last_ticket() &&
      (wait_ == wait::hook || is_in_blocking_command() || is_exporting())) {
    if (wait_ == wait::blocked || wait_ == wait::unblocked)
      pending->started_at = server_.now(); // time spent blocked does not count as latency
    wait_ = wait::none;
  }
  if (server_.has_monitors())
    report_to_monitors(*pending);
  if (!script_calls_.empty())
    script_calls_ = decltype(script_calls_)();
  if (is_closed() || output_bytes() > output_hard_limit) // this reply may exceed the limit by itself
    return close();
  replies_.observe_reply_size(reply.size());
  replies_.complete(*pending, std::move(reply));
  flush_ready_replies();
  if (has_unparsed_input_)
    server_.resume_later(*this);
  report_memory();
}

/// Queues a locally generated reply after the pending ones.
/// @param command  null if no command was executed
void connection::add_reply(std::string_view reply, registered_command* command) {
  if (reply.empty()) // for example CLIENT REPLY OFF
    return;
  replies_.complete(add_pending(command), std::string(reply));
  flush_ready_replies();
}

void connection::flush_ready_replies() {
  replies_.pop_ready([this](pending_reply& pending) {
    last_used_at_ = server_.now(); // the time that a command has waited is not idle time
    server_.record_reply(*this, pending);
    traffic_.commands += pending.command == nullptr ? 0 : 1 + pending.transaction.size();
    if (!pending.is_suppressed)
      output_.append_reply(std::move(pending.reply), pending.protocol);
    if (!pending.followed_by.empty())
      output_.append_encoded(pending.followed_by);
  });
}

void connection::next_output(std::string& buffer) {
  output_.next_chunk(buffer);
  server_.statistics().output_bytes += buffer.size();
  traffic_.output_bytes += buffer.size();
  if (wait_ == wait::export_output && !has_output()) {
    wait_ = wait::export_chunk;
    server_.node().submit(continue_export{last_key()});
  }
  if (has_unparsed_input_)
    process_input();
  report_memory();
}

void connection::push(std::string_view line) {
  if (is_closed() || is_exporting())
    return;
  if (!has_output())
    server_.node().wake(id());
  output_.append_encoded(line);
  if (output_bytes() > pubsub_output_limit)
    close();
  report_memory();
}

std::size_t connection::memory_usage() const {
  return is_closed()
             ? 0
             : buffered_input_bytes() + session_.bytes() + transaction_.bytes() + subscriptions_.bytes() +
                   replies_.request_bytes() + partial_reply_.bytes() + output_bytes();
}

void connection::report_memory() {
  const auto before = std::exchange(reported_bytes_, memory_usage());
  if (before != reported_bytes_)
    server_.update_client_memory(before, reported_bytes_);
}

// ---- closing

void connection::refuse(std::string_view error_reply) {
  close_after_reply();
  add_reply(error_reply, nullptr);
}

void connection::close_after_reply() { lifecycle_ = std::max(lifecycle_, lifecycle::closing); }

void connection::close() {
  if (is_in_blocking_command() || is_exporting())
    server_.node().submit(cancel_request{last_key()});
  wait_ = wait::none;
  lifecycle_ = lifecycle::closed;
  output_.discard();
  report_memory();
  server_.node().wake(id());
}

} // namespace troupe::redis
