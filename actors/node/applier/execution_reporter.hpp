#pragma once
// Decides when to tell each node how far its writes have been executed, and measures what they cost. Its
// router needs that for its `write_window`. It has no clock.

#include "actors/node/messages.hpp"

#include <map>

namespace troupe::actors {

/// A report for every write would double the messages. So a node is told of its first writes in a period at
/// once, and then ever more rarely, but before its window can run dry.
class execution_reporter {
 public:
  /// An entry has been applied.
  /// @param time  since it was first in the queue, so including the other work that went before it
  void on_entry(duration time) { current_.time += time; }
  /// @param bytes  of the command and its reply
  void on_executed(replica_id node, const write_sequence& write, std::size_t bytes);
  /// A snapshot has brought the node's session this far.
  void on_loaded(replica_id node, session_id session, std::uint64_t number);
  /// One of this node's own writes has been skipped.
  void on_skipped(replica_id self, std::uint64_t number);

  /// Returns what is due, which may be nothing.
  execution_report take_report() { return take(false); }
  /// Returns all that has not been reported, and begins the next period. Call several times per second.
  execution_report end_period();

 private:
  struct origin {
    session_id session;
    std::uint64_t number = 0;
    std::size_t unreported = 0, unreported_bytes = 0;
    std::size_t in_period = 0, in_last_period = 0;
    bool is_due = false;
  };
  struct period {
    duration time{0};
    std::int64_t writes = 0;
  };

  duration cost_per_write() const;
  execution_report take(bool is_all_due);

  std::map<replica_id, origin> origins_;
  std::vector<std::uint64_t> skipped_;
  period current_, last_;
};

} // namespace troupe::actors
