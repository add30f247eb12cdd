#pragma once
// Keeps the queue of a node's writes short while the cluster is overloaded, so that it ends when the load
// does. docs/design/node.md gives the reasons. It has no clock and no socket.

#include "protocol/types.hpp"

#include <optional>

namespace troupe::actors {

/// It judges the load in trials, during which nothing is refused that could still finish. A queue that keeps
/// its length belongs to callers that wait for their replies, and is left alone. One that grows is an
/// overload, and one that shrinks is what an overload has left.
class load_shedder {
 public:
  struct queue {
    std::size_t length = 0;             ///< including the writes in flight
    duration pace{0};                   ///< how often the cluster finishes a write
    std::optional<duration> first_wait; ///< absent if no write waits for its number
  };

  /// @param target_delay  how long a write may wait in any case
  explicit load_shedder(duration target_delay) : target_delay_(target_delay) {}

  /// The queue is more than the timeout or the memory allows. Once is only a burst.
  void on_overflow(instant now);
  /// Returns whether to refuse all writes that wait. Call whenever the queue has changed.
  bool must_empty(const queue& current, instant now);

 private:
  struct trial {
    /// By then, the callers that were refused before the trial have come back.
    instant settled_at;
    bool is_overloaded = false; ///< otherwise, only a further overflow counts
    std::optional<std::size_t> settled_length{};
    bool has_failed = false;
    instant empty_since = never;
  };

  void begin_trial(bool is_overloaded, instant now);

  duration target_delay_;
  std::optional<trial> trial_;
};

} // namespace troupe::actors
