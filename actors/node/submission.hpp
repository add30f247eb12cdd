#pragma once
// A call of the application, from `node::submit` or one of its siblings until it has its answer.

#include "actors/node/types.hpp"
#include "protocol/node_messages.hpp"

#include <atomic>

namespace troupe::actors {

/// Numbers the requests of one start of a node, in the order of their submission.
using request_ticket = std::uint64_t;

/// The id under which other nodes and traces know a request. Its MID is unique in the cluster.
request_id make_request_id(replica_id node, session_id session, request_ticket ticket);

/// The part of the application that waits for the answer to a request. The applier's reply races with the
/// router's timeout, and with the end of the node. The first to `claim` the caller answers it, on its own
/// thread.
class caller {
 public:
  virtual ~caller() = default;

  /// Returns true only once. `deliver` must follow.
  bool claim() { return !is_claimed_.exchange(true); }
  bool is_claimed() const { return is_claimed_; }
  virtual void deliver(reply result) = 0;
  /// Only for `compare_states`, which gets a reply instead if it fails.
  virtual void deliver_comparison(state_comparison /*result*/) {} // NOLINT(performance-*)

  void answer(reply result) {
    if (claim())
      deliver(std::move(result));
  }

  std::string mid; ///< of the request, once a `node_runtime` has accepted it; `deliver` adds it to the reply

 private:
  std::atomic<bool> is_claimed_ = false;
};
using caller_ptr = std::shared_ptr<caller>;

/// Where the applier sends a backup. Thread-safe.
class backup_sink {
 public:
  virtual ~backup_sink() = default;
  /// Whether it takes a further part now.
  virtual bool has_room() const = 0;
  /// Whether it wants no further part, because it has failed.
  virtual bool has_failed() const = 0;
  /// Discards all earlier parts.
  virtual void restart() = 0;
  virtual void write(std::string part) = 0;
  /// One of these two ends the backup.
  virtual void complete(log_index index) = 0;
  virtual void fail(std::string reason) = 0;
};

/// The work of `with_state` or `backup`, which waits for its turn like a read. The applier claims the caller
/// before it begins, so no function runs after a timeout. The caller of a backup gets `ok` once that has
/// begun.
struct state_task {
  // It has one of these. Only the thread that has claimed the caller may use them.
  state_function function{};
  std::shared_ptr<backup_sink> backup{};
};
using state_task_ptr = std::shared_ptr<state_task>;

struct submission {
  troupe::command command = {};
  bool is_read = false;
  freshness wanted = freshness::linearizable; ///< of a read
  // At most one of these takes the place of the command.
  std::optional<admin_operation> admin = {};
  state_task_ptr task = {};                   ///< it counts as a read
  std::optional<std::string> transferee = {}; ///< the argument of `transfer_leadership`
  bool is_snapshot = false;

  caller_ptr caller = {};
  instant submitted_at = {};    ///< on the node's clock. It must not be before that of an earlier submission
  bool follows_refusal = false; ///< the node has just refused another request, because too many were pending
  // The `node_runtime` fills these in.
  request_ticket ticket = 0;
  instant deadline = {};
  request_id id = {};
  TROUPE_FIELDS("submission", id, command, is_read, admin);
};

/// A request that the router has given up.
struct failed_request {
  request_ticket ticket = 0;
  caller_ptr caller; ///< null for an administrative operation, which the supervisor answers
  reply result;
};

inline constexpr const char* write_cannot_be_stale =
    "the command is a write, and only a read can have freshness::stale";

/// Why a request has timed out while it waited for the leader.
constexpr const char* timeout_reason(replica_id leader) {
  return leader == no_replica ? "timed out: this node knows no leader"
                              : "timed out: the leader has not answered in time";
}

} // namespace troupe::actors
