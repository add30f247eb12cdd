#include "actors/router/server_router.hpp"

#include "protocol/cluster/session.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace troupe::actors {

namespace {

using namespace std::chrono_literals;

constexpr std::string_view timeout_error =
    "TIMEOUT No quorum is reachable. This command may or may not take effect.";
constexpr std::string_view cluster_down_error =
    "CLUSTERDOWN No quorum is reachable. This command has had no effect.";
constexpr std::string_view reply_dropped_error =
    "ERR This command was executed, but its reply was dropped: output buffer limit exceeded.";

/// Limits the size of a forward request, so that it does not delay heartbeats for long.
constexpr std::size_t max_forward_bytes = 1 << 20;

} // namespace

server_router::server_router(caf::actor_config& config, actor_handles_ptr actors, cluster::peer_info self,
                             std::string session, std::unique_ptr<cluster::cluster_state> state,
                             server_router_options options, host node_host)
    : actor_base(config, std::move(actors), std::move(node_host)), self_(std::move(self)),
      session_(std::move(session)), options_(options), state_(std::move(state), options.snapshots),
      cluster_(static_cast<cluster::cluster_state&>(state_.machine())) {
  for (const auto& member : cluster_.members())
    configuration_.voters.push_back(member.id);
}

server_router::behavior_type server_router::make_behavior() {
  return {
      [this](const committed& commit) {
        apply(commit);
        flush_batches();
      },
      [this](client_requests& batch) {
        const auto arrived_at = now();
        for (auto& request : batch.list)
          on_request(request, arrived_at);
        flush_batches();
      },
      [this](client_request& request) {
        on_request(request, now());
        flush_batches();
      },
      [this](const install_snapshot& message) {
        on_install_snapshot(message);
        flush_batches();
      },
      [this](const proposal_outcomes& outcomes) {
        for (const auto& outcome : outcomes.list)
          on_proposal_outcome(outcome);
        flush_batches();
      },
      [this](const reads_ready& batch) {
        for (const auto& ready : batch.list)
          on_read_ready(ready);
        flush_batches();
      },
      [this](const reads_rejected& batch) {
        for (const auto& rejected : batch.list)
          pending_read_indexes_.erase(rejected.id); // the requester will retry
        reads_.abandon_request();
        flush_batches();
      },
      [this](const role_changed& change) {
        on_role_changed(change.soft_state);
        flush_batches();
      },
      [this](lease_expired) { lease_until_.reset(); },
      [](leader_contact) {},
      [this](backpressure_released) { flush_batches(); },
      [this](snapshot_tick) { write_snapshot_chunk(); },
      [this](expiry_tick) {
        time_.timers.pop_back();
        if (now() >= time_.next_poll)
          poll_clocks();
        flush_batches();
      },
      [this](flush) { send(actors_->raft, flush{}); },
      [this](timeouts_extended update) { timeout_extension_ = update.extension; },
      [this](from_peer& message) {
        on_peer_message(message);
        flush_batches();
      },
      [this](timeout_tick) {
        timeout_timer_armed_ = false;
        check_timeouts();
        flush_batches();
      },
      [this](const retransmit& timer) {
        if (timer.round == round_)
          retransmit_writes();
        flush_batches();
      },
  };
}

void server_router::flush_batches() {
  update_session();
  propose_deferred();
  publish_log_clock();
  if (soft_state_.leader != no_replica) {
    forward_writes();
    maybe_request_read_index();
  }
  serve_reads();
  if (!replies_.list.empty())
    send(actors_->network, std::exchange(replies_, {}));
  large_reply_bytes_.clear();
  total_large_reply_bytes_ = 0;
  if (!to_peers_.messages.empty())
    send(actors_->peer_network, std::exchange(to_peers_, {}));
  if (!read_requests_.ids.empty() && (leader_ready_ || !is_leader()))
    send(actors_->raft, std::exchange(read_requests_, {}));
  if (!proposals_.requests.empty())
    send(actors_->raft, std::exchange(proposals_, {}));
  publish_members();
  arm_expiry_timer();
  arm_timeout_timer();
}

void server_router::on_role_changed(const raft::soft_state& state) {
  const bool leader_changed = state.leader != soft_state_.leader || state.term != soft_state_.term;
  soft_state_ = state;
  lease_until_.reset();
  if (!leader_changed)
    return;
  leader_ready_ = false;
  deferred_.clear();
  pending_read_indexes_.clear();
  rejected_rounds_.clear();
  time_.is_entry_requested = false;
  if (state.leader == no_replica)
    return;
  poll_clocks();
  retransmit_writes(); // the previous leader may have lost them
  reads_.abandon_request();
}

