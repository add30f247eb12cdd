#pragma once
// Sends committed entries to the router against credit, so that a slow state machine cannot grow a mailbox.

#include "actors/messages.hpp"
#include "actors/runtime/credit_window.hpp"

#include <deque>
#include <optional>
#include <variant>

namespace troupe::actors {

/// Keeps the messages whose order the router relies on: a read is ready once all earlier commits are applied.
/// Queued entries are shared with the Raft log, which holds them anyway until they are applied.
class commit_queue {
 public:
  using message = std::variant<committed, install_snapshot, reads_ready, lease_expired>;
  static constexpr std::size_t default_window_bytes = 4 << 20;
  /// Added to the size of each entry, so that the window also limits the number of small entries.
  static constexpr std::size_t entry_overhead_bytes = 256;

  explicit commit_queue(std::size_t window_bytes) : window_(window_bytes) {}

  void push(committed commit);
  /// Drops the queued entries and snapshots that this snapshot replaces.
  void push(install_snapshot snapshot);
  void push(reads_ready reads);
  /// The next message that may be sent. Call until it returns nullopt after each `push` and `return_credit`.
  std::optional<message> pop();
  void return_credit() { window_.return_credit(); }

 private:
  committed take_entries();

  credit_window window_;
  std::deque<message> queue_;
  std::size_t sent_entries_ = 0; ///< of the first message in the queue
  bool router_may_hold_lease_ = false;
};

} // namespace troupe::actors
