#include "actors/network/redis/connection.hpp"

#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "protocol/invariant.hpp"
#include "store/commands.hpp"
#include "store/commands/waiting.hpp"
#include "store/oom.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::redis {

namespace {

/// Detects cross-protocol scripting, where a web page makes a browser POST commands to a local server.
bool is_from_a_browser(std::string_view command) {
  return is_same(command, "post") || is_same(command, "host:");
}

} // namespace

connection::connection(redis::server& s, std::string address, std::string own_address)
    : server_(s), address_(std::move(address)), own_address_(std::move(own_address)), connected_at_(s.now()),
      last_used_at_(s.now()), number_(s.add(*this)) {
  session_.is_known = s.settings().password.empty();
}

connection::~connection() {
  if (blocked_)
    server_.blocked().remove(*this);
  server_.change_held_bytes(reported_bytes_, 0);
  server_.remove(*this);
}

void connection::receive(std::string_view bytes) {
  server_.statistics().input_bytes += bytes.size();
  last_used_at_ = server_.now();
  if (is_ending_)
    return;
  parser_.add(bytes);
  go_on();
  report_memory();
}

void connection::end_input() {
  input_ended_ = true;
  if (!is_blocked())
    return;
  end(); // as in Redis, a blocked client that half-closes counts as disconnected
  server_.blocked().end(*this, std::string(blocked_clients::nothing));
}

bool connection::is_over() const {
  const bool is_read = is_ending_ || (input_ended_ && !is_stopped_);
  return is_cut_off_ || (is_read && waiting() == 0);
}

bool connection::may_go_on() const {
  return !is_ending_ && !is_held_ && !is_postponed_ && waiting() < most_waiting_commands &&
         waiting() * expected_bytes_ < most_expected_bytes && waiting_bytes_ < most_waiting_bytes &&
         unread_bytes() < most_unread_bytes;
}

void connection::go_on() {
  if (is_running_) // re-entered by a synchronous reply
    return;
  is_running_ = true;
  server_.blocked().serve_ready_keys(); // blocked clients come before new commands
  is_stopped_ = true;
  while (is_stopped_ && may_go_on()) {
    if (const auto command = parser_.next(session_.is_known))
      carry_out(*command);
    else
      is_stopped_ = false;
    arguments_ = {};
  }
  if (!parser_.error().empty() && !is_ending_) {
    is_ending_ = true;
    skips_this_ = skips_next_;
    scratch_.cut(0);
    scratch_.error("ERR Protocol error: " + parser_.error());
    say(scratch_.bytes(), nullptr);
  }
  parser_.keep_rest();
  if (scratch_.bytes().capacity() > spare_buffer_bytes)
    scratch_.take(); // frees the buffer
  is_running_ = false;
}

void connection::resume() {
  is_postponed_ = false;
  if (is_stopped_)
    go_on();
}

// ---- commands

void connection::carry_out(words called) {
  arguments_ = called;
  skips_this_ = std::exchange(skips_next_, false);
  std::string error;
  auto* command = server_.commands().find(called, error);
  if (command == nullptr) {
    if (is_from_a_browser(called[0]))
      return cut_off();
    refuse(nullptr, error);
  } else if (only_listens() && !command->row.is_for_subscribers) {
    refuse(command,
           fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
                       "/ RESET are allowed in this context",
                       kv::shown_name(command->info())));
  } else if (error = kv::complaint(&command->info(), called); !error.empty()) {
    refuse(command, error);
  } else if (!session_.is_known && command->row.needs_password) {
    refuse(command, "NOAUTH Authentication required.");
  } else if (command->info().access == kv::access::writes && server_.is_full()) {
    refuse(command, kv::oom_error);
  } else if (transaction_.is_open() && command->row.in_multi != in_multi::at_once) {
    queue(*command);
  } else {
    carry_out(*command);
  }
}

