#pragma once
// Holds back votes and acknowledgements until the state that they report is durable.

#include "protocol/raft/step.hpp"

#include <cstdint>
#include <deque>
#include <utility>

namespace troupe::raft {

/// Each message waits for all earlier writes, not just that of its own step, because an acknowledgement may
/// cover older entries that are not durable yet.
class durability_gate {
 public:
  /// Registers a storage write, and returns its number.
  std::uint64_t next_write() { return ++issued_; }

  /// Queues the messages until all writes so far complete. Returns them instead if no write is pending.
  std::vector<outgoing> hold(std::vector<outgoing> messages) {
    if (completed_ == issued_)
      return messages;
    for (auto& message : messages)
      held_.emplace_back(issued_, std::move(message));
    return {};
  }

  /// Marks all writes up to `write` as durable. Returns the unblocked messages in order.
  std::vector<outgoing> release(std::uint64_t write) {
    completed_ = std::max(completed_, write);
    std::vector<outgoing> result;
    while (!held_.empty() && held_.front().first <= completed_) {
      result.push_back(std::move(held_.front().second));
      held_.pop_front();
    }
    return result;
  }

  /// Returns the replies to snapshot chunks up to `write` that acknowledge no entry. They need only the term
  /// and the chunks to be stored, so a snapshot can arrive while earlier entries do not fit on the disk.
  std::vector<outgoing> release_chunk_replies(std::uint64_t write) {
    std::vector<outgoing> result;
    std::erase_if(held_, [&](const auto& held) {
      const auto* reply = std::get_if<snapshot_reply>(&held.second.message);
      const bool is_released = held.first <= write && reply && reply->match == log_index{};
      if (is_released)
        result.push_back(held.second);
      return is_released;
    });
    return result;
  }

  std::size_t held() const { return held_.size(); }

 private:
  std::uint64_t issued_ = 0;
  std::uint64_t completed_ = 0;
  std::deque<std::pair<std::uint64_t, outgoing>> held_;
};

} // namespace troupe::raft
