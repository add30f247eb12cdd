#pragma once
// Sends committed entries to the router against credit, so that a slow state machine cannot grow a mailbox.

#include "actors/messages.hpp"
#include "actors/runtime/credit_window.hpp"
#include "protocol/raft/log.hpp"

#include <deque>
#include <optional>
#include <variant>

namespace troupe::actors {

/// Keeps the messages whose order the router relies on: a read is ready once all earlier commits are applied.
/// A backlog is queued by index and read from the log when its turn comes, so that the log can evict it.
class commit_queue {
 public:
  using message = std::variant<committed, install_snapshot, reads_ready, lease_expired>;
  static constexpr std::size_t default_window_bytes = 4 << 20;

  /// @param log  must outlive this object
  /// @param window_bytes  in `raft::memory_bytes`, so that it also limits the number of small entries
  commit_queue(const raft::log& log, std::size_t window_bytes) : log_(log), window_(window_bytes) {}

  void push(committed commit);
  /// Queues committed entries of the log whose clients need no reply.
  void push(log_index first, log_index last);
  /// Drops the queued entries and snapshots that this snapshot replaces.
  void push(install_snapshot snapshot);
  void push(reads_ready reads);
  /// The next message that may be sent. Call until it returns nullopt after each `push` and `return_credit`,
  /// and regularly, in case the log could not be read. Propagates the exceptions of `raft::log::slice`.
  std::optional<message> pop();
  void return_credit() { window_.return_credit(); }

 private:
  struct entry_range {
    log_index first, last;
  };
  using queued_item = std::variant<committed, entry_range, install_snapshot, reads_ready>;

  bool read_range();
  committed take_entries();

  const raft::log& log_;
  credit_window window_;
  std::deque<queued_item> queue_;
  std::size_t sent_entries_ = 0; ///< of the first message in the queue
  bool router_may_hold_lease_ = false;
};

} // namespace troupe::actors
