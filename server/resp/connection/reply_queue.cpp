#include "server/resp/connection/reply_queue.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

pending_reply& reply_queue::push(std::size_t request_size) {
  auto& pending = slots_.emplace_back();
  pending.request_bytes = request_size;
  request_bytes_ += request_size;
  return pending;
}

pending_reply* reply_queue::find(std::uint64_t ticket) {
  const auto index = ticket - first_ticket_;
  return index < size() && !slots_[head_ + index].is_ready ? &slots_[head_ + index] : nullptr;
}

void reply_queue::complete(pending_reply& pending, cluster::typed_reply&& reply) {
  ready_bytes_ += reply.bytes.size();
  pending.reply = std::move(reply);
  pending.is_ready = true;
}

bool reply_queue::append_after(std::uint64_t ticket, const message_ptr& message) {
  const auto index = ticket - first_ticket_;
  if (index >= size())
    return false;
  slots_[head_ + index].followed_by.push_back(message);
  ready_bytes_ += sizeof message;
  shared_bytes_ += message->size();
  return true;
}

void reply_queue::release_messages(pending_reply& pending) {
  for (const auto& message : std::exchange(pending.followed_by, {})) {
    ready_bytes_ -= sizeof message;
    shared_bytes_ -= message->size();
  }
}

void reply_queue::discard_messages() {
  for (auto& pending : slots_)
    release_messages(pending);
}

void reply_queue::observe_reply_size(std::size_t bytes) {
  estimated_reply_bytes_ = std::max(bytes, estimated_reply_bytes_ - estimated_reply_bytes_ / 8);
}

void reply_queue::compact() {
  constexpr std::size_t retained_slots = 16;
  if (is_empty()) {
    slots_.clear();
    if (slots_.capacity() > retained_slots)
      std::vector<pending_reply>().swap(slots_);
    head_ = 0;
  } else if (head_ > retained_slots && head_ > slots_.size() / 2) {
    slots_.erase(slots_.begin(), slots_.begin() + static_cast<std::ptrdiff_t>(head_));
    head_ = 0;
  }
}

} // namespace troupe::resp
