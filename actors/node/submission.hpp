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

/// What the writes of one `submit_stream` share. Only the thread of Raft uses it.
struct write_stream {
  bool has_failed = false; ///< one has had no effect, so no later one may have any
};

struct write_call {
  troupe::command command;
  std::shared_ptr<write_stream> stream{}; ///< null for any other write
  bool follows_refusal = false; ///< the node has just refused another write, because too many were pending
};
struct read_call {
  troupe::command command;
  freshness wanted = freshness::linearizable;
};
struct task_call {
  state_task_ptr task;
  freshness wanted = freshness::linearizable;
};
struct transfer_call {
  std::string to; ///< a member's name; empty for any fit one
};
struct snapshot_call {};

struct submission {
  std::variant<write_call, read_call, task_call, admin_operation, transfer_call, snapshot_call> call;
  caller_ptr caller = {};
  instant submitted_at = {}; ///< on the node's clock. It must not be before that of an earlier submission
  // The `node_runtime` fills these in.
  request_ticket ticket = 0;
  instant deadline = {};
  request_id id = {};

  /// Null if it is another kind of call.
  template <class Call>
  auto* as(this auto& self) {
    return std::get_if<Call>(&self.call);
  }
  /// Null unless it is a write or a read.
  const troupe::command* command() const;
  std::size_t command_bytes() const { return command() ? command()->total_bytes() : 0; }
  /// The call of `remove_member`, or null.
  auto* removal(this auto& self) { return std::get_if<remove_member>(self.template as<admin_operation>()); }
  /// Whether it waits for its turn as a read, which a task does too.
  bool is_read() const { return as<read_call>() || as<task_call>(); }
  bool is_stale() const;
  /// Call this when it is refused.
  void end_stream() const;
};

/// Estimates the memory of a pending request.
std::size_t pending_bytes_of(const command* cmd);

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