void connection::carry_out(known_command& command) {
  if (must_wait(command)) {
    is_postponed_ = true;
    skips_next_ = skips_this_;
    return parser_.put_back();
  }
  last_command_ = &command;
  if (server_.has_monitors() && !command.row.is_secret)
    server_.show(*this, arguments_);
  if (kv::can_wait(command.info(), arguments_))
    return ask_or_wait(command.info());
  if (runs_writable_script(command.info()) && server_.is_full())
    return ask(for_state(session_.database, arguments_, ".oom"), true);
  if (command.row.run == nullptr)
    return ask(for_state(session_.database, arguments_), changes_state(command.info().access));

  has_asked_ = false;
  scratch_.cut(0);
  call c{*this, server_, arguments_, scratch_};
  // A low limit must not lock an operator out of INFO and CONFIG. EXEC applies the limit per command.
  scratch_.set_limit(std::max(server_.max_reply_bytes(), kv::reply::default_limit));
  if (command.row.in_multi != in_multi::at_once)
    scratch_.begin_command();
  command.row.run(c);
  scratch_.end_command(0);
  if (!has_asked_)
    say(scratch_.bytes(), &command);
}

bool connection::must_wait(const known_command& command) const {
  const auto access = command.info().access;
  return (access != kv::access::connection && server_.is_paused(changes_state(access))) ||
         (command.row.is_after_others && waiting() > 0);
}

void connection::queue(known_command& command) {
  if (command.row.in_multi == in_multi::refused)
    return refuse(&command, "ERR Command not allowed inside a transaction");
  if (!transaction_.add(command, arguments_))
    return refuse(&command, "ERR The transaction is too long: the limit is 16 MB");
  say("+QUEUED\r\n", nullptr);
}

void connection::refuse(known_command* command, std::string_view error) {
  transaction_.spoil();
  if (command != nullptr)
    ++command->statistics.rejected;
  scratch_.cut(0);
  scratch_.error(error);
  say(scratch_.bytes(), nullptr);
}

troupe::command connection::for_state(int database, words command, std::string_view prefix) {
  if (database == 0 && prefix.empty())
    return troupe::command(command);
  const auto number = std::to_string(database);
  std::vector<std::string_view> all;
  if (database != 0)
    all = {".in", number};
  if (!prefix.empty())
    all.push_back(prefix);
  all.insert(all.end(), command.begin(), command.end());
  return troupe::command(all);
}

void connection::ask(troupe::command c, bool writes, follow_up then) {
  has_asked_ = true;
  is_held_ = then != nullptr || blocked_;
  auto& p = add_place(last_command_);
  p.then = std::move(then);
  p.bytes = c.text_bytes();
  waiting_bytes_ += p.bytes;
  server_.around().submit(*this, {last_ticket(), std::move(c), writes});
}

void connection::retry_as_write(troupe::command write, follow_up then) {
  places_.back().then = std::move(then);
  server_.around().submit(*this, {renew_last_ticket(), std::move(write), true});
}

/// A second request for the last command needs its own ticket. The old one completes without output.
std::uint64_t connection::renew_last_ticket() {
  auto renewed = std::move(places_.back());
  places_.back() = {};
  places_.back().is_answered = places_.back().is_silent = true;
  places_.push_back(std::move(renewed));
  send_answered();
  return last_ticket();
}

std::uint64_t connection::answer_later() {
  has_asked_ = true;
  add_place(nullptr);
  return last_ticket();
}

void connection::ask(troupe::command c, bool writes) { ask(std::move(c), writes, nullptr); }

// ---- blocking commands

/// Starts with a read if no key has data, which avoids a useless log entry.
void connection::ask_or_wait(const kv::command_info& row) {
  const auto keys = kv::keys_of(row, arguments_);
  const bool may_find = std::any_of(keys.begin(), keys.end(), [&](std::size_t n) {
    return server_.around().held_by(session_.database, arguments_[n]).type == row.waits_for;
  });
  blocked_.emplace(blocked_command{troupe::command(arguments_), session_.database, &row});
  if (row.has_keys_behind_streams) {
    note_versions();
    return ask(question(".look"), false);
  }
  ask(question(may_find ? "" : ".look"), may_find);
}

void connection::note_versions() {
  auto& b = *blocked_;
  const auto all = b.words.words();
  b.versions.clear();
  for (const auto n : kv::keys_of(*b.row, all))
    b.versions.push_back(server_.around().held_by(b.database, all[n]).version);
}

