#include "server/resp/connection/pending_requests.hpp"

#include "protocol/invariant.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/store/acl/authorization.hpp"
#include "server/store/commands/blocking.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

// ---- requests to the store

cluster::request_key pending_requests::last_key() const {
  return {client_.id(), output_.replies().last_ticket()};
}

cluster::command_report pending_requests::wanted_report() const {
  if (!server_.monitors().is_empty())
    return cluster::command_report::all;
  return client_.session().tracking.tracks_next_command() ? cluster::command_report::reads
                                                          : cluster::command_report::none;
}

pending_reply& pending_requests::add_pending(registered_command* command, troupe::command args,
                                             std::size_t request_bytes) {
  auto& pending = output_.add_pending(command, std::move(args), request_bytes);
  pending.tracks_reads = client_.session().tracking.tracks_next_command();
  return pending;
}

void pending_requests::attribute(cluster::operation& operation) const {
  store::attribute(operation, client_.access().login().caller(), client_.usage().last_command->info());
}

/// A read after WATCH must be current, or a transaction could commit what it has derived from an older value.
bool pending_requests::accepts_stale_reply(const store::command_info& info) const {
  return client_.session().is_readonly && server_.settings().allows_stale_reads && !changes_state(info) &&
         !info.has(store::command_flag::admin) && client_.transaction().watched_count() == 0;
}

void pending_requests::send_to_store(cluster::operation&& operation, bool needs_status, bool may_be_stale) {
  const auto database = static_cast<cluster::database_index>(client_.session().database);
  server_.node().submit(
      cluster::store_request{last_key(), database, std::move(operation), needs_status, may_be_stale});
}

void pending_requests::submit_command(registered_command& command, arg_span args) {
  const auto& info = command.info();
  cluster::operation operation =
      cluster::run_command{.command = troupe::command(args), .caller = client_.access().login().caller()};
  auto& run = std::get<cluster::run_command>(operation);
  if (info.has(store::command_flag::calls_script))
    run.report = wanted_report();
  if (info.has(store::command_flag::admin)) // the next command must see the new users
    last_ = state::exclusive;
  if (store::can_block(info, args)) {
    run.phase = cluster::blocking_phase::first_attempt;
    last_ = state::may_block;
  }
  const bool may_be_stale = run.phase == cluster::blocking_phase::non_blocking && accepts_stale_reply(info);
  add_pending(&command, run.command, cluster::size_of(operation)).may_be_stale = may_be_stale;
  send_to_store(std::move(operation), false, may_be_stale);
}

void pending_requests::submit(cluster::operation operation, reply_hook hook, bool needs_status) {
  attribute(operation);
  if (hook)
    last_ = state::exclusive;
  auto& pending = add_pending(client_.usage().last_command, troupe::command(client_.dispatcher().args()),
                              cluster::size_of(operation));
  pending.hook = std::move(hook);
  send_to_store(std::move(operation), needs_status);
}

void pending_requests::resubmit(cluster::operation operation, reply_hook hook) {
  attribute(operation);
  output_.replies().find(last_key().ticket)->hook = std::move(hook);
  send_to_store(std::move(operation), false);
}

void pending_requests::query(cluster::operation read, reply_hook hook) {
  last_ = state::exclusive;
  output_.add_pending().hook = [hook = std::move(hook)](cluster::typed_reply& reply) {
    hook(reply);
    reply = {};
  };
  send_to_store(std::move(read), false);
}

cluster::request_key pending_requests::defer_reply() {
  output_.add_pending();
  return last_key();
}

void pending_requests::submit_shard_request(shard_request request) {
  last_ = state::exclusive;
  output_.add_pending(client_.usage().last_command, troupe::command(client_.dispatcher().args()));
  request.key = last_key();
  server_.node().submit(std::move(request));
}

void pending_requests::cancel() {
  const bool may_be_withheld = server_.is_shard() && !output_.replies().is_empty();
  if (is_in_blocking_command() || is_exporting() || may_be_withheld)
    server_.node().submit(cancel_request{last_key()});
  last_ = state::pipelined;
}

// ---- replies

void pending_requests::on_reply(std::uint64_t ticket, cluster::typed_reply reply) {
  if (client_.is_closed())
    return;
  auto* const pending = output_.replies().find(ticket);
  require(pending != nullptr, "client {} has no pending reply with ticket {}", client_.id(), ticket);
  if (std::holds_alternative<cluster::outcomes::misdirected>(reply.outcome))
    redirect(*pending, reply);
  client_.access().on_reply(ticket, *pending, reply);
  output_.on_executed(ticket);
  if (pending->tracks_reads)
    server_.tracking().remember_reads(client_, pending->args.args());
  if (pending->hook && !run_hook(*pending, reply))
    return;
  if (holds_input() && ticket == output_.replies().last_ticket()) {
    if (last_ == state::blocked || last_ == state::unblocked)
      pending->started_at = server_.now(); // time spent blocked does not count as latency
    last_ = state::pipelined;
  }
  if (!server_.monitors().is_empty())
    report_to_monitors(*pending);
  if (!script_calls_.empty())
    script_calls_ = decltype(script_calls_)();
  if (client_.is_closed()) // it was a monitor, and has exceeded a limit
    return;
  output_.replies().observe_reply_size(reply.bytes.size());
  output_.complete(*pending, std::move(reply));
  if (client_.has_unparsed_input())
    server_.resume_later(client_);
  client_.report_memory();
}

