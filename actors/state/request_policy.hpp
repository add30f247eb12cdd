#pragma once
// What the router leaves to a collaborator: executing requests, and recognizing those that were executed
// before. reply_cache_policy.hpp is that of a replica.

#include "actors/runtime/host.hpp"
#include "actors/state/replicated_state.hpp"
#include "actors/state/wrapped_state.hpp"

namespace troupe::actors {

/// A request that the router has to get to Raft.
struct routed_request {
  request_id id;
  troupe::command command;     ///< empty for a write
  raft::entry_data entry = {}; ///< what a write puts into the log; empty for a read
  bool is_read() const { return entry.size() == 0; }
};

/// The router, as its policy sees it.
class router_context {
 public:
  virtual instant time() = 0;
  virtual const raft::soft_state& soft_state() const = 0;
  /// How far the log has been applied.
  virtual const replicated_state& progress() const = 0;
  /// Once this is true, the state machine must not be called any more, and may lack committed entries.
  virtual bool is_stopping() const = 0;
  virtual void log(log_level level, const std::string& line) = 0;

  /// Routes a request, unless it is pending already. Precondition: it is no write that has been executed.
  virtual void accept(routed_request request) = 0;
  virtual bool is_pending(const request_id& id) const = 0;
  /// Whether this replica has passed the write to Raft, and it may still commit.
  virtual bool is_proposed(const request_id& id) = 0;
  /// Completes a request with a reply.
  virtual void reply(client_reply message) = 0;
  /// Completes a request without one.
  virtual void forget(const request_id& id) = 0;

  /// Proposes an entry that is no request. It is not retried.
  virtual void propose(raft::entry_data entry) = 0;
  /// Takes a snapshot that keeps none of the log, unless one is in progress.
  virtual void compact_log() = 0;
  /// Calls `request_policy::on_message` when `time` reaches the deadline.
  virtual void set_timer(instant deadline, for_policy message) = 0;

 protected:
  ~router_context() = default;
};

/// Owns the replicated state. All functions run in the router's handlers.
class request_policy {
 public:
  virtual ~request_policy() = default;
  /// Called once, before any other function.
  void attach(router_context& owner) { router_ = &owner; }
  virtual wrapped_state& state() = 0;

  /// Applies a committed entry, and replies to its client if `should_reply` is set.
  virtual void apply(const raft::entry& entry, bool should_reply) = 0;
  /// Executes a read on the state as it is.
  virtual client_reply read(const routed_request& request) = 0;
  /// If the write has been executed, completes it with its original reply, and returns true.
  virtual bool reply_to_duplicate(const routed_request& write) = 0;
  /// Whether the router must give up a write whose entry is lost, because a retry could execute it twice.
  /// @param proposed_after  the applied index when it was proposed
  virtual bool is_retry_unsafe(const request_id& /*id*/, log_index /*proposed_after*/) const { return false; }
  /// Whether the leader that sent the current snapshot has replied to this write.
  virtual bool was_replied_by_leader(const request_id& /*id*/) const { return false; }

  /// Creates a parser that must accept a snapshot before that replaces the log. Null if there is none.
  virtual std::unique_ptr<raft::snapshot_reader> make_snapshot_verifier() const { return nullptr; }
  virtual void before_snapshot_load() {}
  virtual void on_snapshot_loaded() {}
  /// A snapshot of this replica has replaced the log, or has failed: for a lack of space, or else for
  /// `replicated_state::verification_error`.
  virtual void on_snapshot_finished(bool /*has_failed*/, bool /*is_out_of_space*/) {}
  virtual void on_role_changed() {}
  virtual void on_message(policy_message& /*message*/) {}
  /// Called after each entry that has been applied, and after each message of the router.
  virtual void after_entry() {}
  virtual void after_message() {}

 protected:
  router_context* router_ = nullptr;
};

} // namespace troupe::actors
