#include "actors/node/supervisor.hpp"

#include "protocol/overloaded.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

/// A leader whose log waits for a snapshot to make room keeps its office for so long.
constexpr duration max_compaction_wait = std::chrono::seconds(1);

} // namespace

supervisor::supervisor(caf::actor_config& config, handles_ptr<node_handles> handles, node_view node,
                       founding& directory, node_observer& application, duration timeout,
                       duration max_call_time, host services)
    : actor_base(config, actor_kind::supervisor, std::move(handles), std::move(services)),
      node_(std::move(node)), directory_(directory), application_(application), max_call_time_(max_call_time),
      laggards_(timeout) {
  log_.voters = node_.members.configuration().voters;
  node_.restore = directory.restore();
  clock_.choose_witnesses(node_, {});
}

supervisor::behavior_type supervisor::make_behavior() {
  const std::tuple handlers{
      [this](const from_supervisor& received) { on_message(received.from, received.message); },
      [this](health_tick) { on_health_tick(); },
      [this](log_room report) {
        node_.room = report.level;
        actors_->meters->update([&](node_metrics& metrics) { metrics.log_bytes = report.used_bytes; });
        node_.stored_snapshot = std::max(node_.stored_snapshot, report.snapshot);
        stalled_ticks_ = report.level == room_level::stalled ? stalled_ticks_ + 1 : 0;
      },
      [this](const log_progress& progress) { on_log_progress(progress); },
      [this](const role_changed& change) { on_role_changed(change.soft_state); },
      [this](connections_changed& change) {
        node_.connections = std::move(change.table);
        upgrades_.note_lost_peers(admission_);
        publish_programs();
        publish_conditions();
        publish_status();
      },
      [this](peer_connected connection) { on_connected(connection.peer); },
      [this](members_changed& change) { on_members(change); },
      [this](const replies_changed& change) { on_replies(change); },
      [this](const join_request& join) { on_join_request(join); },
      [this](const peer_started& peer) {
        upgrades_.on_started(peer);
        publish_programs();
      },
      [this](node_removed) { on_removed(); },
      [this](directory_refused refusal) { directory_.on_entries_lost(node_.name_of(refusal.witness)); },
      [this](const admin_calls& calls) {
        for (const auto& call : calls.list)
          on_admin_call(call);
      },
      [this](admin_executed& done) { admin_requests_.on_result(done.ticket, std::move(done.result)); },
      [this](admin_failed& failure) {
        admin_requests_.on_failure(failure.ticket, std::move(failure.result));
      },
      [this](const state_hash& hash) {
        if (const auto origin = parse_replica_id(hash.comparison.client))
          send_to(last_hash_.emplace(*origin, hash).first, hash);
      },
      [this](snapshot_outcome& outcome) {
        if (!outcome.problem.empty())
          snapshots_.on_failure(outcome.problem);
        node_.last_snapshot = std::move(outcome);
        if (auto& problem = node_.last_snapshot.problem; problem.empty())
          host_.log(log_level::info, "a snapshot has succeeded again");
        else
          status_.log_rarely(log_level::warning, problem += ", so the log keeps growing", now());
        publish_status();
      },
      [this](settle_time) {
        is_time_wanted_ = true;
        publish_conditions();
      },
      [this](begin_shutdown) {
        is_shutting_down_ = true;
        send(actors_->raft,
             progress_request{node_.room < room_level::exhausted}); // leads to a report at once
      },
      [this](start) { on_health_tick(); },
  };
  return instrument(handlers, [this] {
    poll_admin_requests();
    poll_transfers();
  });
}

