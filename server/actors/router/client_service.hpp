#pragma once
// The requests of this node's own clients, from their arrival until their reply.

#include "server/actors/router/blocked_requests.hpp"
#include "server/actors/router/busy_meter.hpp"
#include "server/actors/router/data_exports.hpp"
#include "server/actors/router/disk_monitor.hpp"
#include "server/actors/router/shards/publication_relay.hpp"
#include "server/actors/router/timekeeper.hpp"
#include "server/actors/router/write_forwarder.hpp"
#include "server/cluster/read_lease.hpp"
#include "server/cluster/read_queue.hpp"
#include "server/cluster/staleness_bound.hpp"

namespace troupe::actors {

/// A write is forwarded to the leader, and answered when this node applies it. A read waits until its
/// client's earlier writes are applied and the applied index has reached the read index (Raft thesis 6.4).
/// Clients stay connected across leader changes, and their commands execute exactly once and in order.
class client_service {
 public:
  client_service(const router_context& context, server_state_machine& state, const timekeeper& time,
                 const disk_monitor& disk, const busy_meter& busy);

  response_builder& responses() { return responses_; }
  blocked_requests& blocked() { return blocked_; }
  withheld_replies& withheld() { return withheld_; }
  publication_relay& relay() { return relay_; }
  data_exports& exports() { return exports_; }
  write_forwarder& writes() { return writes_; }
  cluster::read_lease& lease() { return lease_; }
  /// Latency of writes, from arrival until they are applied here.
  const histogram& write_latency() const { return write_latency_; }
  /// For how long the oldest forwarded write has waited to be applied; 0 if there is none.
  duration longest_write_wait() const {
    return writes_.outbox().has_in_flight() ? context_.now() - writes_.outbox().front().arrived_at
                                            : duration(0);
  }
  /// The reads that have been served without a read index because their client accepts stale ones.
  std::uint64_t stale_read_count() const { return stale_read_count_; }
  /// False while the front end cannot take the replies and events of further entries.
  bool has_room() const { return responses_.has_room(); }

  void configure(const resp::router_settings& settings);
  void submit(cluster::store_request request, instant now);
  /// Begins a read or a write that does not block.
  void start(cluster::pending_request request, instant now);
  /// Retries blocked requests, serves reads, and sends to the leader what is due. Returns whether the caller
  /// must call it again.
  bool advance();

  /// Serves the reads that must not see the next write. Returns what this node needs from that write.
  /// @param own_id  its id if it belongs to this node's session, or else null
  store::output_options before_apply(const cluster::write_id* own_id, wall_time entry_time);
  /// Passes on the write's events, and completes the requests that waited for it. Takes `applied.result`.
  void after_apply(const cluster::write_id* own_id, applied_entry& applied);
  void on_batch_applied(instant now);
  void before_snapshot_load();
  void after_snapshot_load();

  void on_leader_changed();
  void on_read_index(const cluster::read_index_response& response);
  void on_reads_rejected() { reads_.abandon_request(); }

  void on_tick();
  instant next_deadline();

  output_queue<to_router, coordinator_reply, stop_node> output;

 private:
  void check_session();
  void start_read(cluster::pending_request request, instant arrived_at);
  bool can_read() const { return responses_.has_room() && !busy_.must_yield() && !state_.loading(); }
  bool try_lease_read(const cluster::pending_request& request);
  void serve_reads();
  void serve_reads_before_next_write(wall_time write_time);
  std::vector<cluster::pending_request> take_reads_before_next_write();
  void request_read_index(std::uint64_t id);
  store::result read(const cluster::pending_request& request, wall_time time);
  bool needs_expiry(const cluster::pending_request& request, wall_time time) const;
  store::output_options output_options(bool needs_reply) const;

  /// Serves or refuses the read. Returns false if it has to wait, or must be linearizable.
  bool try_stale_read(const cluster::pending_request& request);
  void serve_stale_reads();
  void renew_staleness_bound();

  void publish_users();
  void check_shard();
  void complete(const cluster::requester& from, store::result result,
                response_builder::reply_kind kind = response_builder::reply_kind::read);
  /// Fails the requests that arrived before `cutoff`.
  void fail_pending(instant cutoff);
  void fail(cluster::outbox::write pending, bool may_take_effect);

  const router_context& context_;
  server_state_machine& state_;
  const timekeeper& time_;
  const disk_monitor& disk_;
  const busy_meter& busy_;
  resp::router_settings settings_;
  response_builder responses_;
  withheld_replies withheld_{state_.keyspace(), responses_};
  blocked_requests blocked_;
  publication_relay relay_{context_.setup.session};
  cluster::shard_state_ptr shard_; ///< as of `check_shard`
  data_exports exports_{context_, state_, responses_};
  write_forwarder writes_;
  cluster::read_queue reads_;
  cluster::read_lease lease_{context_.now,
                             context_.host.boot_clock ? context_.host.boot_clock : context_.now};
  instant read_index_sent_at_;
  cluster::staleness_bound staleness_{context_.setup.options.max_staleness};
  bool has_queued_stale_reads_ = false; ///< may remain true after they have left `reads_`
  std::uint64_t stale_read_count_ = 0;
  wall_time latest_read_time_;      ///< in log time
  bool has_replayed_users_ = false; ///< see `publish_users`
  instant last_applied_at_;         ///< when an entry or a snapshot was last applied
  instant next_timeout_check_ = never;
  std::vector<instant> arrivals_; ///< of the writes applied since `on_batch_applied`
  histogram write_latency_;
};

} // namespace troupe::actors
