#include "server/actors/router/server_router.hpp"

#include "protocol/overloaded.hpp"
#include "server/cluster/bootstrap.hpp"
#include "server/store/oom.hpp"

#include <fmt/format.h>

namespace troupe::actors {

using namespace std::chrono_literals;

namespace {

/// What one step of a snapshot serializes. With small keys, that takes about half a millisecond.
constexpr std::size_t step_bytes = 16 << 10;

} // namespace

server_router::server_router(caf::actor_config& config, handles_ptr<server_handles> actors,
                             router_setup setup, host node_host)
    : actor_base(config, actor_kind::router, std::move(actors), std::move(node_host)),
      context_(std::move(setup), host_, [this] { return now(); }) {
  init_settings(); // before the first write of a client
}

server_router::behavior_type server_router::make_behavior() {
  return {
      handler<redis::request_batch>(),
      handler<committed>(),
      handler<cluster::from_peer>(),
      handler<proposal_outcomes>(),
      handler<reads_ready>(),
      handler<tick>(),
      handler<response_credit>(),
      handler<reads_rejected>(),
      handler<role_changed>(),
      handler<install_snapshot>(),
      handler<client_stats>(),
      handler<cluster::notice_received>(),
      handler<cluster::rejoin_requested>(),
      handler<cluster::bootstrap_requested>(),
      handler<snapshot_tick>(),
      handler<snapshot_written>(),
      handler<disk_space>(),
      [this](lease_expired) { clients_.set_lease(std::nullopt); },
      [this](timeouts_extended update) { context_.timeout_extension = update.extension; },
      [this](const storage_stats& stats) { monitor_.update(stats); },
      [this](peer_stats& stats) { monitor_.update(std::move(stats)); },
      [this](cluster::peer_disconnected event) { monitor_.mark_unreachable(event.peer); },
      [](backpressure_released) {}, // the origin of a rejected write retransmits it
      [](leader_contact) {},        // clients are never redirected
  };
}

// ---- from the client network

void server_router::on_message(redis::request_batch& batch) {
  has_had_requests_ = true;
  clients_.configure(batch.settings);
  const auto arrived_at = now();
  const overloaded dispatch{
      [&](cluster::store_request& request) { clients_.submit(std::move(request), arrived_at); },
      [&](const redis::status_request& request) { clients_.responses().add_status_ready(request.client); },
      [&](const redis::read_barrier_request&) {
        clients_.submit({{client_service::barrier_client, 0}, 0, cluster::read_barrier{}}, arrived_at);
      },
      [&](const redis::trace_request& request) { tracer_.start(request, monitor_.status().cluster); },
      [&](redis::unblock_request& request) { clients_.blocked().unblock(request.key, request.with_error); },
      [&](const redis::cancel_request& request) {
        clients_.blocked().cancel(request.key);
        clients_.exports().cancel(request.key);
      },
      [&](const redis::export_request& request) {
        if (auto read = clients_.exports().add(request))
          clients_.submit(std::move(*read), arrived_at);
      },
      [&](const redis::continue_export& request) { clients_.exports().resume(request.key); },
      [&](const redis::kill_request& request) { kills_.submit(request); },
      [&](const redis::snapshot_request&) { snapshots_.request(); },
  };
  for (auto& request : batch.requests)
    std::visit(dispatch, request);
}

/// Once per second: proposes address updates, verifies the checksum, and reports this node's status.
void server_router::on_message(const client_stats& stats) {
  for (auto& update : monitor_.address_updates())
    clients_.submit({{}, 0, std::move(update)}, now());
  init_settings();
  update_node_memory();
  if (const auto successor = disk_.successor(); successor != no_replica && context_.is_leader())
    send(actors_->raft, transfer_leadership{successor});
  if (monitor_.take_checksum_request())
    clients_.submit({{}, 0, cluster::request_checksum{.takes_snapshot = false}}, now());
  if (auto reason = monitor_.checksum_mismatch(); !reason.empty())
    stop_soon(std::move(reason)); // the peers must receive this node's checksum to report the mismatch
  tracer_.check_timeout();
  kills_.check_timeouts();
  clients_.exports().check_timeouts();
  publish_members(); // the link must know the peers before it can send to them
  send(actors_->peers, broadcast_status{monitor_.make_report(stats), context_.state.last_checksum()});
  send(actors_->raft, storage_stats_request{});
  send(actors_->log_store, disk_space_request{});
  report_progress();
  send(actors_->clients, status_update{make_status()});
}

/// How long one request may keep this actor busy.
duration server_router::max_pause() const {
  const auto& limits = context_.state.keyspace().state().limits;
  return std::chrono::milliseconds(std::max(limits.script_time_ms, limits.time_ms));
}

void server_router::update_node_memory() {
  if (const auto bytes = leader_.is_ready() ? monitor_.node_memory_update() : std::nullopt)
    clients_.submit(
        {{},
         0,
         cluster::change_settings{{{std::string(store::node_memory_setting), std::to_string(*bytes)}}}},
        now());
}

void server_router::report_progress() {
  reported_max_pause_ = max_pause();
  send(actors_->raft, raft::apply_progress{context_.state.applied(), reported_max_pause_});
}

/// Proposes the initial settings until the cluster has them all, and then warns of those that differ.
void server_router::init_settings() {
  const auto& wanted = context_.setup.options.initial_settings;
  const auto& values = context_.state.keyspace().state().settings->values();
  if (are_settings_settled_)
    return;
  if (!std::ranges::all_of(wanted, [&](const auto& setting) { return values.contains(setting.name); }))
    return clients_.submit({{}, 0, cluster::change_settings{wanted, true}}, now());
  // Until its session is open, this node may be replaying older values.
  are_settings_settled_ = context_.has_session();
  for (const auto& [name, value] : wanted)
    if (are_settings_settled_ && values.at(name) != value)
      host_.log(log_level::warning,
                fmt::format("ignoring --{0} {1}: the cluster uses {2}; change it with CONFIG SET {0}", name,
                            value, values.at(name)));
}

std::shared_ptr<const redis::node_status> server_router::make_status() {
  auto status = std::make_shared<redis::node_status>(monitor_.status());
  status->cluster.write_latency = clients_.write_latency();
  status->cluster.apply_latency = apply_latency_;
  status->loading = loading_.status();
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

// ---- from raft

void server_router::on_message(committed& commit) {
  has_had_requests_ = true;
  time_.observe(commit.entries.back()->time, now());
  backlog_.insert(backlog_.end(), std::make_move_iterator(commit.entries.begin()),
                  std::make_move_iterator(commit.entries.end()));
  owed_commit_credits_ += commit.returns_credit ? 1 : 0;
}

void server_router::on_message(const install_snapshot& message) {
  backlog_.clear();
  owed_commit_credits_ += message.returns_credit ? 1 : 0;
  clients_.exports().on_snapshot_load();
  context_.state.begin_load(message);
  loading_.on_snapshot(*message.snapshot);
  clients_.set_lease(std::nullopt);
}

void server_router::load_snapshot_step() {
  const auto index = context_.state.loading()->snapshot->last_index;
  if (const auto error = context_.state.load_step()) {
    host_.fatal(fmt::format("cannot load snapshot at index {}: {}", index.value, *error));
    return quit();
  }
  if (context_.state.loading())
    return;
  if (context_.state.is_version_unsupported())
    return stop_on_unsupported_version();
  time_.observe(context_.state.cluster().time(), now());
  snapshots_.on_loaded();
  clients_.on_snapshot_installed();
}

void server_router::on_message(const role_changed& change) {
  const auto previous = std::exchange(context_.soft_state, change.soft_state);
  clients_.set_lease(std::nullopt);
  if (change.soft_state.leader == previous.leader && change.soft_state.term == previous.term)
    return;
  published_.raft = UINT64_MAX;
  leader_.on_leader_changed();
  time_.on_leader_changed();
  clients_.on_leader_changed();
  monitor_.on_leader_changed();
  clients_.responses().request_status(); // HELLO and Sentinel subscribers follow the leader
  if (context_.has_leader() && !context_.is_leader() && !monitor_.is_reachable(change.soft_state.leader))
    introduce_to(change.soft_state.leader);
}

/// For changes that cannot wait for the periodic report.
void server_router::report_to_peers() {
  for (const auto& member : context_.state.cluster().members())
    if (monitor_.is_reachable(member.id))
      introduce_to(member.id);
}

/// Sends this node's report ahead of the periodic one. A peer that has none yet replies with its own, so both
/// can tell clients the other's address.
void server_router::introduce_to(replica_id peer) {
  context_.output.notices.push_back({peer, monitor_.current_report()});
}

void server_router::on_message(const proposal_outcomes& outcomes) {
  for (const auto& outcome : outcomes.list)
    leader_.on_outcome(outcome);
}

void server_router::on_message(const reads_ready& batch) {
  const auto* const loading = context_.state.loading();
  const auto commit = (loading ? loading->snapshot->last_index : context_.state.applied()) + backlog_.size();
  for (const auto& ready : batch.list)
    if (leader_.on_read_ready(ready.id, commit) && ready.until != never && backlog_.empty() && !loading)
      clients_.set_lease(ready.until);
}

void server_router::on_message(const reads_rejected& batch) {
  for (const auto& rejected : batch.list)
    leader_.on_read_rejected(rejected.id);
  clients_.on_reads_rejected();
}

// ---- from the peer network

void server_router::on_peer_message(replica_id from, cluster::message& message) {
  const overloaded dispatch{
      [&](cluster::forward_request& request) { leader_.on_message(from, std::move(request)); },
      [&](const cluster::forward_rejected& rejection) { clients_.writes().on_rejected(rejection.round); },
      [&](const cluster::read_index_request& request) {
        has_had_requests_ = true;
        leader_.on_message(from, request);
      },
      [&](const cluster::read_index_response& response) {
        time_.observe(response.log_time, now());
        clients_.on_read_index(response);
      },
      [&](const cluster::clock_request& request) { time_.on_message(from, request); },
      [&](const cluster::clock_response& response) { time_.on_message(from, response); },
      [&](cluster::removed_notice& notice) {
        stop_soon(notice.reason + ". To add it again, start it with an empty data directory");
      },
      [&](const cluster::leader_busy& busy) { on_leader_busy(busy); },
      [&](const cluster::leader_idle&) { clients_.responses().add_remote_script({}); },
      [&](const cluster::kill_response& response) { kills_.on_response(response); },
      // The peer network actor handles these.
      [](const cluster::loss_notice&) {},
      [](const cluster::kill_script&) {},
      [](const cluster::to_clients&) {},
  };
  std::visit(dispatch, message);
}

void server_router::on_leader_busy(const cluster::leader_busy& busy) {
  const auto at = context_.last_busy_at = now();
  const auto elapsed = std::clamp(busy.elapsed, duration::zero(), at.since_start);
  clients_.responses().add_remote_script({busy.kind, at - elapsed, at + 4 * cluster::leader_busy::interval});
}

void server_router::on_message(const cluster::notice_received& received) {
  const overloaded dispatch{
      [&](const cluster::status_report& report) {
        if (!monitor_.is_reachable(received.from)) {
          introduce_to(received.from);
          clients_.responses().request_status();
        }
        monitor_.on_report(received.from, received.address, report);
        disk_.on_peer_space(received.from, report.disk_available);
        notify_if_removed(received.from);
      },
      [&](const state_checksum& checksum) { monitor_.on_checksum(received.from, checksum); },
      [&](const auto& trace_notice) { tracer_.on_notice(received.from, trace_notice); },
  };
  std::visit(dispatch, received.notice);
}

/// The link turns away most former members, but does not know of ids above those of the current members.
void server_router::notify_if_removed(replica_id peer) {
  const auto& configuration = context_.state.configuration();
  if (context_.state.cluster().was_removed(peer) && !configuration.is_voter(peer) &&
      !configuration.is_learner(peer))
    context_.send(peer, cluster::removed_notice{"this node was removed from the cluster"});
}

void server_router::on_message(const cluster::bootstrap_requested& request) {
  const auto& cluster = context_.state.cluster();
  const auto* const namesake = cluster.find(request.sender.name);
  auto [response, proposal] =
      cluster::answer_bootstrap(request, cluster,
                                {.cluster_name = context_.setup.cluster_name,
                                 .has_leader = context_.has_leader(),
                                 .is_name_running = namesake && (namesake->id == context_.self() ||
                                                                 monitor_.is_reachable(namesake->id))});
  send(actors_->peers, std::move(response));
  if (proposal)
    clients_.submit({{}, 0, std::move(*proposal)}, now());
}

/// Proposes to replace the requester, and reports what is committed so far. The requester asks repeatedly.
void server_router::on_message(const cluster::rejoin_requested& request) {
  const auto& [id, name, address] = request.requester;
  const auto& cluster = context_.state.cluster();
  const auto* const replacement = cluster.find_replacement(id);
  if (replacement == nullptr && cluster.find(id) == nullptr)
    return send(actors_->peers, rejoin_result{id, {.was_removed = cluster.was_removed(id)}});
  if (rejoining_.insert(id).second)
    host_.log(log_level::warning,
              fmt::format("node {} (id {}) has lost data and asks to rejoin", name, to_string(id)));
  const bool is_done = replacement != nullptr && replacement->address == address;
  send(actors_->peers, rejoin_result{id, {.new_id = is_done ? replacement->id : no_replica}});
  if (!is_done && context_.has_leader())
    clients_.submit({{}, 0, cluster::replace_member{id, address}}, now());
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

void server_router::on_message(const tick& timer) {
  timers_.on_fired(timer.deadline);
  if (stop_ && now() >= stop_->at) {
    host_.fatal(stop_->reason);
    return quit();
  }
  context_.busy_time = {};
  time_.on_tick();
  clients_.on_tick();
}

// ---- after each message

void server_router::advance() {
  if (getf(is_terminated_flag) || getf(is_shutting_down_flag))
    return;
  for (bool has_work = true; has_work;) {
    apply_backlog();
    if (max_pause() != reported_max_pause_) // before a script makes use of a longer timeout
      report_progress();
    check_membership();
    for (auto& loopback = context_.output.to_self; !loopback.empty(); loopback.pop_front())
      on_peer_message(context_.self(), loopback.front());
    if (leader_.has_waiting_trials()) // a slow script must not hold back the replies that are ready
      send_responses();
    const bool was_ready = leader_.is_ready();
    leader_.advance();
    update_snapshots(); // after the trials, which can drop a view too
    if (!was_ready)
      update_node_memory();
    has_work = clients_.advance() || !context_.output.to_self.empty();
    if (!clients_.responses().has_room() && !clients_.responses().is_empty()) {
      send_responses();
      has_work = true;
    }
  }
  continue_background_work();
  send_to_consensus();
  send_responses();
  const auto deadline = std::min({time_.next_deadline(), clients_.next_deadline(), stop_ ? stop_->at : never,
                                  context_.must_yield() ? now() : never});
  if (timers_.add(deadline, 1ms))
    send_at(deadline, tick{deadline});
}

void server_router::apply_backlog() {
  if (context_.state.loading())
    return;
  const auto can_apply = [this] {
    return !backlog_.empty() && clients_.responses().has_room() &&
           !context_.state.snapshots().is_far_behind();
  };
  if (can_apply()) {
    const auto started_at = now();
    for (; can_apply(); backlog_.pop_front())
      apply(*backlog_.front());
    const auto finished_at = now();
    apply_latency_.add(finished_at - started_at);
    time_.on_commit();
    clients_.on_applied(finished_at);
    snapshots_.update_estimate();
    if (disk_.take_request())
      send(actors_->log_store, disk_space_request{});
  }
  if (!backlog_.empty()) // the state lags the commit index
    return clients_.set_lease(std::nullopt);
  for (; owed_commit_credits_ > 0; --owed_commit_credits_)
    send(actors_->raft, commit_credit{});
}

void server_router::apply(const raft::entry& entry) {
  const auto& state = context_.state;
  const auto applied = clients_.apply(entry);
  const auto bytes = raft::encoded_bytes(entry.payload);
  disk_.on_applied(bytes);
  leader_.on_applied(bytes);
  // A removed node may still be needed to commit its own removal, which does not require newer commands.
  if (state.is_version_unsupported() && state.cluster().find(context_.self()) != nullptr)
    stop_on_unsupported_version();
  if (!context_.is_leader() || entry.term != context_.soft_state.term)
    return;
  if (applied.transferee != no_replica && applied.transferee != context_.self())
    send(actors_->raft, transfer_leadership{applied.transferee});
  if (const auto* const member =
          applied.replaced == no_replica ? nullptr : state.cluster().find_replacement(applied.replaced))
    host_.log(log_level::warning, fmt::format("node {} (id {}) has lost data; its new id is {}", member->name,
                                              to_string(applied.replaced), to_string(member->id)));
}

void server_router::stop_on_unsupported_version() {
  host_.fatal(
      fmt::format("this binary supports version {}, but the cluster uses version {}: upgrade troupe-server",
                  context_.state.supported_version(), context_.state.cluster().version()));
  quit();
}

void server_router::stop_soon(std::string reason) {
  if (!stop_)
    stop_ = {std::move(reason), now() + 250ms};
}

// ---- snapshots and freeing, in steps that yield to other messages

void server_router::on_message(snapshot_tick) {
  is_snapshot_tick_pending_ = false;
  clients_.exports().step();
  if (context_.state.loading())
    load_snapshot_step();
  else if (now() >= rest_until_)
    background_step();
}

/// While requests arrive, each step is followed by a longer rest, so that most of them never wait for one.
/// Writes still force the parts that are overdue.
void server_router::background_step() {
  constexpr int rest_per_work = 3;
  auto& snapshots = context_.state.snapshots();
  const auto started_at = now();
  if (snapshots.can_write_part()) {
    if (auto part = snapshots.write_step(step_bytes))
      send(actors_->log_store, std::move(*part));
  } else if (snapshots.is_hashing()) {
    snapshots.hash_part(step_bytes);
  } else {
    context_.state.free_step();
  }
  if (const auto finished_at = now(); std::exchange(has_had_requests_, false) && !snapshots.is_far_behind())
    rest_until_ = finished_at + rest_per_work * (finished_at - started_at);
}

void server_router::on_message(const snapshot_written& response) {
  const bool was_snapshotting = context_.state.is_snapshotting();
  if (auto snapshot = context_.state.snapshots().on_part_written(response)) {
    snapshots_.on_stored();
    send(actors_->raft, std::move(*snapshot));
  } else if (was_snapshotting && !context_.state.is_snapshotting()) {
    snapshots_.on_out_of_space();
  }
}

void server_router::on_message(const disk_space& space) {
  const auto before = disk_.level_of(context_.self());
  monitor_.set_disk_available(space.available);
  if (disk_.on_local_space(space))
    report_to_peers();
  const auto level = disk_.level_of(context_.self());
  if (level != before && level != cluster::disk_level::ok)
    host_.log(
        log_level::warning,
        fmt::format("disk space is {}: {} bytes are available, and the next snapshot and the log need {}",
                    to_string(level), space.available, disk_.reserve()));
}

void server_router::update_snapshots() {
  if (auto discard = context_.state.snapshots().abandon_dropped_views()) {
    host_.log(log_level::info, "restarting the snapshot, because too much of its data has changed");
    send(actors_->log_store, std::move(*discard));
    snapshots_.request();
  }
  if (snapshots_.advance())
    clients_.submit({{}, 0, cluster::change_settings{}}, now());
  if (monitor_.set_snapshotting(snapshots_.is_in_progress()))
    report_to_peers();
}

void server_router::continue_background_work() {
  auto& snapshots = context_.state.snapshots();
  while (snapshots.is_part_overdue())
    if (auto part = snapshots.write_step(step_bytes))
      send(actors_->log_store, std::move(*part));
  while (snapshots.is_hashing_overdue())
    snapshots.hash_part(step_bytes);
  const bool is_urgent = context_.state.loading() || clients_.exports().has_work();
  const bool has_work =
      is_urgent || snapshots.can_write_part() || snapshots.is_hashing() || context_.state.has_deleted_data();
  if (has_work && !std::exchange(is_snapshot_tick_pending_, true))
    send_at(is_urgent ? now() : std::max(now(), rest_until_), snapshot_tick{});
  if (loading_.update()) {
    monitor_.set_loading(loading_.status().has_value());
    clients_.responses().request_status();
  }
}

void server_router::check_membership() {
  if (context_.state.configuration().voters.size() > 1)
    context_.is_restored = false;
  if (!clients_.writes().update_session())
    stop_soon("another node is using this node's identity: was the data directory copied?");
  if (context_.state.cluster().was_removed(
          context_.self())) // it keeps voting until a `removed_notice` arrives
    clients_.fail_pending(never);
}

void server_router::send_to_consensus() {
  auto& output = context_.output;
  if (const auto update = time_.take_clock_update())
    send(actors_->raft, *update);
  send_to_peers();
  for (auto& notice : std::exchange(output.notices, {}))
    send(actors_->peers, std::move(notice));
  if (!output.reads.ids.empty() && (leader_.is_ready() || !context_.is_leader()))
    send(actors_->raft, std::exchange(output.reads, {}));
  if (!output.proposals.requests.empty())
    send(actors_->raft, std::exchange(output.proposals, {}));
  if (time_.take_expiry_request())
    send(actors_->raft, advance_time{});
  publish_members();
}

void server_router::send_to_peers() {
  if (!context_.output.to_peers.messages.empty())
    send(actors_->peers, std::exchange(context_.output.to_peers, {}));
}

void server_router::publish_members() {
  const auto revision = context_.state.cluster().membership_revision();
  if (leader_.is_ready() && std::exchange(published_.raft, revision) != revision) {
    desired_members desired;
    for (const auto& member : context_.members())
      desired.ids.push_back(member.id);
    send(actors_->raft, std::move(desired));
  }
  const auto contacts_revision = context_.state.membership_revision();
  if (std::exchange(published_.network, contacts_revision) != contacts_revision) {
    send(actors_->peers, members_changed{context_.contacts()});
    clients_.responses().request_status();
  }
  // The host saves the list, which must not go back in time while this node replays its log.
  const auto& hook = context_.setup.hooks.on_members_changed;
  if (hook && context_.state.applied() >= context_.setup.startup.commit &&
      std::exchange(published_.host, contacts_revision) != contacts_revision)
    hook(context_.members());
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
