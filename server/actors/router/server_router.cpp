#include "server/actors/router/server_router.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/limits/oom.hpp"

#include <concepts>

namespace troupe::actors {

using namespace std::chrono_literals;

namespace {

constexpr duration housekeeping_interval = 1s;

template <class Type, class... Types>
concept any_of_types = (std::same_as<Type, Types> || ...);

} // namespace

server_router::server_router(caf::actor_config& config, handles_ptr<server_handles> actors,
                             router_setup setup, host node_host)
    : actor_base(config, actor_kind::router, std::move(actors), std::move(node_host)),
      context_(std::move(setup), host_, [this] { return now(); }) {
  context_.state.set_script_host(watchdog_);
  settings_.propose_initial_settings();
  collect_outputs(); // before the first write of a client
}

server_router::behavior_type server_router::make_behavior() {
  return {
      handler<resp::request_batch>(),
      handler<committed>(),
      handler<cluster::from_peer>(),
      handler<proposal_outcomes>(),
      handler<reads_ready>(),
      handler<tick>(),
      handler<response_credit>(),
      handler<reads_rejected>(),
      handler<role_changed>(),
      handler<install_snapshot>(),
      handler<cluster::notice_received>(),
      handler<cluster::rejoin_requested>(),
      handler<cluster::bootstrap_requested>(),
      handler<cluster::from_shard>(),
      handler<cluster::shard_unreachable>(),
      handler<snapshot_tick>(),
      handler<snapshot_written>(),
      handler<disk_space>(),
      handler<start>(),
      [this](const client_stats& stats) { monitor_.update(stats); },
      [this](lease_expired) { clients_.lease().revoke(); },
      [this](timeouts_extended update) { context_.timeout_extension = update.extension; },
      [this](const storage_stats& stats) { monitor_.update(stats); },
      [this](peer_stats& stats) { monitor_.update(std::move(stats)); },
      [this](cluster::peer_disconnected event) { monitor_.mark_unreachable(event.peer); },
      [](backpressure_released) {}, // the origin of a rejected write retransmits it
      [](leader_contact) {},        // clients are never redirected
  };
}

// ---- from the client network

void server_router::on_message(resp::request_batch& batch) {
  background_.on_requests();
  clients_.configure(batch.settings);
  const auto arrived_at = now();
  const overloaded dispatch{
      [&](cluster::store_request& request) { clients_.submit(std::move(request), arrived_at); },
      [&](const resp::status_request& request) { clients_.responses().add_status_ready(request.client); },
      [&](const resp::read_barrier_request&) {
        clients_.start({cluster::requesters::barrier{}, 0, cluster::read_barrier{}}, arrived_at);
      },
      [&](const resp::trace_request& request) { tracer_.start(request, monitor_.status().cluster); },
      [&](resp::unblock_request& request) { clients_.blocked().unblock(request.key, request.with_error); },
      [&](const resp::cancel_request& request) {
        clients_.blocked().cancel(request.key);
        clients_.exports().cancel(request.key);
        clients_.withheld().cancel(request.key.client);
      },
      [&](const resp::export_request& request) {
        if (auto read = clients_.exports().add(request))
          clients_.start(std::move(*read), arrived_at);
      },
      [&](const resp::continue_export& request) { clients_.exports().resume(request.key); },
      [&](const resp::kill_request& request) { kills_.submit(request); },
      [&](const resp::snapshot_request&) { snapshots_.request(); },
      [&](resp::shard_request& request) { shards_.submit(std::move(request)); },
  };
  for (auto& request : batch.requests)
    std::visit(dispatch, request);
}

// ---- from raft

void server_router::on_message(committed& commit) {
  background_.on_requests();
  time_.observe(commit.entries.back()->time, now());
  applier_.on_committed(commit);
}

void server_router::on_message(const install_snapshot& message) {
  shards_.before_snapshot_load();
  applier_.begin_load(message);
  loading_.on_snapshot(*message.snapshot);
}

void server_router::on_message(const role_changed& change) {
  const auto previous = std::exchange(context_.soft_state, change.soft_state);
  clients_.lease().reset();
  if (change.soft_state.leader == previous.leader && change.soft_state.term == previous.term)
    return;
  publisher_.on_leader_changed();
  leader_.on_leader_changed();
  time_.on_leader_changed();
  clients_.on_leader_changed();
  monitor_.on_leader_changed();
  clients_.responses().add_remote_script({});
}

void server_router::on_message(const proposal_outcomes& outcomes) {
  for (const auto& outcome : outcomes.list)
    leader_.on_outcome(outcome);
}

void server_router::on_message(const reads_ready& batch) {
  for (const auto& ready : batch.list) {
    const auto until = applier_.is_up_to_date() ? ready.until : never;
    if (leader_.on_read_ready(ready.id, applier_.commit()) && until != never)
      clients_.lease().grant(until);
    clients_.lease().end_renewal(ready.id, until);
  }
}

void server_router::on_message(const reads_rejected& batch) {
  for (const auto& rejected : batch.list) {
    leader_.on_read_rejected(rejected.id);
    clients_.lease().end_renewal(rejected.id, never);
  }
  clients_.on_reads_rejected();
}

// ---- from the peer network

void server_router::on_peer_message(replica_id from, cluster::message& message) {
  const overloaded dispatch{
      [&](cluster::forward_request& request) { leader_.on_message(from, std::move(request)); },
      [&](const cluster::forward_rejected& rejection) { clients_.writes().on_rejected(rejection.round); },
      [&](const cluster::read_index_request& request) {
        background_.on_requests();
        if (clients_.lease().confirm_read())
          leader_.send_read_index(from, request.id, applier_.commit());
        else
          leader_.on_message(from, request);
      },
      [&](const cluster::read_index_response& response) {
        time_.observe(response.log_time, now());
        clients_.on_read_index(response);
      },
      [&](const cluster::clock_request& request) { time_.on_message(from, request); },
      [&](const cluster::clock_response& response) { time_.on_message(from, response); },
      [&](const cluster::removed_notice& notice) { admission_.on_removed(notice); },
      // A router cannot learn during a script that it has been deposed. Its script then delays nobody else.
      [&](const cluster::leader_busy& busy) {
        if (from == context_.soft_state.leader)
          on_leader_busy(busy);
      },
      [&](const cluster::leader_idle&) {
        if (from == context_.soft_state.leader)
          clients_.responses().add_remote_script({});
      },
      [&](const cluster::kill_response& response) { kills_.on_response(response); },
      // The peer network actor handles these.
      [](const cluster::loss_notice&) {},
      [](const cluster::kill_script&) {},
      [](const cluster::to_clients&) {},
  };
  std::visit(dispatch, message);
}

void server_router::on_leader_busy(const cluster::leader_busy& busy) {
  const auto at = now();
  busy_.record_delay(at);
  const auto elapsed = std::clamp(busy.elapsed, duration::zero(), at.since_start);
  clients_.responses().add_remote_script({busy.kind, at - elapsed, at + 4 * cluster::leader_busy::interval});
}

void server_router::on_message(const cluster::notice_received& received) {
  const overloaded dispatch{
      [&](const cluster::status_report& report) {
        monitor_.on_report(received.from, received.address, report);
        disk_.on_peer_space(received.from, report.disk_available);
        admission_.notify_if_removed(received.from);
      },
      [&](const state_checksum& checksum) { monitor_.on_checksum(received.from, checksum); },
      [&](const auto& trace_notice) { tracer_.on_notice(received.from, trace_notice); },
  };
  std::visit(dispatch, received.notice);
}

void server_router::on_message(cluster::from_shard& received) {
  auto* const publications = std::get_if<cluster::forwarded_publications>(&received.message);
  if (publications == nullptr)
    return shards_.on_message(std::move(received));
  if (const auto* const shard = shards_.monitor().state(); shard && shard->find(received.from.shard))
    for (auto& write : clients_.relay().on_message(std::move(*publications)))
      clients_.start(std::move(write), now());
}

trace_coordinator::result_sender server_router::trace_result_sender() {
  return [self = host_.self, handles = std::weak_ptr(actors_)](replica_id initiator,
                                                               cluster::record_response response) {
    const auto actors = handles.lock();
    if (actors && initiator == self)
      caf::anon_send(actors->router, cluster::notice_received{self, {}, std::move(response)});
    else if (actors)
      caf::anon_send(actors->peers, send_notice{initiator, std::move(response)});
  };
}

// ---- from the log store

void server_router::on_message(const disk_space& space) {
  monitor_.set_disk_available(space.available);
  if (disk_.on_local_space(space))
    monitor_.report_now();
}

// ---- timers

void server_router::on_message(snapshot_tick) {
  is_snapshot_tick_pending_ = false;
  clients_.exports().step();
  if (!context_.state.loading())
    return background_.step();
  if (applier_.load_step()) {
    time_.observe(context_.state.cluster().time(), now());
    snapshots_.on_loaded();
  }
  collect_outputs(); // a failed load stops the node before anything uses the state
}

void server_router::on_message(const tick& timer) {
  timers_.on_fired(timer.deadline);
  if (stop_ && now() >= stop_->at)
    return stop({stop_->reason});
  busy_.set_time({});
  time_.on_tick();
  clients_.on_tick();
  if (now() >= next_housekeeping_)
    do_housekeeping();
}

void server_router::do_housekeeping() {
  next_housekeeping_ = now() + housekeeping_interval;
  publisher_.update(leader_.is_ready()); // the link must know the peers before it can send the report
  monitor_.check();
  disk_.check();
  settings_.propose_initial_settings();
  if (leader_.is_ready())
    settings_.propose_node_memory();
  tracer_.check_timeout();
  kills_.check_timeouts();
  clients_.exports().check_timeouts();
  send(actors_->raft, storage_stats_request{});
  report_progress();
  send(actors_->clients, status_update{make_status()});
}

// ---- after each message

void server_router::advance() {
  if (has_quit())
    return;
  for (bool has_work = true; has_work;) {
    apply_backlog();
    for (collect_outputs(); !to_self_.empty(); collect_outputs()) {
      on_peer_message(context_.self(), to_self_.front());
      to_self_.pop_front();
    }
    if (has_quit())
      return;
    if (leader_.has_waiting_trials()) // a slow script must not hold back the replies that are ready
      send_responses();
    const bool was_ready = leader_.is_ready();
    leader_.advance();
    if (!was_ready && leader_.is_ready())
      settings_.propose_node_memory();
    snapshots_.advance(); // after the trials, which can drop a view too
    monitor_.set_snapshotting(snapshots_.is_in_progress());
    shards_.advance(leader_.is_ready());
    if (clients_.relay().has_unsent() && shards_.monitor().view())
      clients_.relay().send(*shards_.monitor().view());
    collect_outputs();
    has_work = clients_.advance();
    collect_outputs();
    has_work = has_work || !to_self_.empty() || shards_.has_work();
    if (!clients_.has_room() && !clients_.responses().is_empty()) {
      send_responses();
      has_work = true;
    }
  }
  background_.catch_up();
  if (loading_.update())
    monitor_.set_loading(loading_.status().has_value());
  send_to_consensus();
  send_responses();
  arm_timers();
}

void server_router::apply_backlog() {
  if (const auto bytes = applier_.apply_backlog()) {
    time_.on_commit();
    leader_.on_applied(*bytes);
    disk_.on_applied(*bytes);
    snapshots_.update_estimate();
  }
  if (max_pause() != reported_max_pause_) // before a script makes use of a longer timeout
    report_progress();
  context_.gate.on_configuration(context_.state.configuration());
}

void server_router::arm_timers() {
  const bool is_urgent = context_.state.loading() || clients_.exports().has_work();
  if (const auto step_at = is_urgent ? now() : background_.next_step_at();
      step_at != never && !std::exchange(is_snapshot_tick_pending_, true))
    send_at(std::max(now(), step_at), snapshot_tick{});
  const auto deadline =
      std::min({time_.next_deadline(), clients_.next_deadline(), shards_.next_deadline(), next_housekeeping_,
                stop_ ? stop_->at : never, busy_.must_yield() ? now() : never});
  if (timers_.add(deadline, 1ms))
    send_at(deadline, tick{deadline});
}

// ---- outputs

template <class Output>
void server_router::deliver(Output& output) {
  if constexpr (std::same_as<Output, to_router>) {
    if (output.to == context_.self())
      to_self_.push_back(std::move(output.message));
    else
      to_peers_.messages.push_back(std::move(output));
  } else if constexpr (std::same_as<Output, own_write>) {
    clients_.start({cluster::requesters::node{}, 0, std::move(output.operation)}, now());
  } else if constexpr (std::same_as<Output, cluster::pending_request>) {
    clients_.start(std::move(output), now());
  } else if constexpr (std::same_as<Output, coordinator_reply>) {
    shards_.on_reply(std::move(output));
  } else if constexpr (std::same_as<Output, status_changed>) {
    shards_.monitor().on_members_changed();
    clients_.responses().request_status();
  } else if constexpr (std::same_as<Output, stop_node>) {
    stop(std::move(output));
  } else if constexpr (any_of_types<Output, commit_credit, desired_members, snapshot_taken,
                                    transfer_leadership>) {
    send(actors_->raft, std::move(output));
  } else if constexpr (any_of_types<Output, disk_space_request, write_snapshot>) {
    send(actors_->log_store, std::move(output));
  } else {
    send(actors_->peers, std::move(output));
  }
}

void server_router::collect_outputs() {
  const auto collect = [this](auto&... components) {
    (components.output.drain([this](auto& output) { this->deliver(output); }), ...);
  };
  collect(publisher_, applier_, settings_, admission_, monitor_, disk_, snapshots_, background_, time_,
          leader_, shards_, clients_, clients_.writes(), clients_.relay(), watchdog_, kills_, tracer_);
}

/// Called in the middle of a script, when no other component may run.
void server_router::flush_watchdog() {
  watchdog_.output.drain([this](to_router& message) { deliver(message); });
  send_to_peers();
}

void server_router::stop(stop_node request) {
  if (has_quit())
    return;
  if (!request.is_delayed) {
    host_.fatal(request.reason);
    quit();
  } else if (!stop_) {
    stop_ = {std::move(request.reason), now() + 250ms};
  }
}

/// How long one request may keep this actor busy.
duration server_router::max_pause() const {
  const auto& limits = context_.state.keyspace().state().limits;
  return std::chrono::milliseconds(std::max(limits.script_time_ms, limits.time_ms));
}

void server_router::report_progress() {
  reported_max_pause_ = max_pause();
  send(actors_->raft, raft::apply_progress{context_.state.applied(), reported_max_pause_});
}

void server_router::send_to_consensus() {
  if (const auto update = time_.take_clock_update())
    send(actors_->raft, *update);
  send_to_peers();
  if (auto reads = leader_.take_reads(); !reads.empty())
    send(actors_->raft, std::move(reads));
  if (leader_.is_ready() && clients_.lease().needs_renewal()) {
    const auto id = leader_.next_read_id();
    clients_.lease().begin_renewal(id);
    send(actors_->raft, raft::renew_lease{id});
  }
  if (auto proposals = leader_.take_proposals(); !proposals.requests.empty())
    send(actors_->raft, std::move(proposals));
  if (time_.take_expiry_request())
    send(actors_->raft, advance_time{});
  publisher_.update(leader_.is_ready());
  collect_outputs();
}

void server_router::send_to_peers() {
  if (!to_peers_.messages.empty())
    send(actors_->peers, std::exchange(to_peers_, {}));
}

std::shared_ptr<const resp::node_status> server_router::make_status() {
  auto status = std::make_shared<resp::node_status>(monitor_.status());
  status->cluster.write_latency = clients_.write_latency();
  status->cluster.longest_write_wait = clients_.longest_write_wait();
  status->cluster.apply_latency = applier_.latency();
  status->cluster.read_consistency = context_.state.keyspace().state().settings->read_consistency();
  status->cluster.lease_reads = clients_.lease().confirmed_reads();
  status->loading = loading_.status();
  status->shards = shards_.monitor().view();
  status->stats.counters.stale_reads = clients_.stale_read_count();
  status->stats.disk_available = disk_.local_available();
  status->stats.disk_reserve = disk_.reserve();
  status->cluster.disk = disk_.cluster_level();
  status->cluster.is_out_of_memory = store::exceeds_maxmemory(context_.state.keyspace().state());
  for (auto& member : status->cluster.members)
    member.disk = disk_.level_of(parse_replica_id(member.id).value());
  // The store's time stands still while nothing is written.
  const auto idle_ms =
      std::max<std::int64_t>(time_.log_time().ms - context_.state.keyspace().state().shared.now.ms, 0);
  for (auto& database : status->stats.keyspace)
    database.avg_ttl_ms -= std::min(database.avg_ttl_ms, static_cast<std::uint64_t>(idle_ms));
  return status;
}

/// Without responses, a batch is sent only if the clock or the verdict on `maxmemory` has changed.
void server_router::send_responses() {
  auto& responses = clients_.responses();
  const auto unix_origin = time_.unix_origin();
  const bool is_out_of_memory = store::exceeds_maxmemory(context_.state.keyspace().state());
  const bool is_stale =
      abs(unix_origin - reported_unix_origin_) > 1ms || is_out_of_memory != reported_out_of_memory_;
  if (responses.is_empty() && !(is_stale && responses.has_room()))
    return;
  auto status = responses.needs_status() ? make_status() : nullptr;
  auto batch = responses.take();
  batch.unix_origin = reported_unix_origin_ = unix_origin;
  batch.is_out_of_memory = reported_out_of_memory_ = is_out_of_memory;
  batch.status = std::move(status);
  batch.session = context_.setup.session;
  send(actors_->clients, std::move(batch));
}

} // namespace troupe::actors
