#pragma once
// The requests of this node's own clients, from their arrival until their reply.

#include "server/replication/commit_timer.hpp"
#include "server/replication/core.hpp"
#include "server/replication/request_timer.hpp"
#include "server/replication/staleness_bound.hpp"
#include "server/router/clients/blocked_requests.hpp"
#include "server/router/clients/data_exports.hpp"
#include "server/router/clients/element_returner.hpp"
#include "server/router/clients/pop_returner.hpp"
#include "server/router/clients/publication_relay.hpp"
#include "server/router/monitoring/disk_monitor.hpp"

#include <map>
#include <unordered_map>

namespace troupe::router {

/// A write is forwarded to the leader, and answered when this node applies it. A read waits until its
/// client's earlier writes are applied and the applied index has reached the read index (Raft thesis 6.4).
/// Clients stay connected across leader changes, and their commands execute exactly once and in order.
class client_service {
 public:
  /// Receives the reply to an internal request. Called exactly once, at the latest after the request timeout
  /// if nothing commits. That may be during `start_internal`, or while an entry is applied, so it must not
  /// start a request.
  using reply_handler = std::function<void(cluster::typed_reply)>;

  client_service(const context& node, state_machine& state, replication::core& replicator,
                 const disk_monitor& disk, const member_table& members);

  // ---- requests

  /// Adopts the front end's settings. Returns whether it has removed expired keys, which CLIENT PAUSE had
  /// kept.
  bool configure(const resp::router_settings& settings);
  void submit(cluster::store_request request);
  /// Begins a read or a write for another part of the router.
  void start_internal(cluster::operation operation, reply_handler on_reply);
  /// See `resp::read_barrier_request`.
  void start_barrier();
  void start_export(const resp::export_request& request);
  /// Logs what the clients of another shard have published.
  void start_relayed(cluster::forwarded_publications message);
  void unblock(const resp::unblock_request& request);
  /// See `resp::abandon_request`.
  void abandon(cluster::request_key key);
  /// Abandons the blocking commands with an attempt in the outbox whose clients have left.
  void abandon_departed();
  void cancel(cluster::request_key key);
  void pause_reads(const resp::pause_reads& request);

  /// Serves the queued reads that may be served, and retries the blocked commands whose keys are ready. Call
  /// when a read index has arrived or entries have been applied.
  void serve_waiting();
  /// Retries the blocked commands whose keys are ready. Call after a batch of requests.
  void retry_blocked();

  // ---- applying the log

  /// Serves the reads that must not see the next write. Returns what this node needs from that write.
  /// @param own_id  its id if it belongs to this node's session, or else null
  store::output_options before_apply(const cluster::write_id* own_id, wall_time entry_time);
  /// Passes on the write's events, and completes the requests that waited for it. Takes `applied.result`.
  void after_apply(const cluster::write_id* own_id, applied_entry& applied);
  /// Call before the first write of each entry is applied.
  void before_entry(const raft::entry& entry) {
    commit_time_.on_entry(entry.term, raft::encoded_bytes(entry.payload), context_.now());
  }
  void on_batch_applied();
  /// Removes some expired keys, despite CLIENT PAUSE, and passes on their events. Returns whether any were
  /// due.
  bool reclaim_expired();
  void before_snapshot_load();
  void after_snapshot_load();
  /// See `core::on_state_changed`.
  void on_state_changed();

  void on_tick();
  instant next_deadline();
  /// When `on_tick` next looks for requests that have timed out, or `never`.
  instant next_timeout_check() const { return next_timeout_check_; }

  replication::request_timer& timer() { return timer_; }
  data_exports& exports() { return exports_; }
  const data_exports& exports() const { return exports_; }
  pop_returner& pops() { return pops_; }
  element_returner& elements() { return elements_; }
  publication_relay& relay() { return relay_; }
  const withheld_replies& withheld() const { return withheld_; }
  const blocked_requests& blocked() const { return blocked_; }
  /// Latency of writes, from arrival until they are applied here.
  const histogram& write_latency() const { return write_latency_; }
  /// The same for the fastest recent write that had no other ahead of it; 0 if there has been none.
  duration commit_time() const { return commit_time_.value(); }
  /// For how long the oldest forwarded write has waited to be applied; 0 if there is none.
  duration longest_write_wait() const {
    return outbox_.has_in_flight() ? context_.now() - outbox_.front().arrived_at : duration(0);
  }
  /// The reads that have been served without a read index because their client accepts stale ones.
  std::uint64_t stale_read_count() const { return stale_read_count_; }

 private:
  using pending_request = replication::pending_request;

  // ---- client_service.cpp

  void start(pending_request request);
  void start_write(pending_request request);
  void complete(const replication::requester& from, store::result result,
                response_builder::reply_kind kind = response_builder::reply_kind::read);
  store::output_options output_options(bool needs_reply) const;
  bool has_left(cluster::request_key key) const;
  void publish_users();
  void check_shard();
  void fail_if_unavailable();
  /// Fails the requests that arrived before `cutoff`.
  void fail_pending(instant cutoff);
  void fail(replication::outbox::write pending, bool may_take_effect);

  // ---- client_reads.cpp

  void start_read(pending_request request, instant arrived_at);
  std::vector<pending_request>* park_queued_reads(std::uint64_t client);
  bool can_read() const;
  bool try_lease_read(const pending_request& request);
  void serve_reads();
  store::result read(const pending_request& request, wall_time time);
  bool needs_expiry(const pending_request& request, wall_time time) const;
  void serve_reads_before_next_write(wall_time write_time);
  std::vector<pending_request> take_reads_before_next_write();
  void renew_staleness_bound();
  /// Serves or refuses the read. Returns false if it has to wait, or must be linearizable.
  bool try_stale_read(const pending_request& request);
  void serve_stale_reads();

  const context& context_;
  state_machine& state_;
  replication::core& replication_;
  const disk_monitor& disk_;
  const member_table& members_;
  response_builder& responses_ = context_.responses;
  replication::outbox& outbox_ = replication_.writes.outbox();
  replication::read_queue& reads_ = replication_.reads.queue();

  resp::router_settings settings_;
  withheld_replies withheld_{state_.keyspace(), responses_};
  blocked_requests blocked_{state_.keyspace(), responses_, withheld_};
  pop_returner pops_{context_, replication_.writes};
  element_returner elements_{context_, outbox_, pops_};
  publication_relay relay_{context_.setup.session};
  data_exports exports_{context_, state_};
  std::unordered_map<std::uint64_t, reply_handler> handlers_; ///< by `requesters::internal::id`
  std::uint64_t last_handler_id_ = 0;
  cluster::shard_state_ptr shard_;  ///< as of `check_shard`
  bool has_replayed_users_ = false; ///< see `publish_users`

  std::map<std::uint64_t, std::vector<pending_request>> paused_reads_; ///< for each paused client

  replication::staleness_bound staleness_{context_.setup.options.max_staleness};
  bool has_queued_stale_reads_ = false; ///< may remain true after they have left `reads_`
  std::uint64_t stale_read_count_ = 0;
  wall_time latest_read_time_; ///< in log time

  replication::request_timer timer_{context_.config.request_timeout};
  instant next_timeout_check_ = never;
  std::vector<instant> arrivals_; ///< of the writes applied since `on_batch_applied`
  histogram write_latency_;
  replication::commit_timer commit_time_;
};

} // namespace troupe::router
