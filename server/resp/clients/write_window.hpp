#pragma once
// Flow control for the writes of a node's clients. See server/docs/design/writes.md.

#include "server/resp/limits.hpp"
#include "server/resp/requests.hpp"

#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace troupe::resp {

/// Decides whether a connection's next write may go to the router.
///
/// The order of the log is final, so a request waits for all writes that have entered it earlier, until its
/// own node has applied them. The only way to keep that wait short is to keep the writes of a bulk job
/// outside, in the client's socket, until the slowest node is nearly ready for them.
///
/// A connection has a small allowance for writes that await their replies, which is all that an interactive
/// client needs. Writes beyond it are *counted*: they share one window, and stay in it after their replies,
/// until every pacing node has applied them. A full window closes, and opens again when half of it is free,
/// so that the writes leave in batches. Connections then take turns. One with nothing counted never waits.
///
/// All amounts are in the unit of `write_cost`, which is about a byte.
class write_window {
 public:
  explicit write_window(window_limits limits) : limits_(limits), size_(limits.min_size) {}

  /// Returns whether the client's next write may go. If not, queues the client until `take_turn` returns it.
  /// @param load  the cost of that write, plus what the client has used of its allowance
  bool admit(std::uint64_t client, std::size_t load) {
    return shares_.empty() || admit_or_queue(client, load);
  }
  /// Whether such a write is within the client's allowance. Otherwise pass it to `count`.
  bool fits_allowance(std::uint64_t client, std::size_t load) const {
    return load + (shares_.empty() ? 0 : counted_for(client)) <= limits_.allowance;
  }
  void count(cluster::request_key key, std::size_t cost);

  /// Call when any request has its reply or has blocked, also if it has failed or its client has gone.
  /// @param applied  this node's applied index by then
  void on_reply(cluster::request_key key, log_index applied) {
    if (unanswered_ > 0)
      mark_answered(key, applied);
  }
  /// Releases the writes that all pacing nodes have applied, and adapts the size to the time of a commit.
  void on_progress(const write_pace& pace);

  /// Returns the next waiting client that may write again, if there is one. It may have gone.
  std::optional<std::uint64_t> take_turn();
  /// Ends the wait of all clients, and returns them.
  std::vector<std::uint64_t> take_waiting();

  window_demand demand() const;
  std::size_t size() const { return size_; }
  std::size_t used() const { return used_; }
  std::size_t waiting_clients() const { return turns_.size(); }
  /// How often a write has had to wait.
  std::uint64_t waits() const { return last_turn_; }

 private:
  struct unanswered_write {
    std::uint64_t ticket;
    std::size_t cost;
  };
  /// The counted writes of one client.
  struct share {
    std::size_t cost = 0;
    std::deque<unanswered_write> unanswered;
    std::uint64_t turn = 0; ///< its key in `turns_`; 0: it does not wait
  };
  struct answered_writes {
    log_index applied;
    std::uint64_t client;
    std::size_t cost;
  };

  bool admit_or_queue(std::uint64_t client, std::size_t load);
  std::size_t counted_for(std::uint64_t client) const;
  void mark_answered(cluster::request_key key, log_index applied);
  void release(const answered_writes& writes);
  std::uint64_t end_first_wait();

  window_limits limits_;
  std::size_t size_;
  std::size_t used_ = 0;
  std::size_t unanswered_ = 0; ///< part of `used_`
  bool is_open_ = true;
  std::map<std::uint64_t, share> shares_;        ///< by client; none is empty
  std::deque<answered_writes> answered_;         ///< in the order of their indexes
  std::map<std::uint64_t, std::uint64_t> turns_; ///< the waiting clients, in order
  std::deque<std::uint64_t> released_;           ///< have waited, and have nothing counted any more
  std::uint64_t last_turn_ = 0;
};

} // namespace troupe::resp
