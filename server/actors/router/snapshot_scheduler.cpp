#include "server/actors/router/snapshot_scheduler.hpp"

#include <algorithm>

namespace troupe::actors {

bool snapshot_scheduler::advance() {
  auto& state = context_.state;
  if (state.loading())
    return false;
  if (state.is_snapshotting()) {
    if (!current_) // TROUPE CHECKSUM has begun it
      current_ = {.used_bytes = state.keyspace().used_bytes()};
    return false;
  }
  current_.reset();
  const bool is_low = disk_.level_of(context_.self()) != cluster::disk_level::ok;
  // A node that skipped commands of a newer version must not persist the resulting state.
  if (state.is_version_unsupported() || !(is_requested_ || (is_low && would_free_space()) || has_turn()))
    return false;
  if (state.applied() == state.snapshots().last_snapshot().index) {
    if (!context_.has_leader())
      entry_requested_after_.reset(); // the request may time out
    return context_.has_leader() && std::exchange(entry_requested_after_, state.applied()) != state.applied();
  }
  // A leader then keeps up to a segment for its followers.
  const auto tight_bytes = disk_.segment_bytes() / raft::compact::follower_retention_factor;
  state.snapshots().begin_snapshot(is_low ? std::optional(tight_bytes) : std::nullopt);
  current_ = {.used_bytes = state.keyspace().used_bytes(), .is_tight = is_low};
  is_requested_ = false;
  due_since_.reset();
  return false;
}

void snapshot_scheduler::on_loaded() {
  current_ = {.used_bytes = context_.state.keyspace().used_bytes()};
  on_stored();
}

void snapshot_scheduler::on_stored() {
  last_ = std::exchange(current_, std::nullopt).value_or(last_);
  failed_.reset();
  update_estimate();
}

void snapshot_scheduler::on_out_of_space() {
  failed_ = {.used_bytes = current_.value_or(last_).used_bytes,
             .time = context_.now(),
             .available = disk_.local_available()};
  update_estimate();
}

/// Assumes that the old data compresses as it did, and that what has been written since does not.
std::uint64_t snapshot_scheduler::estimate_size(std::uint64_t used_bytes) const {
  if (failed_)
    return used_bytes;
  const auto& stored = context_.state.snapshots().last_snapshot();
  const auto growth = used_bytes - std::min(used_bytes, last_.used_bytes);
  return std::min(used_bytes, stored.stored_bytes + std::max(growth, stored.later_bytes));
}

bool snapshot_scheduler::would_free_space() const {
  const auto used_bytes = context_.state.keyspace().used_bytes();
  constexpr duration retry_interval = std::chrono::seconds(10);
  const auto has_shrunk_since = [&](const attempt& earlier) {
    return used_bytes < earlier.used_bytes / 4 * 3;
  };
  if (failed_)
    return has_shrunk_since(*failed_) || context_.now() >= failed_->time + retry_interval ||
           disk_.local_available() - std::min(disk_.local_available(), failed_->available) >
               disk_.segment_bytes();
  const auto& stored = context_.state.snapshots().last_snapshot();
  // If the last snapshot has kept part of the log, another one frees that.
  return stored.later_bytes >= disk_.segment_bytes() / 2 || has_shrunk_since(last_) ||
         (!last_.is_tight && stored.index != log_index{});
}

bool snapshot_scheduler::has_turn() {
  constexpr double stagger = 0.125; // of the interval, between two nodes
  constexpr double max_backlog = 2;
  constexpr duration max_wait = std::chrono::minutes(2);
  const auto backlog = context_.state.snapshots().snapshot_backlog();
  if (backlog < 1) {
    due_since_.reset();
    return false;
  }
  const auto& members = context_.state.cluster().members();
  const auto rank =
      std::ranges::count_if(members, [this](const auto& node) { return node.id < context_.self(); });
  if (!due_since_)
    due_since_ = context_.now();
  return backlog >= max_backlog || context_.now() >= *due_since_ + max_wait ||
         (backlog >= 1 + stagger * static_cast<double>(rank) && !members_.is_peer_snapshotting());
}

} // namespace troupe::actors