// ---- local clients

void server_router::on_request(client_request& request, instant now) {
  if (!cluster_.is_read(request.command))
    return outbox_.add(std::move(request), now);
  if (auto* earlier = outbox_.last_write_of(request.id.client))
    earlier->reads.push_back(std::move(request));
  else
    start_read(std::move(request), now);
}

void server_router::start_read(client_request request, instant arrived_at) {
  if (!try_lease_read(request))
    reads_.add(std::move(request), arrived_at);
}

/// Serves a read locally under the leader lease (Raft thesis 6.4.1).
bool server_router::try_lease_read(const client_request& request) {
  const auto time = log_time();
  if (!lease_until_ || cluster_.needs_expiry(request.command, time))
    return false;
  auto reply = cluster_.read(request.command, time);
  if (now() >= *lease_until_) { // checked after the read, during which the lease may have expired
    lease_until_.reset();
    return false;
  }
  queue_reply(request.id, std::move(reply));
  return true;
}

/// Bounds the reply batch: a few kilobytes of commands can produce gigabytes of replies before the connection
/// can apply backpressure.
void server_router::queue_reply(const request_id& id, std::string reply) {
  constexpr std::size_t max_small_reply_bytes = 16 << 10;
  if (reply.size() > max_small_reply_bytes) {
    auto& bytes = large_reply_bytes_[id.client];
    const auto fits = [&](std::size_t used, std::size_t limit) {
      return used == 0 || used + reply.size() <= limit;
    };
    if (!fits(bytes, options_.max_client_reply_batch_bytes) ||
        !fits(total_large_reply_bytes_, options_.max_reply_batch_bytes))
      return replies_.list.push_back(client_fail{id, std::string(reply_dropped_error)});
    bytes += reply.size();
    total_large_reply_bytes_ += reply.size();
  }
  replies_.list.push_back(client_ok{id, std::move(reply)});
}

/// Forwards as many queued writes as the backpressure window allows. Opens this node's session first.
void server_router::forward_writes() {
  if (session_open_)
    return send_to_leader(outbox_.next_batch(options_.backpressure_window));
  const auto* const self_member = cluster_.find(self_.id);
  if (self_member == nullptr || std::exchange(session_opening_, true))
    return;
  send_to_leader({{{session_, "open"},
                   command{".open", to_string(self_.id), self_.name, self_member->session,
                           std::to_string(cluster_.supported_version())}}});
}

void server_router::retransmit_writes() {
  ++round_;
  session_opening_ = false;
  if (session_open_)
    send_to_leader(outbox_.in_flight());
}

void server_router::send_to_leader(std::vector<client_request> writes) {
  if (writes.empty())
    return;
  last_progress_at_ = now();
  if (is_leader())
    return on_forward_request(self_.id, {round_, std::move(writes)});
  cluster::forward_request chunk{round_, {}};
  std::size_t bytes = 0;
  for (auto& pending : writes) {
    const auto write_bytes = pending.command.total_bytes();
    if (!chunk.writes.empty() && bytes + write_bytes > max_forward_bytes) {
      send_to_peer(soft_state_.leader, std::exchange(chunk, {round_, {}}));
      bytes = 0;
    }
    bytes += write_bytes;
    chunk.writes.push_back(std::move(pending));
  }
  send_to_peer(soft_state_.leader, std::move(chunk));
}

/// Only the first rejection in a round triggers a retransmission. It is delayed, because the leader may be
/// applying backpressure.
void server_router::on_forward_rejected(std::uint64_t round) {
  constexpr auto backoff = 10ms;
  if (round == round_ && std::exchange(rejected_round_, round) != round)
    send_at(now() + backoff, actors::retransmit{round});
}

void server_router::maybe_request_read_index() {
  if (const auto id = reads_.start_request())
    request_read_index(*id);
}

void server_router::request_read_index(std::uint64_t id) {
  read_index_sent_at_ = now();
  if (is_leader())
    on_read_index_request({self_.id, id});
  else
    send_to_peer(soft_state_.leader, cluster::read_index_request{id});
}

void server_router::serve_reads() {
  if (reads_.is_empty())
    return;
  reads_.serve(state_.applied(), [&](const client_request& request) {
    const auto time = log_time();
    if (cluster_.needs_expiry(request.command, time))
      return false;
    queue_reply(request.id, cluster_.read(request.command, time));
    return true;
  });
}

