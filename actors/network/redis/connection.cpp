#include "actors/network/redis/connection.hpp"

#include "actors/network/redis/limits.hpp"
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

connection::connection(redis::server_state& server, std::string address, std::string local_address)
    : server_(server), address_(std::move(address)), local_address_(std::move(local_address)),
      connected_at_(server.now()), last_used_at_(server.now()), id_(server.add(*this)) {
  session_.is_authenticated = server.settings().password.empty();
}

connection::~connection() {
  if (blocked_)
    server_.blocked().remove(*this);
  server_.update_client_memory(reported_bytes_, 0);
  server_.remove(*this);
}

void connection::receive(std::string_view bytes) {
  server_.statistics().input_bytes += bytes.size();
  last_used_at_ = server_.now();
  if (is_closing_)
    return;
  parser_.feed(bytes);
  process_input();
  report_memory();
}

void connection::end_input() {
  input_ended_ = true;
  if (!is_blocked())
    return;
  close_after_reply(); // as in Redis, a blocked client that half-closes counts as disconnected
  server_.blocked().unblock(*this, std::string(blocked_clients::timeout_reply));
}

bool connection::is_finished() const {
  const bool is_input_done = is_closing_ || (input_ended_ && !has_unparsed_input_);
  return is_closed_ || (is_input_done && pending_count() == 0);
}

bool connection::can_process_input() const {
  return !is_closing_ && !is_input_paused_ && !is_postponed_ && pending_count() < max_pending_commands &&
         pending_count() * estimated_reply_bytes_ < max_estimated_reply_bytes &&
         pending_request_bytes_ < max_pending_bytes && output_bytes() < output_soft_limit;
}

void connection::process_input() {
  if (is_processing_) // re-entered by a synchronous reply
    return;
  is_processing_ = true;
  server_.blocked().serve_ready_keys(); // blocked clients come before new commands
  has_unparsed_input_ = true;
  while (has_unparsed_input_ && can_process_input()) {
    if (const auto command = parser_.next(session_.is_authenticated))
      dispatch(*command);
    else
      has_unparsed_input_ = false;
    args_ = {};
  }
  if (!parser_.error().empty() && !is_closing_) {
    is_closing_ = true;
    skip_reply_ = skip_next_reply_;
    scratch_.truncate(0);
    scratch_.error("ERR Protocol error: " + parser_.error());
    add_reply(scratch_.bytes(), nullptr);
  }
  parser_.buffer_remaining();
  if (scratch_.bytes().capacity() > retained_buffer_bytes)
    scratch_.take(); // frees the buffer
  is_processing_ = false;
}

void connection::resume() {
  is_postponed_ = false;
  if (has_unparsed_input_)
    process_input();
}

// ---- commands

void connection::dispatch(arg_span args) {
  args_ = args;
  skip_reply_ = std::exchange(skip_next_reply_, false);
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
  } else if (!session_.is_authenticated && !command->info().has(store::command_flag::no_auth)) {
    reject(command, "NOAUTH Authentication required.");
  } else if (command->info().has(store::command_flag::denyoom) && server_.is_out_of_memory()) {
    reject(command, store::oom_error);
  } else if (transaction_.is_open() && !command->info().has(store::command_flag::not_queued)) {
    queue(*command);
  } else {
    execute(*command);
  }
}

void connection::execute(registered_command& command) {
  if (must_postpone(command)) {
    is_postponed_ = true;
    skip_next_reply_ = skip_reply_;
    return parser_.put_back();
  }
  last_command_ = &command;
  if (server_.has_monitors() && !command.info().has(store::command_flag::sensitive))
    server_.feed_monitors(*this, args_);
  if (store::can_block(command.info(), args_))
    return start_blocking_command(command.info());
  if (runs_writable_script(command.info()) && server_.is_out_of_memory())
    return submit(make_store_command(session_.database, args_, ".oom"), true);
  if (!is_local(command.info()))
    return submit(make_store_command(session_.database, args_), changes_state(command.info()));

  is_reply_deferred_ = false;
  scratch_.truncate(0);
  local_context ctx{*this, server_, args_, scratch_};
  // A low limit must not lock an operator out of INFO and CONFIG. EXEC applies the limit per command.
  scratch_.set_limit(std::max(server_.max_reply_bytes(), store::reply::default_limit));
  if (!command.info().has(store::command_flag::not_queued))
    scratch_.begin_command();
  command.info().local_handler(ctx);
  scratch_.end_command(0);
  if (!is_reply_deferred_)
    add_reply(scratch_.bytes(), &command);
}

