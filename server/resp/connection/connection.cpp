#include "server/resp/connection/connection.hpp"

#include "protocol/invariant.hpp"
#include "server/resp/limits.hpp"

#include <algorithm>
#include <utility>

namespace troupe::redis {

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
                      std::max(server_.settings().limits.reply_bytes, store::reply::default_limit));
  if (!partial_reply_.is_waiting())
    on_reply(replies_.last_ticket(), partial_reply_.take());
  report_memory();
  server_.node().wake(id());
}

void connection::release_output() {
  output_.set_held(false);
  server_.node().wake(id());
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

void connection::begin_export(export_request wanted) {
  wanted.key = defer_reply();
  wait_ = wait::export_chunk;
  server_.node().submit(wanted);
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
