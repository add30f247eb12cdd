#include "server/router/monitoring/loading_monitor.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

// The snapshot size and the number of entries that make a load long enough to be reported.
constexpr std::uint64_t long_load_bytes = 16 << 20;
constexpr std::uint64_t long_load_entries = 100'000;

/// The work that makes a replay slow, and the rest that ends it although the node has not caught up.
constexpr duration slow_replay_time = std::chrono::milliseconds(500);
constexpr duration progress_interval = std::chrono::seconds(2);

} // namespace

loading_monitor::loading_monitor(const context& node) : context_(node) {
  const auto& [bytes, snapshot_index, commit, last_checksum] = node.setup.startup;
  if (bytes >= long_load_bytes || commit - snapshot_index >= long_load_entries)
    load_ = {bytes, snapshot_index, commit, node.now(), node.now()};
}

void loading_monitor::on_snapshot(const raft::snapshot& snapshot) {
  if (!load_ && snapshot.data->size() < long_load_bytes)
    return;
  if (!load_)
    load_ = {0, {}, {}, context_.now(), context_.now()};
  load_->snapshot_bytes = snapshot.data->size();
  load_->snapshot_index = snapshot.last_index;
  load_->last_index = std::max(load_->last_index, snapshot.last_index);
}

void loading_monitor::add_work(duration time) {
  replay_time_ += time;
  last_work_at_ = context_.now();
}

/// Whether the replay has taken long enough to be reported. It survives a short rest, because Raft sends the
/// entries in portions. A longer rest ends it: there may be no quorum, and clients must then learn that the
/// cluster is down.
bool loading_monitor::is_replay_slow() {
  if (!context_.is_catching_up ||
      (context_.is_up_to_date() && context_.now() >= last_work_at_ + slow_replay_time))
    replay_time_ = {};
  return replay_time_ >= slow_replay_time;
}

/// A reload counts from the start of its snapshot, and ends with the entry that has waited for it.
void loading_monitor::follow_reload() {
  const auto& state = context_.state;
  if (!load_ && state.keyspace().used_bytes() >= long_load_bytes)
    load_ = {0, {}, {}, context_.now(), context_.now()};
  if (load_)
    load_->last_index = std::max(load_->last_index, state.applied() + 1);
}

bool loading_monitor::update(memory_pause pause) {
  if (pause == memory_pause::halted && !context_.state.loading()) { // no wait will help its clients
    load_.reset();
    return false;
  }
  if (pause != memory_pause::none)
    follow_reload();
  const bool is_slow = is_replay_slow();
  const auto last_known = std::max(context_.commit, context_.setup.startup.commit);
  if (is_slow && !load_ && context_.state.applied() < last_known)
    load_ = {0, {}, {}, context_.now() - replay_time_, context_.now()};
  if (is_slow && load_)
    load_->last_index = std::max(load_->last_index, last_known);
  if (load_ && !is_slow && context_.state.applied() >= load_->last_index) {
    context_.host.log(actors::log_level::info,
                      fmt::format("loaded the data set up to index {} in {:.1f} s", load_->last_index.value,
                                  std::chrono::duration<double>(context_.now() - load_->started_at).count()));
    load_.reset();
  } else if (load_ && pause != memory_pause::halted &&
             context_.now() >= load_->logged_at + progress_interval) {
    load_->logged_at = context_.now();
    log_progress();
  }
  return load_.has_value();
}

std::optional<resp::loading_status> loading_monitor::status() const {
  if (!load_)
    return std::nullopt;
  const auto applied = context_.state.applied();
  const auto* const progress = context_.state.loading();
  const auto loaded_bytes = progress                           ? progress->bytes
                            : applied >= load_->snapshot_index ? load_->snapshot_bytes
                                                               : 0;
  return resp::loading_status{loaded_bytes, load_->snapshot_bytes,
                              load_->last_index -
                                  std::clamp(applied, load_->snapshot_index, load_->last_index),
                              context_.now() - load_->started_at};
}

void loading_monitor::log_progress() const {
  const auto [loaded_bytes, total_bytes, remaining_entries, elapsed] = *status();
  context_.host.log(actors::log_level::info,
                    fmt::format("loading: {} of {} MiB of the snapshot, {} log entries remaining",
                                loaded_bytes >> 20, total_bytes >> 20, remaining_entries));
}

} // namespace troupe::router
