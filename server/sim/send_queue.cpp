#include "server/sim/send_queue.hpp"

#include <algorithm>

namespace troupe::testkit {

void send_queue::push(std::size_t frame_bytes, piece_handler on_piece) {
  frames_.push_back(std::make_shared<const frame>(frame{frame_bytes, std::move(on_piece), trace::current}));
  begin_piece();
}

void send_queue::clear() {
  frames_.clear();
  sent_ = {};
  is_busy_ = false;
}

void send_queue::begin_piece() {
  constexpr duration second = std::chrono::seconds(1);
  while (!is_busy_ && !frames_.empty()) {
    const auto rest = frames_.front()->bytes - sent_.partial_bytes;
    if (const auto rate = bandwidth_(); rate > 0) {
      const auto bytes = std::clamp<std::size_t>(rate / (second / piece_time), 1, rest);
      end_piece_after(duration(bytes * second.count() / rate), bytes);
    } else {
      end_piece(rest);
    }
  }
}

void send_queue::end_piece_after(duration length, std::size_t bytes) {
  is_busy_ = true;
  timers_.schedule_at(timers_.now() + length, [this, bytes, current = std::weak_ptr(frames_.front())] {
    if (current.expired()) // the queue was cleared or destroyed
      return;
    if (is_suspended_())
      return end_piece_after(piece_time, bytes);
    is_busy_ = false;
    end_piece(bytes);
    begin_piece();
  });
}

void send_queue::end_piece(std::size_t bytes) {
  const auto current = frames_.front();
  sent_ = {sent_.offset + bytes, (sent_.partial_bytes + bytes) % current->bytes};
  if (sent_.partial_bytes == 0)
    frames_.pop_front();
  const trace::context_scope trace_scope(current->cause);
  current->on_piece(sent_);
}

} // namespace troupe::testkit
