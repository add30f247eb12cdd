#pragma once
// Puts back the elements that the store does not hold for this node (server/docs/design/clients.md): those of
// a pop that does not block and has timed out, and those of any pop that the previous run has not answered.

#include "server/router/clients/pop_returner.hpp"
#include "server/router/clients/popped_elements.hpp"

namespace troupe::router {

class element_returner {
 public:
  /// Takes over what the previous run has saved.
  /// @param pops  counts and logs the returns
  element_returner(const context& node, replication::outbox& outbox, pop_returner& pops);

  /// Whether the next write needs `before_write` and `after_write`. That is so only after a fault.
  bool is_watching() const { return outbox_.has_timed_out_write() || !owed_.empty() || inherited_; }
  /// Returns whether `after_write` needs the reply. Call both while the write is still in the outbox.
  bool before_write(const cluster::log_payload& write, log_index index);
  void after_write(const cluster::log_payload& write, log_index index, const applied_entry& applied);
  /// Call when a write has left the outbox without being forwarded.
  void on_refused(const replication::outbox::write& pending);
  /// Call when a snapshot has replaced a write. A return may have succeeded, and so is not repeated.
  void on_skipped(const replication::outbox::write& pending);
  /// Proposes the returns that are due. Call after a batch of entries or a snapshot, and once per second.
  void advance();
  /// Returns what the next run must know, if anything. The node must apply nothing afterwards.
  std::optional<saved_pops> save() const;

 private:
  /// Whether the entry is one that the previous run had applied.
  bool is_replayed(log_index index) const { return inherited_ && index <= inherited_->applied; }
  /// The write in the outbox that the payload stands for, or null.
  const replication::outbox::write* find_own(const cluster::write_id& id) const;
  bool is_inherited(const cluster::write_id& id) const;
  void before_session_ends(const cluster::member& self);
  void check_inheritance();
  void on_result(std::uint64_t attempt, const cluster::outcome& outcome);
  void retry_later(std::uint64_t attempt);
  void forget(std::uint64_t attempt);
  void follow_databases(const cluster::operation& op, cluster::database_index database,
                        const cluster::outcome& outcome);
  void follow_command(store::arg_span args, cluster::database_index database);
  void discard_unreturnable();
  void propose(cluster::caller caller);
  const store::keyspace_state& keys() const { return context_.state.keyspace().state(); }

  const context& context_;
  replication::outbox& outbox_;
  pop_returner& pops_;
  /// Until this run has a session. Its `owed` has moved to `owed_`, where `attempt` stays a sequence number.
  std::optional<saved_pops> inherited_;
  std::vector<popped_elements> owed_;    ///< the oldest pop first
  std::optional<observed_pop> observed_; ///< from `before_write` to `after_write`
  std::uint64_t last_attempt_ = 0;
  instant retry_at_{};
};

} // namespace troupe::router
