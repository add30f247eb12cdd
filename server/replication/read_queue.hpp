#pragma once
// Holds the reads of a node's clients until the node has applied their read index (thesis 6.4).

#include "server/replication/requester.hpp"

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::replication {

/// Groups reads by the request for their read index. One read_index_request covers all reads queued before
/// it. Later reads wait for the next request, because the pending response may miss writes that committed
/// before they arrived.
class read_queue {
 public:
  struct read {
    pending_request request;
    instant arrived_at;
    wall_time delayed_at = max_wall_time; ///< the log time at which it first waited for an expiry
  };

  /// @param initial_id  request ids count up from here; see initial_request_id()
  explicit read_queue(std::uint64_t initial_id) : last_request_id_(initial_id) {}

  void add(pending_request request, instant now);
  bool is_empty() const { return reads_per_client_.empty(); }
  /// Whether a read of the same client is queued.
  bool has_read_of(const requester& from) const {
    return !is_empty() && reads_per_client_.contains(client_of(from));
  }

  /// For tests: all queued reads, oldest first.
  std::vector<const pending_request*> requests() const;

  /// Returns the id of a new request, or nullopt if no read is waiting or a request is already pending.
  std::optional<std::uint64_t> start_request();
  /// The id of the pending request, if any. A retransmission reuses it, so a slow response still counts.
  std::optional<std::uint64_t> pending_id() const;
  /// Requeues the reads of the pending request, after a rejection or a leader change.
  void abandon_request();
  void on_read_index(std::uint64_t id, log_index read_index);

  /// Calls `try_serve` for each read whose read index is at most `applied`. A read stays queued if it returns
  /// false.
  void serve(log_index applied, const std::function<bool(read&)>& try_serve);
  /// Removes and returns a client's reads in order, so that they cannot observe its later writes.
  std::vector<pending_request> take_for_client(std::uint64_t client);
  std::vector<pending_request> take_timed_out(instant before);
  /// Calls `predicate` once for each read, oldest first, whether or not it has its read index.
  std::vector<pending_request> take_if(const std::function<bool(const read&)>& predicate);

 private:
  void untrack(const pending_request& request);

  using list = std::list<read>;
  struct confirmed_batch {
    log_index read_index;
    list reads;
  };

  list ready_; ///< read index applied; may still wait for log time to advance
  std::list<confirmed_batch> confirmed_;
  list requested_;
  list waiting_;
  std::uint64_t last_request_id_;
  std::unordered_map<std::optional<std::uint64_t>, std::size_t> reads_per_client_;
};

} // namespace troupe::replication