/// Takes a message of any supervisor, also of this one.
void supervisor::on_message(replica_id from, const supervisor_message& message) {
  const overloaded handlers{
      [&](const member_report& report) {
        node_.health.reports[from] = report;
        upgrades_.on_report(from);
        laggards_.on_report(from, report.applied, applied(), now());
        health_.on_report(from, report, std::ranges::count(log_.voters, from) > 0, now());
        if (node_.replies.is_waiting)
          pass_to_applier(from, {{report.replies, report.witnesses.value}});
        propose_upgrades();
      },
      [&](const computed_replies& replies) { pass_to_applier(from, replies); },
      [&](const cluster::clock_request& request) { send_to(from, clock_.respond(request, now())); },
      [&](const cluster::clock_response& response) {
        const bool was_settled = clock_.is_synchronized();
        clock_.on_response(from, response, now());
        if (!was_settled)
          publish_conditions();
      },
      [&](const state_hash& hash) {
        if (from == node_.self || !node_.members.was_removed(from))
          admin_requests_.on_hash(node_.name_of(from), hash);
      },
      [&](const transfer_request& request) { on_transfer_request(from, request); },
      [&](const transfer_declined& response) { transfers_.on_declined(response, now()); },
      [&](const entries_lost&) {
        if (from == node_.raft.leader)
          directory_.on_entries_lost(node_.name_of(from));
      }};
  std::visit(handlers, message);
}

void supervisor::on_role_changed(const raft::soft_state& raft) {
  if (std::exchange(node_.raft, raft).leader != raft.leader && raft.leader != no_replica && !node_.leads())
    host_.log(log_level::info, "the leader is " + node_.name_of(raft.leader));
  if (raft.leader != no_replica)
    if (const auto last = std::exchange(led_term_, raft.term); last != raft.term && last != term_number{})
      actors_->meters->update([](node_metrics& metrics) { ++metrics.elections; });
  committed_at_ = now();
  is_time_wanted_ = false;
  upgrades_.on_role_changed();
  clock_.on_leader(raft.leader, now());
  if (node_.leads() && !clock_.is_synchronized()) // the writes would wait for the next poll
    send_to(no_replica, clock_.request(now()));
  publish_desired_members();
  publish_conditions();
  publish_status();
}

void supervisor::on_connected(replica_id peer) {
  send_to(peer, clock_.request(now()));
  if (peer == node_.raft.leader)
    transfers_.on_loss();
  if (last_hash_ && last_hash_->first == peer)
    send_to(peer, last_hash_->second);
}

void supervisor::send_to(replica_id to, supervisor_message message) {
  if (to == node_.self)
    return on_message(to, message);
  to_node batch{to, {}};
  std::visit([&](auto& content) { batch.messages.emplace_back(std::move(content)); }, message);
  send(actors_->network, std::move(batch));
}

void supervisor::publish_status() {
  if (!actors_->is_stopping && status_.update(now()))
    application_.on_status(status_.status());
}

// ---- health and time

/// Without `apply_progress`, a leader whose state machine hangs would go on leading.
void supervisor::on_health_tick() {
  if (const auto due_at = std::exchange(tick_due_at_, now() + health_monitor::interval);
      now() - std::chrono::milliseconds(500) > due_at)
    host_.log(log_level::warning,
              fmt::format("this node was paused, or got no CPU, for {:.1f} s", in_seconds(now() - due_at)));
  const auto steps = actors_->gauge.steps.load(std::memory_order_relaxed);
  if (std::exchange(applier_steps_, steps) == steps) {
    ++stuck_ticks_;
  } else {
    stuck_ticks_ = 0;
    // An idle applier then takes a step too.
    send(actors_->applier, progress_tick{node_.room, laggards_.wants_share(now())});
    send(actors_->raft,
         raft::apply_progress{applied(), max_call_time_, node_.members.configuration().voters});
  }
  if (++ticks_ % (std::chrono::seconds(1) / health_monitor::interval) == 0)
    admission_.check();
  if (node_.raft.leader != no_replica || ticks_ == 1)
    led_at_ = now();
  send(actors_->log_store, room_to_keep());
  // Once the writes have paused, the commit index is stored, so that a restart has them without a leader.
  send(actors_->raft, progress_request{log_.commit == log_.last && node_.room < room_level::exhausted});
  send_at(tick_due_at_, health_tick{});
}

/// A node whose snapshot does not fit will fill its disk. If the others can do without it, it stops earlier,
/// so that it has room for the leader's snapshot once the state has shrunk. Otherwise it uses all room.
log_room_request supervisor::room_to_keep() const {
  const bool can_be_spared = !node_.leads() && admission_.others_are_quorum(node_.self) &&
                             tick_due_at_ < led_at_ + std::chrono::seconds(max_checks_without_leader);
  const bool does_not_fit = node_.last_snapshot.is_out_of_space;
  return {can_be_spared || !does_not_fit, can_be_spared && does_not_fit};
}