bool connection::must_postpone(const registered_command& command) const {
  return (is_pausable(command.info()) && server_.is_paused(changes_state(command.info()))) ||
         (command.info().has(store::command_flag::barrier) && pending_count() > 0);
}

void connection::queue(registered_command& command) {
  if (command.info().has(store::command_flag::no_multi))
    return reject(&command, "ERR Command not allowed inside a transaction");
  if (!transaction_.add(command, args_))
    return reject(&command, "ERR The transaction is too long: the limit is 16 MB");
  add_reply("+QUEUED\r\n", nullptr);
}

void connection::reject(registered_command* command, std::string_view error) {
  transaction_.flag_dirty();
  if (command != nullptr)
    ++command->statistics.rejected;
  scratch_.truncate(0);
  scratch_.error(error);
  add_reply(scratch_.bytes(), nullptr);
}

troupe::command connection::make_store_command(int database, arg_span command, std::string_view prefix) {
  if (database == 0 && prefix.empty())
    return troupe::command(command);
  const auto index = std::to_string(database);
  std::vector<std::string_view> args;
  if (database != 0)
    args = {".in", index};
  if (!prefix.empty())
    args.push_back(prefix);
  args.insert(args.end(), command.begin(), command.end());
  return troupe::command(args);
}

void connection::submit(troupe::command store_command, bool is_write, reply_hook hook) {
  is_reply_deferred_ = true;
  is_input_paused_ = hook != nullptr || blocked_;
  auto& pending = add_pending(last_command_);
  pending.hook = std::move(hook);
  pending.request_bytes = store_command.total_bytes();
  pending_request_bytes_ += pending.request_bytes;
  server_.node().submit(*this, {last_ticket(), std::move(store_command), is_write});
}

void connection::retry_as_write(troupe::command write, reply_hook hook) {
  pending_.back().hook = std::move(hook);
  server_.node().submit(*this, {renew_last_ticket(), std::move(write), true});
}

/// A second request for the last command needs its own ticket. The old one completes without output.
std::uint64_t connection::renew_last_ticket() {
  auto renewed = std::move(pending_.back());
  pending_.back() = {};
  pending_.back().is_ready = pending_.back().is_suppressed = true;
  pending_.push_back(std::move(renewed));
  flush_ready_replies();
  return last_ticket();
}

std::uint64_t connection::defer_reply() {
  is_reply_deferred_ = true;
  add_pending(nullptr);
  return last_ticket();
}

void connection::submit(troupe::command store_command, bool is_write) {
  submit(std::move(store_command), is_write, nullptr);
}

// ---- blocking commands

/// Starts with a read-only probe (`.look`) if no key has data, which avoids a useless log entry. Stream
/// commands always probe first.
void connection::start_blocking_command(const store::command_info& info) {
  const auto keys = store::key_positions(info, args_);
  const bool may_have_data = std::any_of(keys.begin(), keys.end(), [&](std::size_t key_index) {
    return server_.node().peek_key(session_.database, args_[key_index]).type == info.blocks_on;
  });
  blocked_.emplace(blocked_command{troupe::command(args_), session_.database, &info});
  if (info.has(store::command_flag::block_option)) {
    record_key_versions();
    return submit(make_blocking_request(".look"), false);
  }
  submit(make_blocking_request(may_have_data ? "" : ".look"), may_have_data);
}

void connection::record_key_versions() {
  auto& state = *blocked_;
  const auto args = state.args.args();
  state.versions.clear();
  for (const auto key_index : store::key_positions(*state.info, args))
    state.versions.push_back(server_.node().peek_key(state.database, args[key_index]).version);
}

/// Replaces the stream ids at the end of the command with resolved ones, so that `$` is evaluated once.
void connection::set_stream_ids(std::string_view ids) {
  const auto original = blocked_->args.args();
  std::vector args(original.begin(), original.end());
  for (auto n = args.size() - blocked_->versions.size(); n < args.size(); ++n) {
    args[n] = ids.substr(0, ids.find_first_of(" \r"));
    ids.remove_prefix(args[n].size() + 1);
  }
  blocked_->args = troupe::command(args);
}

