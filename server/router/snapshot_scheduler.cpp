#include "server/router/snapshot_scheduler.hpp"

#include "server/store/snapshots/snapshot_serializer.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

/// What one step serializes, and about how long that takes with small keys.
constexpr std::size_t step_bytes = 16 << 10;
constexpr duration step_time = std::chrono::microseconds(500);

} // namespace

void snapshot_scheduler::update() {
  auto& snapshots = state_.snapshots();
  if (auto discard = snapshots.abandon_dropped_views()) {
    context_.host.log(actors::log_level::info,
                      "restarting the snapshot, because too much of its data has changed");
    context_.out.snapshot_parts.push_back(std::move(*discard));
    is_requested_ = true;
  }
  begin_if_due();
  members_.set_snapshotting(is_requested_ || state_.is_snapshotting());
}

void snapshot_scheduler::write_overdue_parts(duration apply_time) {
  constexpr int time_per_apply_time = 16;
  const duration max_time =
      std::chrono::milliseconds(paces_writes_ ? 5 : 40); // paced writes wait for the rest
  auto& snapshots = state_.snapshots();
  if (!snapshots.is_behind())
    return;
  const auto deadline = context_.read_clock() + std::min(time_per_apply_time * apply_time, max_time);
  while (snapshots.is_part_overdue() && context_.read_clock() <= deadline)
    write_step();
  while (snapshots.is_hashing_overdue() && context_.read_clock() <= deadline)
    hash_step();
}

bool snapshot_scheduler::step() {
  update();
  if (state_.snapshots().can_write_part())
    write_step();
  else if (state_.is_hashing())
    hash_step();
  else
    return false;
  return true;
}

bool snapshot_scheduler::pauses_applying() const {
  const auto& snapshots = context_.state.snapshots();
  if (context_.is_catching_up) // the view might be what has crashed this node
    return snapshots.has_parts_left() || snapshots.is_hashing();
  if (!snapshots.has_parts_left() && !snapshots.is_hashing())
    return false;
  if (snapshots.was_abandoned_twice())
    return true;
  // The windows bound what further entries add to the view.
  const bool may_fall_behind =
      paces_writes_ && store::keyspace_view::has_room(state_.keyspace().state().shared);
  return !may_fall_behind && (snapshots.is_far_behind() || is_starved());
}

bool snapshot_scheduler::is_behind() const {
  const auto& snapshots = context_.state.snapshots();
  return snapshots.is_behind() || is_starved();
}

bool snapshot_scheduler::holds_up_writes() const {
  return is_behind() && context_.now() < last_step_at_ + context_.config.request_timeout / 4;
}

/// Whether the snapshot has had too little time. Once a replay would be long, the snapshot in progress gets
/// as much time as the entries that follow it.
bool snapshot_scheduler::is_starved() const {
  return current_ && context_.state.snapshots().has_parts_left() &&
         replay_time_ - std::max(current_->replay_time, max_replay_time()) > current_->work_time;
}

void snapshot_scheduler::hash_step() {
  const bool was_behind = is_behind();
  last_step_at_ = context_.read_clock();
  state_.snapshots().hash_part(step_bytes);
  finish_step(context_.read_clock() - last_step_at_, was_behind);
}

void snapshot_scheduler::write_step() {
  const bool was_behind = is_behind();
  last_step_at_ = context_.read_clock();
  if (auto part = state_.snapshots().write_step(step_bytes))
    context_.out.snapshot_parts.push_back(std::move(*part));
  const auto time = context_.read_clock() - last_step_at_;
  if (current_)
    current_->work_time += time;
  finish_step(time, was_behind);
}

/// Adds what the step has gained on the writes. One that has taken much longer than usual was interrupted. A
/// simulation has no clock for that, and counts the usual time.
void snapshot_scheduler::finish_step(duration time, bool was_behind) {
  const auto& options = context_.setup.options;
  const auto work = options.gauges.clock ? std::min(time, 4 * step_time) : step_time;
  const auto full_step =
      static_cast<std::int64_t>(std::min(step_bytes, options.snapshots.snapshot_chunk_bytes));
  const auto overdue_before = std::exchange(overdue_bytes_, state_.snapshots().overdue_bytes());
  const auto gained_bytes = std::min(static_cast<std::int64_t>(overdue_before - overdue_bytes_), full_step);
  gain_ = std::max(gain_ + work * gained_bytes / full_step, duration(0));
  const bool has_just_fallen_behind = overdue_before == 0 && overdue_bytes_ > 0;
  if (has_just_fallen_behind || (was_behind && !is_behind()))
    gain_ = std::chrono::hours(1); // enough for any caller
}

bool snapshot_scheduler::take_gain(duration work) {
  if (gain_ < work)
    return false;
  gain_ = {};
  return true;
}

void snapshot_scheduler::begin_if_due() {
  if (state_.loading())
    return;
  if (state_.is_snapshotting()) {
    if (!current_) // TROUPE CHECKSUM has begun it
      current_ = {.used_bytes = state_.keyspace().used_bytes(), .replay_time = replay_time_};
    return;
  }
  current_.reset();
  if (state_.applied() < context_.setup.startup.commit) // replaying the stored log needs no space
    return;
  if (disk_.is_freeing_space())
    return;
  const bool is_low = disk_.level_of(context_.self()) != cluster::disk_level::ok;
  // A node that skipped commands of a newer version must not persist the resulting state.
  if (state_.is_version_unsupported() ||
      !(is_requested_ || (is_low && would_free_space()) || would_help_full_peer() || has_turn()))
    return;
  if (state_.applied() == state_.snapshots().last_snapshot().index) {
    // Raft cannot compact the log twice at one index, so an empty write comes first.
    if (!context_.has_leader())
      entry_requested_after_.reset(); // the write may time out
    else if (std::exchange(entry_requested_after_, state_.applied()) != state_.applied())
      writes_.add_own(cluster::by_node(cluster::change_settings{}));
    return;
  }
  begin();
}