void supervisor::on_log_progress(const log_progress& progress) {
  if (progress.commit != log_.commit || progress.commit == progress.last)
    committed_at_ = now();
  log_ = progress;
  actors_->meters->update([&](node_metrics& metrics) { metrics.sync_time = progress.sync_latency; });
  auto [fitness, report, health] =
      health_.check({.log = progress,
                     .applied = applied(),
                     .call_time = stuck_ticks_ * health_monitor::interval,
                     .is_disk_full = stalled_ticks_ * health_monitor::interval >= max_compaction_wait,
                     .is_shutting_down = is_shutting_down_,
                     .has_started = node_.has_started(),
                     .is_voter = node_.members.configuration().is_voter(node_.self)},
                    now());
  if (fitness != fitness_)
    send(actors_->raft, raft::leader_fitness(fitness_ = std::move(fitness)));
  report.is_full = node_.room >= room_level::exhausted;
  send_to(no_replica, upgrades_.with_upgrade_state(report));
  node_.health = std::move(health);
  node_.health.snapshot = {actors_->gauge.snapshot.load(std::memory_order_relaxed)};
  if (const auto request = clock_.poll(progress.last_timestamp, now()))
    send_to(no_replica, *request);
  publish_conditions();
  propose_upgrades();
  publish_status();
  if (snapshots_.on_commit(progress.commit))
    send(actors_->applier, snapshot_wanted{progress.commit});
  snapshots_.poll(std::min(node_.stored_snapshot, node_.health.snapshot), now());
}

/// Raft gets the clock first, so the writes that the router then releases have the settled time.
void supervisor::publish_conditions() {
  clock_.choose_witnesses(node_, now());
  node_conditions conditions{.commit = log_.commit,
                             .last_timestamp = log_.last_timestamp,
                             .is_time_settled =
                                 is_time_wanted_ ? clock_.prepare_to_stamp(now()) : clock_.is_synchronized(),
                             .is_disk_full = node_.room == room_level::stalled,
                             .holds_writes = node_.holds_writes(),
                             .conflict = admission_.describe_conflict(),
                             .reachable = admission_.reachable_members(node_.self),
                             .quorum = log_.voters.size() / 2 + 1};
  std::size_t with_room = log_.voters.size();
  for (const auto voter : log_.voters) {
    const auto report = node_.health.reports.find(voter);
    const bool is_heard =
        report != node_.health.reports.end() && std::ranges::count(conditions.reachable, voter) > 0;
    if (voter == node_.self || is_heard)
      conditions.voters.push_back(voter);
    if (voter == node_.self ? node_.room >= room_level::exhausted : is_heard && report->second.is_full)
      --with_room;
  }
  const auto silent = log_.voters.size() - conditions.voters.size();
  conditions.can_commit = with_room >= conditions.quorum && now() < committed_at_ + health_monitor::max_delay;
  can_commit_ = conditions.can_commit;
  conditions.is_replay_compared = is_replay_compared();
  if (conditions.conflict.empty() && !conditions.is_replay_compared && node_.has_started() &&
      node_.raft.leader != no_replica)
    conditions.conflict = replay_is_not_compared;
  if (!node_.replies.dissenters.empty())
    conditions.conflict = describe_dispute(node_);
  conditions.quorum -= std::min(conditions.quorum, silent);
  if (const auto origin = clock_.take_origin(now()))
    send(actors_->raft, set_log_clock{origin->count()});
  send(actors_->router, std::move(conditions));
}

// ---- upgrades

/// A new version is proposed before the writes that have waited for the comparison.
void supervisor::on_replies(const replies_changed& change) {
  const auto before = std::exchange(node_.replies, change);
  const auto &report = change.vote.report, &earlier = before.vote.report;
  if (change.version != before.version && earlier.replay_end) // a replay is no news
    host_.log(log_level::info, fmt::format("the cluster's version has risen to {}", change.version));
  propose_upgrades();
  if (report.hashes.mark != earlier.hashes.mark || report.replay_end != earlier.replay_end ||
      report.is_compared() != earlier.is_compared() || change.version != before.version ||
      change.dissenters != before.dissenters)
    send(actors_->raft, progress_request{false}); // leads to a report, the conditions and the status
}

