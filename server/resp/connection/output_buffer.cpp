#include "server/resp/connection/output_buffer.hpp"

#include <utility>

namespace troupe::resp {

void output_buffer::seal_tail() {
  if (tail_.empty())
    return;
  sealed_bytes_ += tail_.size();
  sealed_.push_back(std::exchange(tail_, {}));
  queue_.emplace_back();
}

void output_buffer::append(message_ptr message) {
  seal_tail();
  shared_bytes_ += message->size();
  queue_.push_back(std::move(message));
}

void output_buffer::next_chunk(output_chunk& chunk) {
  chunk.shared.reset();
  chunk.owned.clear();
  if (chunk.owned.capacity() > retained_buffer_bytes)
    std::string().swap(chunk.owned);
  if (const auto sent = std::exchange(in_flight_message_, nullptr))
    shared_bytes_ -= sent->part()->size();
  in_flight_bytes_ = 0;
  if (is_held_)
    return;
  if (queue_.empty())
    chunk.owned.swap(tail_);
  while (!queue_.empty() && take_part(chunk)) {
  }
  in_flight_bytes_ = chunk.owned.size();
}

/// Small parts are copied together, so that they do not take one system call each.
bool output_buffer::take_part(output_chunk& chunk) {
  constexpr std::size_t max_copied_bytes = 16 * kibibyte;
  auto& message = queue_.front();
  const auto& part = message ? *message->part() : sealed_.front();
  const bool fits = chunk.owned.size() + part.size() <= max_copied_bytes;
  if (!fits && !chunk.owned.empty())
    return false;
  if (fits)
    chunk.owned += part;
  if (!message) {
    sealed_bytes_ -= part.size();
    if (!fits)
      chunk.owned = std::move(sealed_.front());
    sealed_.pop_front();
  } else if (fits) {
    shared_bytes_ -= part.size();
  } else {
    chunk.shared = message->part();
    in_flight_message_ = message;
  }
  if (auto rest = message ? message->rest() : nullptr)
    message = std::move(rest);
  else
    queue_.pop_front();
  return fits;
}

void output_buffer::discard() {
  std::string().swap(tail_);
  queue_.clear();
  sealed_.clear();
  in_flight_message_.reset();
  sealed_bytes_ = shared_bytes_ = 0;
}

} // namespace troupe::resp
