#pragma once
// Returns the held pops that no front end will settle (server/docs/design/clients.md): those whose reply this
// node cannot produce, and on the leader those of a silent member that may be redelivered.

#include "server/replication/write_forwarder.hpp"
#include "server/router/context.hpp"

#include <map>
#include <set>

namespace troupe::router {

class pop_returner {
 public:
  /// A member is silent after this many checks without progress. Counting checks instead of time means that
  /// this node's own pause makes no peer look silent.
  static constexpr unsigned max_silent_checks = 10;

  pop_returner(const context& node, replication::write_forwarder& writes) : context_(node), writes_(writes) {}

  /// Call when this node applies a pop of its own session.
  /// @param has_reply  false if the client has already been told of a timeout
  void on_held(cluster::pop_id id, bool has_reply);
  /// Call when the front end asks to return these pops. Its request may time out.
  void on_given_back(std::span<const cluster::pop_id> ids) { unanswered_.insert(ids.begin(), ids.end()); }
  /// The pops of this session that must return, including those that this node has not applied yet.
  unanswered_pops unanswered() const;
  /// Marks the new pops of this session as unanswered. A snapshot has the pops of the entries that it
  /// replaces, but not their replies.
  void after_snapshot_load();
  /// Returns the pops that have become unanswered, without waiting for `check`.
  void on_batch_applied() {
    // A write that has timed out may be another pop, and only pops that return together keep their order.
    if (has_new_unanswered_ && !writes_.outbox().has_timed_out_write())
      propose_return({});
  }
  /// Counts and logs the returned elements, and warns of those that could not be returned.
  void on_events(const std::vector<store::event>& events);
  void on_returned(const store::elements_returned& returned);
  void log_discarded(const store::elements_discarded& lost, std::string_view reason) const;
  /// The elements that have returned since this node started, without those of its log replay.
  std::uint64_t returned_count() const { return returned_count_; }
  void on_report(replica_id from, log_index applied);
  /// Call once per second.
  void check();

 private:
  struct peer_progress {
    log_index applied;
    unsigned silent_checks = 0;
  };

  void log_returned();
  std::string_view log_prefix() const;
  /// Proposes to return these pops, and the unanswered ones.
  void propose_return(std::vector<cluster::pop_id> ids);
  /// Counts a check, and returns the sessions of the members that have been silent for too long.
  std::set<std::string_view> count_silence();
  const store::held_pops& held() const { return context_.state.keyspace().state().pops; }

  const context& context_;
  replication::write_forwarder& writes_;
  std::map<replica_id, peer_progress> peers_;
  std::set<cluster::pop_id> unanswered_;
  bool has_new_unanswered_ = false; ///< since `propose_return`
  cluster::pop_id last_own_ = 0;
  std::uint64_t returned_count_ = 0;
  store::elements_returned unlogged_; ///< their sum, and the latest key
  instant next_line_at_{};
};

} // namespace troupe::router