void snapshot_scheduler::begin() {
  const bool is_low = disk_.level_of(context_.self()) != cluster::disk_level::ok;
  // Raft keeps a number of entries, whatever their size, so only keeping none is certain to free the log.
  const bool is_tight =
      is_low || !disk_.has_room_to_keep_log() || (context_.is_leader() && disk_.full_peer_index());
  state_.snapshots().begin_snapshot(is_tight ? std::optional<std::uint64_t>(0) : std::nullopt);
  current_ = {.used_bytes = state_.keyspace().used_bytes(),
              .is_tight = is_tight,
              .replay_time = replay_time_,
              .request = last_request_};
  is_requested_ = false;
  due_since_.reset();
}

void snapshot_scheduler::on_part_written(const actors::snapshot_written& response) {
  const bool was_snapshotting = state_.is_snapshotting();
  if (auto snapshot = state_.snapshots().on_part_written(response)) {
    on_stored();
    context_.out.snapshot = std::move(snapshot);
    monitor_.on_snapshot_written(state_.snapshots().last_snapshot().index, last_.request);
  } else if (was_snapshotting && !state_.is_snapshotting()) {
    if (!response.is_out_of_space)
      context_.host.log(
          actors::log_level::error,
          fmt::format(
              "the snapshot at index {} has failed its verification: {}. This node keeps its previous "
              "snapshot and its log, which grows until a snapshot succeeds. Please report this bug",
              response.staged.last_index.value, state_.snapshots().verification_error().value()));
    on_failed();
    monitor_.on_snapshot_failed();
  }
  update();
}

void snapshot_scheduler::on_loaded() {
  replay_time_ = {};
  current_ = {.used_bytes = state_.keyspace().used_bytes()};
  on_stored();
}

void snapshot_scheduler::on_stored() {
  last_ = std::exchange(current_, std::nullopt).value_or(last_);
  replay_time_ -= std::exchange(last_.replay_time, {});
  failed_.reset();
  update_estimate();
}

void snapshot_scheduler::on_failed() {
  failed_ = {.used_bytes = current_.value_or(last_).used_bytes,
             .time = context_.now(),
             .available = disk_.local_available()};
}

void snapshot_scheduler::update_estimate() {
  last_.used_bytes = std::max<std::uint64_t>(last_.used_bytes, state_.keyspace().used_bytes());
  members_.raise_peak(last_.used_bytes);
  disk_.set_next_snapshot_bytes(store::max_snapshot_bytes(state_.keyspace().state()));
}

bool snapshot_scheduler::has_shrunk_since(const attempt& earlier) const {
  return state_.keyspace().used_bytes() < earlier.used_bytes / 4 * 3;
}

bool snapshot_scheduler::would_free_space() const {
  if (failed_)
    return has_shrunk_since(*failed_) || context_.now() >= failed_->time + actors::snapshot_retry_interval ||
           disk_.local_available() - std::min(disk_.local_available(), failed_->available) >
               disk_.segment_bytes();
  const auto& stored = state_.snapshots().last_snapshot();
  // If the last snapshot has kept part of the log, another one frees that.
  return disk_.would_snapshot_make_room() || stored.later_bytes >= disk_.segment_bytes() / 2 ||
         has_shrunk_since(last_) || (!last_.is_tight && stored.index != log_index{});
}

/// Whether this leader should take a snapshot for a follower. A follower whose disk is full can catch up only
/// from a snapshot, and only if that is small enough.
bool snapshot_scheduler::would_help_full_peer() const {
  const auto stored = context_.is_leader() && !failed_ ? disk_.full_peer_index() : std::nullopt;
  return stored && *stored < state_.applied() &&
         (!last_.is_tight || has_shrunk_since(last_) || *stored >= state_.snapshots().last_snapshot().index);
}

/// The time for applying entries after which a snapshot is due. A replay takes up to about three times as
/// long, because the node waits for its turn, and applies entries while it writes the snapshot.
duration snapshot_scheduler::max_replay_time() const {
  return std::max(actors::min_replay_time, last_.work_time);
}

bool snapshot_scheduler::has_turn() {
  constexpr double stagger = 0.125; // of the interval, between two nodes
  constexpr double max_backlog = 2;
  constexpr duration max_wait = std::chrono::minutes(2);
  auto backlog = state_.snapshots().snapshot_backlog();
  if (backlog > 0)
    backlog = std::max(backlog, in_seconds(replay_time_) / in_seconds(max_replay_time()));
  if (context_.is_catching_up) // the snapshot would pause applying, so it must be long overdue
    return backlog >= 2 * max_backlog;
  if (backlog < 1) {
    due_since_.reset();
    return false;
  }
  if (paces_writes_) // a bulk job waits for each node's snapshot, so they come late, and all at once
    return backlog >= max_backlog;
  const auto& members = state_.cluster().members();
  const auto rank =
      std::ranges::count_if(members, [this](const auto& node) { return node.id < context_.self(); });
  if (!due_since_)
    due_since_ = context_.now();
  return backlog >= max_backlog || context_.now() >= *due_since_ + max_wait ||
         (backlog >= 1 + stagger * static_cast<double>(rank) && !members_.is_peer_snapshotting());
}

} // namespace troupe::router