/// Replaces the stream ids at the end of the command with resolved ones, so that `$` is evaluated once.
void connection::go_on_behind(std::string_view ids) {
  const auto words = blocked_->words.words();
  std::vector all(words.begin(), words.end());
  for (auto n = all.size() - blocked_->versions.size(); n < all.size(); ++n) {
    all[n] = ids.substr(0, ids.find_first_of(" \r"));
    ids.remove_prefix(all[n].size() + 1);
  }
  blocked_->words = troupe::command(all);
}

troupe::command connection::question(std::string_view prefix) const {
  return for_state(blocked_->database, blocked_->words.words(), prefix);
}

/// Returns true if the reply was consumed here, false if the caller must send it to the client.
bool connection::goes_on(std::string_view answer) {
  if (answer == "_\r\n" || answer == blocked_clients::nothing) {
    wait();
    return true;
  }
  if (answer.starts_with('-') && answer.substr(1).starts_with(kv::would_find)) {
    try_again(true);
    return true;
  }
  if (answer.starts_with('-') && answer.substr(1).starts_with(kv::nothing_behind)) {
    go_on_behind(answer.substr(1 + kv::nothing_behind.size()));
    wait();
    return true;
  }
  // The stream was replaced by another type after the client was woken.
  if (is_blocked() && blocked_->row->has_keys_behind_streams && answer.starts_with("-WRONGTYPE")) {
    wait();
    return true;
  }
  if (answer.starts_with('-') && has_lost_stream()) {
    unblock(std::string(blocked_clients::stream_is_gone));
    return true;
  }
  stop_waiting();
  return false;
}

/// Whether an XREADGROUP stream existed when the command was submitted, and has been deleted since.
bool connection::has_lost_stream() const {
  const auto& b = *blocked_;
  const auto all = b.words.words();
  const auto keys = kv::keys_of(*b.row, all);
  for (std::size_t n = 0; n < b.versions.size(); ++n)
    if (b.versions[n] != 0 && b.row->name == "XREADGROUP" &&
        server_.around().held_by(b.database, all[keys[n]]).type != b.row->waits_for)
      return true;
  return false;
}

void connection::wait() {
  auto& b = *blocked_;
  if (b.turn == 0) {
    auto [keys, longest] = kv::patience_of(*b.row, b.words.words());
    b.keys = std::move(keys);
    b.until = longest.count() == 0 ? time_of_day::max() : places_.back().since + longest;
  }
  if (input_ended_) { // the client disconnected while the request was in flight
    end();
    b.last_answer = blocked_clients::nothing;
  }
  server_.blocked().add(*this, server_.now());
}

void connection::try_again(bool is_there) {
  places_.back().since = server_.now(); // time spent blocked does not count as latency
  const auto ticket = renew_last_ticket();
  const bool looks = !is_there && blocked_->row->has_keys_behind_streams;
  if (looks)
    note_versions();
  const auto* const prefix = looks ? ".look" : is_blocked() ? ".again" : "";
  server_.around().submit(*this, {ticket, question(prefix), !looks});
}

void connection::unblock(std::string answer) {
  stop_waiting();
  places_.back().since = server_.now();
  finish(places_.back(), std::move(answer));
  report_memory();
  server_.resume_later(*this);
}

void connection::stop_waiting() {
  server_.blocked().remove(*this);
  blocked_.reset();
  is_held_ = false;
}

// ---- replies

connection::place& connection::add_place(known_command* command) {
  auto& p = places_.emplace_back();
  p.command = command;
  p.since = server_.now();
  p.words = arguments_.size();
  if (arguments_.size() > 1 && command != nullptr && !command->row.is_secret)
    p.first_argument = excerpt(arguments_[1]);
  p.protocol = session_.protocol;
  p.is_silent = is_silent();
  return p;
}

void connection::answer(std::uint64_t ticket, std::string text) {
  if (is_cut_off_)
    return;
  const auto nth = ticket - first_ticket_;
  require(nth < waiting() && !places_[first_ + nth].is_answered,
          "client {} has no pending reply with ticket {}", number_, ticket);
  if (blocked_ && nth + 1 == waiting() && goes_on(text))
    return;
  auto& p = places_[first_ + nth];
  if (const auto then = std::exchange(p.then, nullptr)) {
    then(text);
    if (ticket != last_ticket()) // it was retried
      return;
    p.is_silent = is_silent();
    p.protocol = session_.protocol;
    is_held_ = false;
  }
  finish(p, std::move(text));
  resume();
  report_memory();
}