void server_router::arm_timeout_timer() {
  constexpr auto tick_interval = 250ms;
  const bool has_pending =
      !outbox_.is_empty() || !reads_.is_empty() || session_opening_ || !stop_reason_.empty();
  if (has_pending && !std::exchange(timeout_timer_armed_, true))
    send_at(now() + tick_interval, timeout_tick{});
}

void server_router::check_timeouts() {
  if (!stop_reason_.empty())
    return host_.fatal(stop_reason_);
  const auto current_time = now();
  if (soft_state_.leader != no_replica) {
    const bool awaiting_leader = outbox_.has_in_flight() || session_opening_;
    if (awaiting_leader &&
        current_time >= last_progress_at_ + options_.retransmit_timeout + timeout_extension_)
      retransmit_writes();
    if (const auto id = reads_.pending_id();
        id && current_time >= read_index_sent_at_ + options_.retransmit_timeout)
      request_read_index(*id);
  }
  if (current_time >= last_applied_at_ + request_timeout())
    fail_pending(current_time - request_timeout());
}

void server_router::fail_pending(instant cutoff) {
  for (auto& pending : outbox_.take_timed_out(cutoff)) {
    const bool may_take_effect = pending.sequence != 0;
    fail_pending(std::move(pending), may_take_effect);
  }
  for (auto& request : reads_.take_timed_out(cutoff))
    replies_.list.push_back(client_fail{std::move(request.id), std::string(cluster_down_error)});
}

void server_router::fail_pending(cluster::outbox::write pending, bool may_take_effect) {
  if (!pending.timed_out)
    replies_.list.push_back(client_fail{std::move(pending.request.id),
                                        std::string(may_take_effect ? timeout_error : cluster_down_error)});
  for (auto& request : pending.reads)
    start_read(std::move(request), pending.arrived_at);
}

// ---- applying the log

void server_router::apply(const committed& commit) {
  const auto started_at = now();
  bool has_local = false;
  for (const auto& entry : commit.entries)
    has_local |= apply(*entry);
  clock_.observe(commit.entries.back()->time, started_at);
  time_.is_entry_requested = false;
  last_applied_at_ = now();
  apply_latency_.add(last_applied_at_ - started_at);
  for (const auto arrival : arrivals_)
    write_latency_.add(last_applied_at_ - arrival);
  arrivals_.clear();
  if (has_local)
    last_progress_at_ = last_applied_at_;
  if (!cluster_.is_version_unsupported() && state_.maybe_begin_snapshot())
    write_snapshot_chunk();
}

void server_router::change_configuration(const raft::configuration& config) {
  configuration_ = config;
  ++configuration_changes_;
}

/// Returns whether the entry originated on this node.
bool server_router::apply(const raft::entry& entry) {
  if (const auto* const config = std::get_if<raft::configuration>(&entry.payload))
    change_configuration(*config);
  const auto* const request = std::get_if<client_request>(&entry.payload);
  const bool is_local = request && request->id.client.starts_with(session_);
  // A read must not see a later write of the same client, so serve such reads just before applying the write.
  // They need no read index: the write was committed after they arrived.
  if (is_local && cluster_.is_next_in_session(request->command, request->id))
    for (const auto& earlier_read : take_reads_before_first_write())
      queue_reply(earlier_read.id,
                  cluster_.read(earlier_read.command, cluster_.needs_expiry(earlier_read.command, entry.time)
                                                          ? wall_time{}
                                                          : entry.time));
  auto reply = state_.apply(entry, is_local);
  // A removed node may still be needed to commit its own removal, which does not require newer commands.
  if (cluster_.is_version_unsupported() && cluster_.find(self_.id) != nullptr)
    stop_on_unsupported_version();
  if (cluster_.checksum_requested()) {
    const bool was_snapshotting = state_.is_snapshotting();
    state_.begin_checksum();
    if (!was_snapshotting)
      send_at(now(), snapshot_tick{});
  }
  if (is_local)
    on_local_write_applied(*request, std::move(reply));
  const auto transferee = cluster_.requested_transferee();
  if (transferee != no_replica && transferee != self_.id && is_leader() && entry.term == soft_state_.term)
    send(actors_->raft, transfer_leadership{transferee});
  if (cluster_.replaced() != no_replica && is_leader() && entry.term == soft_state_.term)
    log_replacement(cluster_.replaced());
  return is_local;
}

