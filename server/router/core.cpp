#include "server/router/core.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/dispatch/relative_ttl.hpp"
#include "server/store/execution/oom.hpp"

namespace troupe::router {

using namespace std::chrono_literals;

core::core(node_setup setup, const actors::host& host, actor_callbacks actor)
    : state_(setup.initial_members, setup.options.snapshots, setup.options.max_cluster_version),
      responses_(setup.options),
      context_(std::move(setup), host, std::move(actor), state_, responses_, effects_),
      replication_(context_, std::bind_front(&core::screen_write, this)) {
  state_.set_gauges(context_.setup.options.gauges, context_.setup.options.min_view_allowance);
  state_.set_script_host(scripts_);
  upkeep_.propose_initial_settings(); // before the first write of a client
}

effects core::step(instant now, input in) {
  context_.set_time(now);
  std::visit([this](auto& message) { handle(message); }, in);
  if (!effects_.fatal_error)
    finish_step(now);
  if (context_.setup.hooks.on_violation && !effects_.fatal_error)
    check_invariants();
  return std::exchange(effects_, {});
}

void core::on_stopped() {
  if (const auto& save = context_.setup.hooks.save_pops)
    save(clients_.elements().save());
}

/// Sends what the step has collected, and sets the timers.
void core::finish_step(instant began_at) {
  context_.update_time(); // the step may have been slow, and the wait for the leader begins only now
  has_unserved_reads_ |= replication_.send_batches() || context_.busy.must_yield();
  flow_.finish_step();
  if (slow_leader_.update(began_at))
    responses_.request_status();
  if (responses_.is_due()) {
    const bool was_full = !responses_.has_room();
    effects_.responses = responses_.take(responses_.needs_status() ? make_status() : nullptr);
    effects_.responses->session = context_.setup.session;
    effects_.responses->applied = state_.applied();
    has_unserved_reads_ |= was_full && responses_.has_room();
  }
  effects_.next_deadline = std::min({replication_.time.next_deadline(), clients_.next_deadline(),
                                     flow_.next_deadline(), next_housekeeping_, stop_.at});
  effects_.next_step_at = replication_.leader.is_trial_due() ? context_.now() : next_piece_at();
}

// ---- from the client network actor

void core::handle(resp::request_batch& batch) {
  has_had_requests_ = true;
  if (clients_.configure(batch.settings))
    on_keys_changed();
  flow_.set_demand(batch.settings.demand);
  const overloaded dispatch{
      [&](cluster::store_request& request) {
        if (const auto* const transfer = std::get_if<cluster::request_transfer>(&request.operation))
          urgent_transfer_.watch(request.key, *transfer);
        clients_.submit(std::move(request));
      },
      [&](const resp::status_request& request) { responses_.add_status_ready(request.client); },
      [&](const resp::read_barrier_request&) { clients_.start_barrier(); },
      [&](const resp::trace_request& request) { tracer_.start(request, monitor_.status().cluster); },
      [&](const resp::unblock_request& request) { clients_.unblock(request); },
      [&](const resp::abandon_request& request) { clients_.abandon(request.key); },
      [&](const resp::cancel_request& request) { clients_.cancel(request.key); },
      [&](const resp::pause_reads& request) { clients_.pause_reads(request); },
      [&](const resp::export_request& request) { clients_.start_export(request); },
      [&](const resp::continue_export& request) { clients_.exports().resume(request.key); },
      [&](const resp::kill_request& request) { scripts_.forward_kill(request); },
      [&](const resp::snapshot_request& request) { snapshots_.request(request.number); },
      [&](resp::shard_request& request) { shards_.submit(std::move(request)); },
  };
  for (auto& request : batch.requests)
    std::visit(dispatch, request);
  clients_.retry_blocked();
}

void core::handle(response_credit) {
  responses_.return_credit();
  apply_committed();
}

void core::handle(const client_stats& stats) {
  members_.update(stats);
  if ((stats.is_draining || stats.is_shutting_down) && !reported_fitness_.is_unfit)
    responses_.request_status();
  if (stats.is_shutting_down)
    preference_.on_shutdown();
}

// ---- from the raft actor

void core::handle(const actors::role_changed& change) {
  if (change.has_abandoned_backlog)
    members_.set_slow_term(change.soft_state.term);
  slow_leader_.before_role_change(change.soft_state.leader);
  clients_.abandon_departed(); // before their attempts are sent to a new leader
  if (!replication_.on_role_changed(change.soft_state))
    return;
  shards_.set_leading(false);
  clients_.timer().set_heard_by_leader(true, context_.now());
  members_.on_leader_changed();
  admission_.on_leader_changed();
  preference_.on_leader_changed();
  snapshots_.update();
  responses_.add_remote_script({});
  on_status_changed(); // HELLO and Sentinel subscribers follow the leader
  try_to_lead();
}

void core::try_to_lead() {
  if (!guard_.is_paused() && !state_.loading() && replication_.try_to_lead()) {
    upkeep_.propose_node_memory();
    shards_.set_leading(true);
  }
  responses_.set_unix_origin(replication_.time.unix_origin());
}

void core::handle(const actors::proposal_outcomes& outcomes) {
  for (const auto& outcome : outcomes.list)
    replication_.on_outcome(outcome);
  replication_.leader.on_space_changed(); // a rejected entry no longer counts
}

void core::handle(const actors::reads_ready& batch) {
  for (const auto& ready : batch.list)
    replication_.reads.on_ready(ready);
  clients_.serve_waiting();
}

void core::handle(const actors::reads_rejected& batch) {
  for (const auto& rejected : batch.list)
    replication_.reads.on_rejected(rejected.id);
}

/// Checks that an entry fits on the disks; see `write_screen`. If it may set a relative TTL before the clock
/// is synchronized, also keeps log time from jumping later.
replication::verdict core::screen_write(replication::candidate& entry, replication::footprint unapplied) {
  if (!memory_.screen(entry, unapplied))
    return replication::verdict::wait;
  const auto verdict = admission_.screen(entry, unapplied);
  const auto may_set_ttl = [](const auto& next) { return store::may_set_relative_ttl(next.operation); };
  if (!replication_.time.is_synchronized() &&
      std::ranges::any_of(cluster::decode_writes(entry.data), may_set_ttl))
    replication_.time.discard_downtime();
  return verdict;
}

// ---- from the peer network actor

void core::handle(cluster::from_peer& received) {
  const auto from = received.from;
  const overloaded dispatch{
      [&](cluster::forward_request& request) {
        if (!urgent_transfer_.intercept(request))
          replication_.on_forward_request(from, std::move(request));
      },
      [&](const cluster::forward_rejected& rejection) { replication_.writes.on_rejected(rejection.round); },
      [&](const cluster::read_index_request& request) {
        has_had_requests_ = true;
        replication_.reads.on_request(from, request);
      },
      [&](const cluster::read_index_response& response) {
        replication_.reads.on_response(response);
        responses_.set_unix_origin(replication_.time.unix_origin());
        clients_.serve_waiting();
      },
      [&](const cluster::clock_request& request) { replication_.time.on_request(from, request); },
      [&](const cluster::clock_response& response) {
        replication_.time.on_response(from, response);
        replication_.writes.on_round_trip(from, response.sent);
        try_to_lead();
      },
      [&](const cluster::removed_notice& notice) {
        stop_soon(notice.reason + ". To add it again, start it with an empty data directory");
      },
      [&](const cluster::leader_busy& busy) { scripts_.on_leader_busy(from, busy); },
      [&](const cluster::leader_idle&) { scripts_.on_leader_idle(from); },
      [&](const cluster::kill_response& response) { scripts_.on_kill_response(response); },
      [&](const cluster::progress_request& request) { flow_.on_request(from, request); },
      [&](const cluster::progress_report& report) { flow_.on_report(from, report); },
      // The peer network actor handles these.
      [](const cluster::loss_notice&) {},
      [](const cluster::kill_script&) {},
      [](const cluster::to_clients&) {},
  };
  std::visit(dispatch, received.message);
}

void core::handle(const cluster::notice_received& received) {
  const overloaded dispatch{
      [&](const cluster::status_report& report) {
        if (report.is_draining.value && !members_.is_draining(received.from))
          preference_.on_peer_draining(received.from);
        if (members_.on_report(received.from, received.address, report))
          on_status_changed();
        if (received.from == context_.soft_state.leader)
          clients_.timer().set_heard_by_leader(
              std::ranges::count(report.heard_peers.value, context_.self()) > 0, context_.now());
        flow_.on_status(received.from, report);
        disk_.on_peer_space(received.from, report);
        clients_.pops().on_report(received.from, report.applied);
        replication_.members.notify_if_removed(received.from);
        snapshots_.update(); // the peer may have finished its own
        replication_.leader.on_space_changed();
      },
      [&](const state_checksum& checksum) { members_.on_checksum(received.from, checksum); },
      [](const cluster::peer_refusal&) {}, // only a link gets these
      [&](const auto& trace_notice) { tracer_.on_notice(received.from, trace_notice); },
  };
  std::visit(dispatch, received.notice);
}

void core::handle(cluster::peer_disconnected event) {
  members_.mark_unreachable(event.peer);
  flow_.refresh();
  responses_.request_status(); // the peer is no successor any more
}

void core::handle(peer_stats& stats) {
  flow_.on_traffic(stats);
  monitor_.update(std::move(stats));
}

void core::handle(raft::link_progress event) {
  const bool is_arriving = event.kind == raft::progress_kind::arriving;
  if (is_arriving)
    members_.keep_reachable(event.peer);
  if (context_.is_leader() ? !is_arriving : event.peer == context_.soft_state.leader)
    clients_.timer().on_link_progress(context_.now());
}

void core::handle(const cluster::bootstrap_requested& request) {
  context_.gate.on_empty_node(request.sender.name);
  const auto* const namesake = state_.cluster().find(request.sender.name);
  const bool is_running = namesake != nullptr ? members_.may_be_running(namesake->id)
                                              : is_name_of_other_shard(request.sender.name);
  replication_.members.on_request(request, is_running);
}

bool core::is_name_of_other_shard(std::string_view name) const {
  const auto& shard = state_.keyspace().state().shard;
  return shard && std::ranges::any_of(shard->directory, [name](const cluster::shard_entry& other) {
           return std::ranges::count(other.nodes, name, &cluster::shard_node::name) > 0;
         });
}

void core::handle(cluster::from_shard& received) {
  auto* const publications = std::get_if<cluster::forwarded_publications>(&received.message);
  if (publications == nullptr)
    return shards_.on_message(std::move(received));
  if (const auto* const shard = shards_.monitor().state(); shard && shard->find(received.from.shard))
    clients_.start_relayed(std::move(*publications));
}

// ---- from the log store

void core::handle(const actors::disk_space& space) {
  members_.update(space);
  monitor_.update(space);
  if (disk_.on_local_space(space))
    members_.report_now();
  snapshots_.update();
  replication_.leader.on_space_changed();
}

// ---- timers

void core::handle(actors::start) {
  on_state_changed();
  do_housekeeping();
}

void core::handle(const tick&) {
  if (context_.now() >= stop_.at)
    return context_.fail(stop_.reason);
  context_.busy.time = {};
  replication_.time.on_tick();
  try_to_lead();
  clients_.on_tick();
  if (context_.now() >= next_housekeeping_)
    do_housekeeping();
}

void core::do_housekeeping() {
  next_housekeeping_ = context_.now() + 1s;
  upkeep_.update_addresses();
  upkeep_.request_checksum_if_due();
  members_.check();
  flow_.refresh();
  if (auto mismatch = members_.find_checksum_mismatch())
    stop_soon(std::move(*mismatch));
  disk_.check(reported_fitness_.successors);
  // While writes wait for disk space, append an empty entry. It keeps them from timing out, and a node needs
  // a new entry for another snapshot.
  if (auto& leader = replication_.leader; leader.is_waiting_for_space() && leader.may_request_timestamp())
    leader.request_timestamp();
  upkeep_.propose_initial_settings();
  if (replication_.leader.is_ready())
    upkeep_.propose_node_memory();
  state_.limit_views();
  if (!backlog_.empty())
    guard_.retry(*backlog_.front());
  check_memory();
  snapshots_.update();
  urgent_transfer_.check();
  tracer_.check_timeout();
  scripts_.check_kill_timeouts();
  clients_.exports().check_timeouts();
  clients_.pops().check();
  clients_.elements().advance();
  report_progress();
  effects_.needs_storage_stats = true;
  effects_.status = make_status();
  preference_.check(effects_.status->cluster, replication_.time.log_time());
}

/// Tells the peers at once when this node has no memory for more data, because every node applies every
/// write. Also requests a snapshot: if fragmentation is the cause, a replay would rebuild it, but loading a
/// snapshot would not.
void core::check_memory() {
  memory_.measure();
  update_condition();
  replication_.leader.on_space_changed();
  if (!memory_.is_exhausted() || guard_.is_paused() || context_.now() < next_memory_snapshot_)
    return;
  next_memory_snapshot_ = context_.now() + 5min;
  context_.host.log(
      actors::log_level::warning,
      "this node is out of memory, so the data cannot grow. Delete data, or give it more memory. If "
      "used_memory is far below its limit, restart it after the snapshot that it now takes");
  snapshots_.request();
}

void core::stop_soon(std::string reason) {
  if (stop_.at == never)
    stop_ = {std::move(reason), context_.now() + 250ms};
}

// ---- status

void core::on_status_changed() {
  shards_.on_members_changed();
  flow_.refresh();
  responses_.request_status();
}

std::shared_ptr<const resp::node_status> core::make_status() {
  auto status = std::make_shared<resp::node_status>(monitor_.status());
  status->cluster.write_latency = clients_.write_latency();
  status->cluster.longest_write_wait = clients_.longest_write_wait();
  status->cluster.apply_latency = apply_latency_;
  status->cluster.read_consistency = state_.keyspace().state().settings->read_consistency();
  status->cluster.lease_reads = replication_.reads.lease().confirmed_reads();
  status->cluster.pacing_member = flow_.pacing_member();
  status->pace = responses_.pace();
  status->loading = loading_.status();
  status->shards = shards_.monitor().view();
  status->stats.counters.stale_reads = clients_.stale_read_count();
  status->stats.counters.returned_pop_elements = clients_.pops().returned_count();
  status->stats.disk_available = disk_.local_available();
  status->stats.disk_reserve = disk_.reserve();
  status->cluster.disk = disk_.cluster_level();
  status->cluster.is_out_of_memory = store::exceeds_maxmemory(state_.keyspace().state());
  for (auto& member : status->cluster.members) {
    member.disk = disk_.level_of(member.id);
    preference_.update_penalty(member);
    member.is_fit_to_lead = preference_.is_fit(member, status->cluster);
  }
  if (auto fitness = preference_.fitness(*status, slow_leader_.is_slow()); fitness != reported_fitness_) {
    reported_fitness_ = std::move(fitness);
    report_progress();
  }
  status->cluster.leader_not_preferred_reason =
      preference_.explain(status->cluster, replication_.time.log_time());
  // Subtract the idle time from the average TTLs, because the store's time stands still while nothing is
  // written.
  const auto idle_ms =
      std::max<std::int64_t>(replication_.time.log_time().ms - state_.keyspace().state().shared.now.ms, 0);
  for (auto& database : status->stats.keyspace)
    database.avg_ttl_ms -= std::min(database.avg_ttl_ms, static_cast<std::uint64_t>(idle_ms));
  return status;
}

} // namespace troupe::router