/// As in Redis, the command counts as rejected, and MONITOR does not show it.
void pending_requests::redirect(pending_reply& pending, cluster::typed_reply& reply) {
  const auto [slot, retries_here] = std::get<cluster::outcomes::misdirected>(reply.outcome);
  reply = cluster::typed_reply::error(server_.slots().redirection(slot, client_, retries_here));
  pending.tracks_reads = false;
  if (pending.command != nullptr)
    ++std::exchange(pending.command, nullptr)->statistics.rejected;
}

/// Returns whether the reply is final.
bool pending_requests::run_hook(pending_reply& pending, cluster::typed_reply& reply) {
  std::exchange(pending.hook, nullptr)(reply);
  if (pending.hook) // the hook called `resubmit`
    return false;
  pending.is_suppressed = output_.is_suppressed() || reply.bytes.empty();
  pending.protocol = client_.session().protocol;
  if (!partial_reply_.is_waiting())
    return true;
  partial_reply_.set_reply(std::move(reply));
  return false;
}

void pending_requests::on_activity(std::uint64_t ticket, const std::vector<store::event>& events) {
  output_.on_executed(ticket);
  const auto* const pending = output_.replies().find(ticket);
  server_.tracking().on_activity(events, &client_, pending != nullptr && pending->tracks_reads);
  if (server_.monitors().is_empty())
    return;
  for (const auto& event : events)
    if (const auto* const call = std::get_if<store::command_executed>(&event); call && call->is_from_script)
      script_calls_.push_back(*call);
}

void pending_requests::report_to_monitors(pending_reply& pending) {
  if (!std::exchange(pending.is_monitored, true) && pending.command != nullptr)
    server_.monitors().show(client_, pending.command->info(), pending.args.args());
}

// ---- blocking commands

void pending_requests::on_blocked() {
  if (last_ == state::may_block) {
    last_ = state::blocked;
    report_to_monitors(*output_.replies().find(last_key().ticket));
  }
  release_if_input_ended();
}

void pending_requests::unblock(bool with_error) {
  last_ = state::unblocked;
  server_.node().submit(unblock_request{last_key(), with_error});
}

void pending_requests::release_if_input_ended() {
  if (!is_blocked() || client_.is_open())
    return;
  client_.close_after_reply();
  unblock(false);
}

// ---- exports

void pending_requests::begin_export(export_request request) {
  request.key = defer_reply();
  last_ = state::export_chunk;
  server_.node().submit(request);
}

void pending_requests::on_export_chunk(const export_chunk& chunk) {
  if (client_.is_closed())
    return;
  output_.append_export_chunk(chunk.bytes);
  last_ = state::export_output;
  if (!chunk.is_last)
    return client_.report_memory();
  client_.close_after_reply();
  output_.replies().find(chunk.key.ticket)->is_suppressed = true; // the chunks were the reply
  on_reply(chunk.key.ticket, {});
}

void pending_requests::on_output_taken() {
  if (last_ != state::export_output || output_.has_output())
    return;
  last_ = state::export_chunk;
  server_.node().submit(continue_export{last_key()});
}

// ---- local commands, which may ask the other nodes

void pending_requests::await_peer_result(const local_context& ctx, cluster::client_result local,
                                         result_formatter format) {
  partial_reply_.add_gap(ctx.reply, ctx.position, std::move(local), std::move(format));
  client_.report_memory();
}

void pending_requests::finish_local(registered_command& command, arg_span args, store::reply& out) {
  if (partial_reply_.is_waiting()) {
    partial_reply_.set_reply(out.take_typed());
    output_.add_pending(&command, troupe::command(args));
    last_ = state::exclusive;
  } else if (!out.bytes().empty()) { // CLIENT REPLY OFF, for example, has no reply
    output_.complete(output_.add_pending(&command, troupe::command(args)), {out.bytes(), out.take_outcome()});
  }
}

void pending_requests::on_peer_result(cluster::client_result result) {
  if (client_.is_closed())
    return;
  partial_reply_.fill(std::move(result),
                      std::max(server_.settings().limits.reply_bytes, store::reply::default_limit));
  if (!partial_reply_.is_waiting())
    on_reply(last_key().ticket, partial_reply_.take());
  client_.report_memory();
  server_.node().wake(client_.id());
}

} // namespace troupe::resp
