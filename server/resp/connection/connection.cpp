#include "server/resp/connection/connection.hpp"

#include "server/resp/limits.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

connection::connection(resp::server_state& server, const socket_opened& socket)
    : server_(server), socket_(socket), usage_{server.now(), server.now()} {
  server_.add(*this);
}

connection::~connection() {
  server_.limits().update_memory(reported_bytes_, 0);
  server_.remove(*this);
}

// ---- input

void connection::receive(std::string_view bytes) {
  server_.statistics().input_bytes += bytes.size();
  usage_.input_bytes += bytes.size();
  usage_.last_used_at = server_.now();
  if (!is_open())
    return;
  dispatcher_.on_input();
  access_.on_input();
  parser_.feed(bytes);
  process_input();
  if (buffered_input_bytes() + transaction_.bytes() > server_.settings().max_query_buffer_bytes)
    disconnect(server_, *this, client_limit::query_buffer);
  report_memory();
}

void connection::end_input() {
  lifecycle_ = std::max(lifecycle_, lifecycle::input_ended);
  requests_.release_if_input_ended();
}

/// A blocked client's socket is still read, to detect a disconnect. Otherwise a dead client would consume an
/// element.
bool connection::wants_input() const {
  return is_open() && !output_.is_held() &&
         (can_process_input() ||
          (requests_.is_in_blocking_command() && buffered_input_bytes() < max_pending_bytes));
}

bool connection::can_process_input() const {
  return lifecycle_ < lifecycle::closing && !dispatcher_.is_waiting() && !requests_.holds_input() &&
         !output_.replies().is_full() && output_.bytes() < output_soft_limit;
}

void connection::process_input() {
  has_unparsed_input_ = true;
  parser_.set_max_bulk_bytes(server_.settings().max_bulk_bytes);
  while (has_unparsed_input_ && can_process_input()) {
    const auto command = parser_.next(access_.may_send_large_commands());
    if (!command)
      has_unparsed_input_ = false;
    else if (dispatcher_.dispatch(*command) == verdict::wait)
      parser_.put_back();
  }
  if (!parser_.error().empty() && lifecycle_ < lifecycle::closing) {
    if (parser_.is_over_limit())
      record_disconnection(server_, *this, client_limit::request_size);
    output_.begin_command();
    refuse("ERR Protocol error: " + parser_.error());
  }
  parser_.buffer_remaining();
  dispatcher_.trim_buffer();
}

void connection::resume() {
  dispatcher_.retry_postponed();
  if (has_unparsed_input_)
    process_input();
}

// ---- output

void connection::next_output(output_chunk& chunk) {
  output_.next_chunk(chunk);
  server_.statistics().output_bytes += chunk.bytes().size();
  usage_.output_bytes += chunk.bytes().size();
  requests_.on_output_taken();
  if (has_unparsed_input_)
    process_input();
  report_memory();
}

std::size_t connection::memory_usage() const {
  return is_closed()
             ? 0
             : buffered_input_bytes() + session_.bytes() + transaction_.bytes() + subscriptions_.bytes() +
                   requests_.bytes() + output_.own_memory() + output_.shared_bytes();
}

void connection::report_memory() {
  const auto before = std::exchange(reported_bytes_, memory_usage() - output_.shared_bytes());
  if (before != reported_bytes_)
    server_.limits().update_memory(before, reported_bytes_);
}

// ---- closing

bool connection::is_finished() const {
  const bool is_input_done =
      lifecycle_ == lifecycle::closing || (lifecycle_ == lifecycle::input_ended && !has_unparsed_input_);
  return is_closed() || (is_input_done && output_.replies().is_empty() && !output_.is_held());
}

void connection::refuse(std::string_view error) {
  close_after_reply();
  output_.add_error(error);
}

void connection::close_after_reply() { lifecycle_ = std::max(lifecycle_, lifecycle::closing); }

void connection::close() {
  requests_.cancel();
  dispatcher_.stop_waiting();
  lifecycle_ = lifecycle::closed;
  output_.discard();
  report_memory();
  server_.node().wake(id());
}

} // namespace troupe::resp