troupe::command connection::make_blocking_request(std::string_view prefix) const {
  return make_store_command(blocked_->database, blocked_->args.args(), prefix);
}

/// Returns true if the reply was consumed here, false if the caller must send it to the client.
bool connection::handle_blocking_reply(std::string_view reply) {
  if (reply == "_\r\n" || reply == blocked_clients::timeout_reply) {
    block();
    return true;
  }
  if (reply.starts_with('-') && reply.substr(1).starts_with(store::probe_ready)) {
    retry_blocked(true);
    return true;
  }
  if (reply.starts_with('-') && reply.substr(1).starts_with(store::probe_no_entries)) {
    set_stream_ids(reply.substr(1 + store::probe_no_entries.size()));
    block();
    return true;
  }
  // The stream was replaced by another type after the client was woken.
  if (is_blocked() && blocked_->info->has(store::command_flag::block_option) &&
      reply.starts_with("-WRONGTYPE")) {
    block();
    return true;
  }
  if (reply.starts_with('-') && was_stream_deleted()) {
    unblock(std::string(blocked_clients::stream_deleted_reply));
    return true;
  }
  clear_blocked();
  return false;
}

/// Whether an XREADGROUP stream existed when the command was submitted, and has been deleted since.
bool connection::was_stream_deleted() const {
  const auto& state = *blocked_;
  const auto args = state.args.args();
  const auto keys = store::key_positions(*state.info, args);
  for (std::size_t n = 0; n < state.versions.size(); ++n)
    if (state.versions[n] != 0 && state.info->name == "XREADGROUP" &&
        server_.node().peek_key(state.database, args[keys[n]]).type != state.info->blocks_on)
      return true;
  return false;
}

void connection::block() {
  auto& state = *blocked_;
  if (state.sequence == 0) {
    auto [keys, timeout] = store::parse_block_spec(*state.info, state.args.args());
    state.keys = std::move(keys);
    state.deadline = timeout.count() == 0 ? unix_micros::max() : pending_.back().started_at + timeout;
  }
  if (input_ended_) { // the client disconnected while the request was in flight
    close_after_reply();
    state.fallback_reply = blocked_clients::timeout_reply;
  }
  server_.blocked().add(*this, server_.now());
}

void connection::retry_blocked(bool has_data) {
  pending_.back().started_at = server_.now(); // time spent blocked does not count as latency
  const auto ticket = renew_last_ticket();
  const bool is_read = !has_data && blocked_->info->has(store::command_flag::block_option);
  if (is_read)
    record_key_versions();
  const auto* const prefix = is_read ? ".look" : is_blocked() ? ".again" : "";
  server_.node().submit(*this, {ticket, make_blocking_request(prefix), !is_read});
}

void connection::unblock(std::string reply) {
  clear_blocked();
  pending_.back().started_at = server_.now();
  finish(pending_.back(), std::move(reply));
  report_memory();
  server_.resume_later(*this);
}

void connection::clear_blocked() {
  server_.blocked().remove(*this);
  blocked_.reset();
  is_input_paused_ = false;
}

// ---- replies

connection::pending_reply& connection::add_pending(registered_command* command) {
  auto& pending = pending_.emplace_back();
  pending.command = command;
  pending.started_at = server_.now();
  pending.arg_count = args_.size();
  if (args_.size() > 1 && command != nullptr && !command->info().has(store::command_flag::sensitive))
    pending.first_argument = truncated_string(args_[1]);
  pending.protocol = session_.protocol;
  pending.is_suppressed = is_suppressed();
  return pending;
}

void connection::on_reply(std::uint64_t ticket, std::string reply) {
  if (is_closed_)
    return;
  const auto index = ticket - first_ticket_;
  require(index < pending_count() && !pending_[head_ + index].is_ready,
          "client {} has no pending reply with ticket {}", id_, ticket);
  if (blocked_ && index + 1 == pending_count() && handle_blocking_reply(reply))
    return;
  auto& pending = pending_[head_ + index];
  if (const auto hook = std::exchange(pending.hook, nullptr)) {
    hook(reply);
    if (ticket != last_ticket()) // the hook called retry_as_write
      return;
    pending.is_suppressed = is_suppressed();
    pending.protocol = session_.protocol;
    is_input_paused_ = false;
  }
  finish(pending, std::move(reply));
  resume();
  report_memory();
}