void connection::finish(place& p, std::string text) {
  waiting_bytes_ -= p.bytes;
  if (unread_bytes() > most_unread_bytes_at_all) // excludes this reply, which may exceed the limit by itself
    return cut_off();
  expected_bytes_ = std::max(text.size(), expected_bytes_ - expected_bytes_ / 8);
  p.answer = std::move(text);
  p.is_answered = true;
  answered_bytes_ += p.answer.size();
  send_answered();
}

/// Queues a locally generated reply after the pending ones.
/// @param command  null if no command was executed
void connection::say(std::string_view answer, known_command* command) {
  if (answer.empty()) // for example CLIENT REPLY OFF
    return;
  auto& p = add_place(command);
  p.answer = answer;
  p.is_answered = true;
  answered_bytes_ += answer.size();
  send_answered();
}

/// Large replies get buffers of their own: a single growing buffer would need up to three times their size.
void connection::append_output(std::string reply, redis::protocol version) {
  if (!out_.empty() && out_.size() + reply.size() > most_unread_bytes) {
    full_buffer_bytes_ += out_.size();
    full_buffers_.push_back(std::exchange(out_, {}));
  }
  translate(std::move(reply), version, out_);
}

void connection::send_answered() {
  for (; waiting() > 0 && places_[first_].is_answered; ++first_, ++first_ticket_) {
    auto& p = places_[first_];
    note(p);
    answered_bytes_ -= p.answer.size();
    if (!p.is_silent)
      append_output(std::move(p.answer), p.protocol);
    std::string().swap(p.answer);
  }
  constexpr std::size_t spare_places = 16;
  if (waiting() == 0) {
    places_.clear();
    if (places_.capacity() > spare_places)
      std::vector<place>().swap(places_);
    first_ = 0;
  } else if (first_ > spare_places && first_ > places_.size() / 2) {
    places_.erase(places_.begin(), places_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
  }
}

void connection::note(const place& p) {
  const bool failed = p.answer.starts_with('-');
  if (failed)
    server_.count_error(p.answer);
  if (p.command == nullptr)
    return;
  const auto took = server_.now() - p.since;
  ++server_.statistics().commands;
  auto& statistics = p.command->statistics;
  ++statistics.calls;
  statistics.time += took;
  server_.note_delay(took);
  statistics.failed += failed ? 1 : 0;
  const auto slow = server_.settings().slow_command_us;
  if (slow >= 0 && took.count() >= slow)
    server_.slow_log().add({0, server_.unix_time(), took, p.command->info().name, p.first_argument.text(),
                            p.words, address_, session_.name},
                           server_.settings().slow_log_length);
}

void connection::next_output(std::string& buffer) {
  buffer.clear();
  if (buffer.capacity() > spare_buffer_bytes)
    std::string().swap(buffer);
  if (full_buffers_.empty()) {
    buffer.swap(out_);
  } else {
    buffer = std::move(full_buffers_.front());
    full_buffers_.pop_front();
    full_buffer_bytes_ -= buffer.size();
  }
  being_sent_ = buffer.size();
  server_.statistics().output_bytes += buffer.size();
  if (is_stopped_)
    go_on();
  report_memory();
}

void connection::push(std::string_view line) {
  if (is_cut_off_)
    return;
  const bool is_first = out_.empty();
  out_ += line;
  if (unread_bytes() > most_unread_messages_bytes)
    cut_off();
  if (is_first || is_cut_off_)
    server_.around().wake(*this);
  report_memory();
}

void connection::report_memory() {
  const auto before = std::exchange(reported_bytes_, held_bytes());
  if (before != reported_bytes_)
    server_.change_held_bytes(before, reported_bytes_);
}

void connection::cut_off() {
  if (blocked_)
    stop_waiting();
  is_cut_off_ = is_ending_ = true;
  std::string().swap(out_);
  full_buffers_.clear();
  full_buffer_bytes_ = 0;
  report_memory();
}

} // namespace troupe::redis