/// An applier that hangs gets nothing, or its mailbox would grow. Questions are repeated.
void supervisor::pass_to_applier(replica_id from, computed_replies message) {
  if (stuck_ticks_ < 2)
    send(actors_->applier, peer_replies{from, std::move(message)});
}

void supervisor::publish_programs() {
  if (auto programs = upgrades_.take_changed_programs())
    send(actors_->applier, programs_changed{std::move(*programs)});
}

/// While nothing can commit, as with full disks, no record can either. The writes have then ended, so the
/// reports can be compared directly.
bool supervisor::is_replay_compared() const {
  const auto& own = node_.replies.vote.report;
  return own.is_compared() ||
         (!can_commit_ && !own.abstains && members_term_ == node_.raft.term &&
          node_.health.applied >= log_.commit && upgrades_.is_reported_by_majority(own.hashes));
}

void supervisor::propose_upgrades() {
  if (!node_.leads() || !can_commit_)
    return;
  if (const auto entry = upgrades_.poll(now()))
    send(actors_->router, propose_upgrade{*entry});
}

// ---- members

void supervisor::on_members(members_changed& change) {
  if (node_.has_started()) // a replay is no news
    for (const auto& line : describe_changes(node_.members, change.table)) {
      host_.log(log_level::info, line);
      application_.trace_change(line);
    }
  node_.members = change.table;
  members_term_ = change.term;
  application_.on_members(node_.members);
  if (node_.members.has_left(node_.self))
    return on_removed();
  send(actors_->network, std::move(change));
  publish_desired_members();
  publish_conditions();
  publish_status();
}

/// A leader's table is current only once it has applied an entry of its term.
void supervisor::publish_desired_members() {
  if (node_.leads() && members_term_ == node_.raft.term)
    send(actors_->raft, desired_members{node_.members.member_ids()});
}

void supervisor::on_join_request(const join_request& join) {
  auto [reply, proposal] =
      admission_.decide(join.from, join.request, directory_.outcome(), node_.raft.leader);
  reply.cluster_version = node_.replies.version;
  send(actors_->network, join_response{join.from, std::move(reply)});
  if (proposal)
    send(actors_->router, std::move(*proposal));
}

void supervisor::on_removed() {
  admin_requests_.on_own_removal(node_.identity.name);
  poll_admin_requests();
  host_.fatal(fmt::format("{}. To join again, start it with an empty directory, and with an "
                          "initial_cluster that lists the current members",
                          node_has_left));
  quit();
}

void supervisor::on_admin_call(const submission& call) {
  if (call.as<admin_operation>())
    return admin_requests_.add(call);
  if (call.as<transfer_call>())
    return transfers_.add(call);
  snapshots_.add(call);
  send(actors_->raft, progress_request{false}); // for the commit index
}

void supervisor::poll_admin_requests() { admin_requests_.poll(now(), node_.members, node_.identity.name); }

// ---- leadership transfers

void supervisor::poll_transfers() {
  for (auto& request : transfers_.poll(status_.status().leader, node_.raft.term, now()))
    send_to(node_.raft.leader, std::move(request));
  if (node_.leads()) // it may have declined its own request
    transfers_.answer_finished(status_.status().leader, now());
}

/// A node that no longer leads stays silent, because the sender asks the next leader anyway.
void supervisor::on_transfer_request(replica_id from, const transfer_request& request) {
  if (!node_.leads() || request.term != node_.raft.term)
    return;
  auto response = check_transfer(request.to, node_, admission_);
  if (response.reason.empty() && request.to != node_.identity.name) {
    status_.log_rarely(log_level::info,
                       fmt::format("{} has asked to transfer the leadership", node_.name_of(from)), now());
    return send(actors_->raft, raft::transfer_leadership{
                                   request.to.empty() ? no_replica : node_.members.find(request.to)->id});
  }
  response.number = request.number;
  response.term = request.term;
  send_to(from, std::move(response));
}

} // namespace troupe::actors