void connection::finish(pending_reply& pending, std::string reply) {
  pending_request_bytes_ -= pending.request_bytes;
  if (output_bytes() > output_hard_limit) // excludes this reply, which may exceed the limit by itself
    return close();
  estimated_reply_bytes_ = std::max(reply.size(), estimated_reply_bytes_ - estimated_reply_bytes_ / 8);
  pending.reply = std::move(reply);
  pending.is_ready = true;
  ready_reply_bytes_ += pending.reply.size();
  flush_ready_replies();
}

/// Queues a locally generated reply after the pending ones.
/// @param command  null if no command was executed
void connection::add_reply(std::string_view reply, registered_command* command) {
  if (reply.empty()) // for example CLIENT REPLY OFF
    return;
  auto& pending = add_pending(command);
  pending.reply = reply;
  pending.is_ready = true;
  ready_reply_bytes_ += reply.size();
  flush_ready_replies();
}

/// Large replies get buffers of their own: a single growing buffer would need up to three times their size.
void connection::append_output(std::string reply, redis::protocol version) {
  if (!out_.empty() && out_.size() + reply.size() > output_soft_limit) {
    full_buffer_bytes_ += out_.size();
    full_buffers_.push_back(std::exchange(out_, {}));
  }
  encode_reply(std::move(reply), version, out_);
}

void connection::flush_ready_replies() {
  for (; pending_count() > 0 && pending_[head_].is_ready; ++head_, ++first_ticket_) {
    auto& pending = pending_[head_];
    record_statistics(pending);
    ready_reply_bytes_ -= pending.reply.size();
    if (!pending.is_suppressed)
      append_output(std::move(pending.reply), pending.protocol);
    std::string().swap(pending.reply);
  }
  constexpr std::size_t retained_slots = 16;
  if (pending_count() == 0) {
    pending_.clear();
    if (pending_.capacity() > retained_slots)
      std::vector<pending_reply>().swap(pending_);
    head_ = 0;
  } else if (head_ > retained_slots && head_ > pending_.size() / 2) {
    pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = 0;
  }
}

void connection::record_statistics(const pending_reply& pending) {
  const bool failed = pending.reply.starts_with('-');
  if (failed)
    server_.count_error(pending.reply);
  if (pending.command == nullptr)
    return;
  const auto latency = server_.now() - pending.started_at;
  ++server_.statistics().commands;
  auto& statistics = pending.command->statistics;
  ++statistics.calls;
  statistics.time += latency;
  server_.record_latency(latency);
  statistics.failed += failed ? 1 : 0;
  const auto threshold = server_.settings().slow_command_us;
  if (threshold >= 0 && latency.count() >= threshold)
    server_.slow_log().add({0, server_.unix_time(), latency, pending.command->info().name,
                            pending.first_argument.text(), pending.arg_count, address_, session_.name},
                           server_.settings().slow_log_length);
}

void connection::next_output(std::string& buffer) {
  buffer.clear();
  if (buffer.capacity() > retained_buffer_bytes)
    std::string().swap(buffer);
  if (full_buffers_.empty()) {
    buffer.swap(out_);
  } else {
    buffer = std::move(full_buffers_.front());
    full_buffers_.pop_front();
    full_buffer_bytes_ -= buffer.size();
  }
  in_flight_bytes_ = buffer.size();
  server_.statistics().output_bytes += buffer.size();
  if (has_unparsed_input_)
    process_input();
  report_memory();
}

void connection::push(std::string_view line) {
  if (is_closed_)
    return;
  const bool was_empty = out_.empty();
  out_ += line;
  if (output_bytes() > pubsub_output_limit)
    close();
  if (was_empty || is_closed_)
    server_.node().wake(*this);
  report_memory();
}

void connection::report_memory() {
  const auto before = std::exchange(reported_bytes_, memory_usage());
  if (before != reported_bytes_)
    server_.update_client_memory(before, reported_bytes_);
}

void connection::close() {
  if (blocked_)
    clear_blocked();
  is_closed_ = is_closing_ = true;
  std::string().swap(out_);
  full_buffers_.clear();
  full_buffer_bytes_ = 0;
  report_memory();
}

} // namespace troupe::redis