void server_router::stop_on_unsupported_version() {
  host_.fatal(
      fmt::format("this binary supports version {}, but the cluster uses version {}: upgrade troupe-server",
                  cluster_.supported_version(), cluster_.version()));
  quit();
}

/// Removes and returns the reads that the next write's client sent before that write.
std::vector<client_request> server_router::take_reads_before_first_write() {
  const auto& write = outbox_.front();
  // If the write timed out, so did the reads before it. Later reads must see a newer state.
  return write.timed_out ? std::vector<client_request>() : reads_.take_for_client(write.request.id.client);
}

/// @param reply  empty if the write was skipped
void server_router::on_local_write_applied(const client_request& request, std::string reply) {
  const auto sequence = cluster::sequence_of(request.command);
  if (!sequence) {
    session_opening_ = false;
    return;
  }
  if (reply.empty()) {
    if (outbox_.has_in_flight() && *sequence > outbox_.front().sequence) // an earlier write was lost
      on_forward_rejected(round_);
    return;
  }
  require(outbox_.has_in_flight() && outbox_.front().sequence == *sequence,
          "write {} was applied out of order", *sequence);
  auto first = outbox_.pop_front();
  arrivals_.push_back(first.arrived_at);
  if (!first.timed_out)
    this->queue_reply(first.request.id, std::move(reply));
  for (auto& waiting : first.reads)
    start_read(std::move(waiting), first.arrived_at);
}

void server_router::on_install_snapshot(const install_snapshot& message) {
  if (const auto error = state_.load_snapshot(message)) {
    host_.fatal(
        fmt::format("cannot load snapshot at index {}: {}", message.snapshot->last_index.value, *error));
    return quit();
  }
  if (cluster_.is_version_unsupported())
    return stop_on_unsupported_version();
  if (!message.reader &&
      !cluster_.all_members_run_this_version()) // another version may have written the snapshot
    state_.discard_checksum();
  change_configuration(message.snapshot->configuration);
  clock_.observe(cluster_.time(), now());
  last_applied_at_ = now();
  const auto* const self_member = cluster_.find_by_session(session_name());
  // The snapshot contains these writes, but not their replies.
  while (self_member != nullptr && outbox_.has_in_flight() &&
         outbox_.front().sequence <= self_member->last_sequence) {
    for (auto& earlier : take_reads_before_first_write())
      replies_.list.push_back(client_fail{std::move(earlier.id), std::string(timeout_error)});
    fail_pending(outbox_.pop_front(), true);
  }
}

/// Tracks this node's membership and session in the replicated state.
void server_router::update_session() {
  const auto* const self_member = cluster_.find(self_.id);
  const bool is_open = self_member != nullptr && self_member->session == session_name();
  const bool was_open = std::exchange(session_open_, is_open);
  if (is_open && !was_open)
    outbox_.begin_session();
  if (was_open && !is_open && self_member != nullptr)
    stop_reason_ = "another node is using this node's identity: was the data directory copied?";
  if (self_member == nullptr &&
      cluster_.was_removed(self_.id)) // keep voting until a `removed_notice` arrives
    fail_pending(never);
}

/// A removed node stays connected until it has left the Raft configuration.
std::vector<cluster::peer_info> server_router::contacts() const {
  std::vector<cluster::peer_info> nodes;
  for (const auto& member : cluster_.members())
    nodes.push_back({member.id, member.name, member.address});
  for (const auto* ids : {&configuration_.voters, &configuration_.learners})
    for (const auto id : *ids)
      if (cluster_.find(id) == nullptr)
        nodes.push_back({id, {}, {}});
  return nodes;
}

void server_router::publish_members() {
  if (leader_ready_ && std::exchange(raft_members_version_, cluster_.membership_revision()) !=
                           cluster_.membership_revision()) {
    members_changed target;
    for (const auto& member : cluster_.members())
      target.members.push_back({member.id, member.name, member.address});
    send(actors_->raft, std::move(target));
  }
  const auto changes = cluster_.membership_revision() + configuration_changes_;
  if (std::exchange(network_members_version_, changes) != changes)
    send(actors_->peer_network, members_changed{contacts()});
}

/// Writes one chunk, then yields to other messages.
void server_router::write_snapshot_chunk() {
  if (auto snapshot = state_.write_snapshot_chunk())
    send(actors_->raft, std::move(*snapshot));
  else if (state_.is_snapshotting())
    send_at(now(), snapshot_tick{});
}

} // namespace troupe::actors
