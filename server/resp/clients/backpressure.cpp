#include "server/resp/clients/backpressure.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

/// A client loses its turn if it sends less than `large_request_bytes` in this many ticks. Counting ticks
/// keeps a pause of this node from looking like a slow client.
constexpr int max_slow_ticks = 3;
constexpr monotonic_micros turn_tick_interval = std::chrono::milliseconds(40);

bool is_small_request(const connection& client, arg_span args) {
  constexpr std::size_t max_bytes = 4 * kibibyte;
  return client.transaction.memory() + client.output.replies.request_bytes() + command_memory(args) <=
         max_bytes;
}

} // namespace

// ---- how much memory there is

void backpressure::read_budget() {
  memory_at_reading_ = clients_.memory();
  is_budget_short_ = memory_at_reading_ >= large_request_bytes &&
                     node_.budget().level_after(request_headroom_bytes + clients_.in_flight_bytes()) !=
                         store::memory_level::ok;
}

bool backpressure::is_short() const {
  const auto limit = settings_.client_memory_limit();
  return is_budget_short_ || (limit > 0 && clients_.request_bytes() > limit / 4);
}

std::size_t backpressure::max_in_flight_bytes() const {
  const auto limit = settings_.client_memory_limit();
  const auto by_budget = is_budget_short_ ? max_command_bytes / 2 : SIZE_MAX / 2;
  return limit == 0 ? by_budget : std::clamp<std::size_t>(limit / 4, large_request_bytes, by_budget);
}

// ---- commands

bool backpressure::admit(connection& client, const store::command_info& command, arg_span args) {
  if (clients_.memory() >= memory_at_reading_ + mebibyte) // one event can bring many requests
    read_budget();
  if (!is_short() || client.input.turn == turn_state::reading)
    return true;
  // One client must not take all the room. Its next reply resumes it.
  if (client.output.replies.request_bytes() >= large_request_bytes &&
      clients_.in_flight_bytes() >= max_in_flight_bytes() / 4)
    return false;
  // Small requests have room of their own, and PING or INFO never wait for the writes of other clients.
  const bool is_small = is_small_request(client, args);
  if ((is_small && is_local(command)) ||
      clients_.in_flight_bytes() < max_in_flight_bytes() * (is_small ? 2 : 1))
    return true;
  if (!std::exchange(client.input.awaits_room, true))
    postponed_.push_back(client.id());
  return false;
}

std::vector<client_id> backpressure::take_resumable() {
  if (postponed_.empty() || clients_.in_flight_bytes() >= max_in_flight_bytes())
    return {};
  for (const auto id : postponed_)
    if (auto* const client = clients_.find(id))
      client->input.awaits_room = false;
  return std::exchange(postponed_, {});
}

// ---- turns

/// A client that has not logged in cannot send much, and is the first to be evicted. It must not delay others
/// by taking turns.
bool backpressure::ask_for_turn(connection& client) {
  auto& turn = client.input.turn;
  if (turn != turn_state::none)
    return turn == turn_state::reading;
  if (!is_short() || client.login.must_log_in())
    return true;
  if (next_deadline() == monotonic_micros::max())
    next_tick_at_ = node_.now() + turn_tick_interval;
  turn = turn_state::waiting;
  waiting_readers_.push_back({client.id(), node_.now()});
  node_.wake(client.id()); // so that `advance` runs again
  return false;
}

connection* backpressure::take_waiting_reader() {
  auto* const client = clients_.find(waiting_readers_.front().client);
  waiting_readers_.pop_front();
  if (client == nullptr || client->is_closed())
    return nullptr;
  client->input.turn = turn_state::none;
  node_.wake(client->id());
  return client;
}

void backpressure::advance() {
  read_budget();
  if (reader_ != 0) {
    const auto* const reader = clients_.find(reader_);
    if (reader == nullptr || !reader->is_open() || !has_large_partial_request(*reader))
      end_turn();
  }
  while (!waiting_readers_.empty() && !is_short())
    take_waiting_reader();
  while (!waiting_readers_.empty() && reader_ == 0 && clients_.in_flight_bytes() < max_in_flight_bytes() &&
         node_.budget().level() == store::memory_level::ok)
    if (auto* const next = take_waiting_reader()) {
      next->input.turn = turn_state::reading;
      reader_ = next->id();
      reader_progress_ = next->usage.input_bytes;
      slow_ticks_ = 0;
    }
}

/// If the request is still incomplete, its next bytes put the client at the end of the queue.
void backpressure::end_turn() {
  if (auto* const reader = clients_.find(std::exchange(reader_, 0)))
    reader->input.turn = turn_state::none;
  turn_ended_at_ = node_.now();
}

void backpressure::on_tick() {
  next_tick_at_ = node_.now() + turn_tick_interval;
  if (reader_ == 0)
    return refuse_overdue_requests();
  const auto* const reader = clients_.find(reader_);
  if (reader != nullptr && reader->usage.input_bytes >= reader_progress_ + large_request_bytes) {
    reader_progress_ = reader->usage.input_bytes;
    slow_ticks_ = 0;
  } else if (++slow_ticks_ == max_slow_ticks) {
    end_turn();
  }
}

/// Nobody has had a turn for as long as a request may wait. The connection stays open, because closing it
/// while the client is sending would discard the error too.
void backpressure::refuse_overdue_requests() {
  const auto timeout = std::max<duration>(node_.request_timeout(), std::chrono::seconds(1));
  while (!waiting_readers_.empty() &&
         node_.now() - std::max(waiting_readers_.front().since, turn_ended_at_) >= timeout) {
    auto* const client = take_waiting_reader();
    if (client == nullptr || !has_large_partial_request(*client))
      continue;
    client->input.parser.discard_command(store::no_memory_error);
    clients_.report_memory(*client);
  }
}

} // namespace troupe::resp
