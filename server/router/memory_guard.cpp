#include "server/router/memory_guard.hpp"

#include "server/store/write_class.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

bool may_add_data(const raft::entry& entry) {
  return std::ranges::any_of(cluster::decode_writes(entry),
                             [](const auto& write) { return store::max_growth(write.operation) > 0; });
}

} // namespace

bool memory_guard::admit(const raft::entry& entry) {
  // A leader admits the entries of its term for its own memory. It also runs trials and slot moves on its
  // keys.
  if (context_.is_leader() && state_.applied_term() == context_.soft_state.term)
    return true;
  set_pause(choose_pause(entry));
  return context_.pause == memory_pause::none;
}

void memory_guard::retry(const raft::entry& entry) {
  if (context_.pause == memory_pause::halted)
    set_pause(choose_pause(entry));
}

memory_pause memory_guard::choose_pause(const raft::entry& entry) {
  if (const auto& is_forced = context_.setup.hooks.forces_reload;
      is_forced && state_.applied() > reloaded_at_ && !state_.is_version_unsupported() &&
      is_forced(entry.index))
    return memory_pause::preparing;
  const auto is_exhausted = [this] { return budget_.level() == store::memory_level::exhausted; };
  if (!has_recovered_ && budget_.level() < store::memory_level::critical) {
    has_recovered_ = true;
    next_reload_at_ = {};
  }
  if (!is_exhausted() || !may_add_data(entry))
    return memory_pause::none;
  state_.limit_views();
  while (is_exhausted() && state_.free_step()) {
  }
  // A node that is current reports its shortage, and the leader then refuses such writes. So it can afford
  // the few that are on their way, and keeps serving.
  if (!is_exhausted() || !(budget_.is_depleted() || context_.is_catching_up))
    return memory_pause::none;
  if (should_reload())
    return memory_pause::preparing;
  // If clients hold the memory, only applying their writes frees it.
  const bool is_data_to_blame = !has_recovered_ || state_.keyspace().used_bytes() > budget_.data_capacity();
  return budget_.is_depleted() && is_data_to_blame ? memory_pause::halted : memory_pause::none;
}

bool memory_guard::should_reload() {
  constexpr duration check_interval = std::chrono::milliseconds(5); // `is_fragmented` is slow
  if (!context_.setup.is_durable || state_.is_version_unsupported() || context_.now() < next_reload_at_)
    return false;
  next_reload_at_ = context_.now() + check_interval;
  return budget_.is_fragmented();
}

void memory_guard::set_pause(memory_pause next) {
  context_.pause = next;
  if (next == memory_pause::preparing) {
    reloaded_at_ = state_.applied();
    has_recovered_ = false;
    next_reload_at_ = never; // a reload that has not helped is not repeated
    context_.host.log(
        actors::log_level::warning,
        fmt::format("out of memory, because the heap is fragmented: reloading the data at index {}",
                    reloaded_at_.value));
  } else if (next == memory_pause::halted && context_.now() >= next_error_line_at_) {
    next_error_line_at_ = context_.now() + std::chrono::minutes(1);
    const auto used_mb = state_.keyspace().used_bytes() >> 20;
    context_.host.log(
        actors::log_level::error,
        fmt::format("out of memory: this node applies no entry after index {}, but still stores them and "
                    "votes. Restart it with more memory: its data so far is {} MB, which needs {} MB",
                    state_.applied().value, used_mb, used_mb * 3 / 2 + 300));
  }
}

bool memory_guard::has_work() const {
  return (context_.pause == memory_pause::preparing || context_.pause == memory_pause::saving) &&
         !state_.is_snapshotting() && !state_.is_hashing() && context_.responses.has_room();
}

bool memory_guard::advance() {
  constexpr duration retry_interval = std::chrono::seconds(30);
  if (!has_work() || clients_.reclaim_expired()) // a snapshot omits those keys, so their events would be lost
    return false;
  if (state_.begin_reload()) {
    context_.pause = memory_pause::loading;
    clients_.exports().on_snapshot_load();
  } else if (context_.pause == memory_pause::preparing &&
             state_.applied() > state_.snapshots().last_snapshot().index) {
    context_.pause = memory_pause::saving;
    snapshots_.begin();
  } else {
    context_.host.log(
        actors::log_level::warning,
        "cannot reload the data, because its snapshot has failed. If the disk is full, make room on it");
    context_.pause = memory_pause::none;
    next_reload_at_ = context_.now() + retry_interval;
  }
  return context_.pause == memory_pause::loading;
}

} // namespace troupe::router
