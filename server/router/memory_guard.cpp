#include "server/router/memory_guard.hpp"

#include "server/store/limits/sizing.hpp"
#include "server/store/write_class.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

/// Bounds what a cheap write adds, and estimates that for the effects of a script.
std::uint64_t expected_growth(const cluster::operation& write) {
  auto bytes = store::max_growth(write);
  if (const auto* const transaction = std::get_if<cluster::run_transaction>(&write))
    for (const auto& queued : transaction->commands)
      bytes += queued.evaluated ? store::max_growth(*queued.evaluated) : 0;
  return bytes;
}

std::uint64_t expected_growth(const raft::entry& entry) {
  std::uint64_t bytes = 0;
  for (const auto& write : cluster::decode_writes(entry))
    bytes += expected_growth(write.operation);
  return bytes;
}

} // namespace

bool memory_guard::awaits_report() {
  constexpr duration max_wait = std::chrono::seconds(2); // reports come every second
  if (!context_.is_catching_up)
    return false;
  // A node that has less left is better off if it halts at once, and frees its keys.
  if (!awaits_report_until_ && is_tight() && budget_.level() <= store::memory_level::low &&
      state_.cluster().members().size() > 1)
    awaits_report_until_ = context_.now() + max_wait;
  return awaits_report_until_ && context_.now() < *awaits_report_until_ && members_.heard_peers().empty();
}

bool memory_guard::admit(const raft::entry& entry) {
  carry_out(decide_on(entry));
  return !is_paused();
}

void memory_guard::retry(const raft::entry& entry) {
  if (pause_ == memory_pause::halted && !state_.loading())
    carry_out(decide_on(entry));
}

bool memory_guard::admit_chunk() {
  if (has_abandoned_keys())
    return false;
  const auto& [snapshot, loaded_bytes] = *state_.loading();
  const bool is_nearly_done = loaded_bytes >= snapshot->data->size() / 100 * 99; // the rest fits the reserve
  if (loaded_bytes > 0 && !is_nearly_done && ((is_exhausted() && budget_.is_depleted()) || is_hopeless()))
    halt();
  else if (pause_ == memory_pause::halted)
    resume();
  return pause_ != memory_pause::halted;
}

std::optional<std::string> memory_guard::load_step() {
  const auto heap_bytes = context_.setup.options.gauges.heap_bytes;
  const auto baseline = heap_bytes() - (state_.loading()->bytes == 0 ? 0 : loaded_heap_bytes_);
  auto error = state_.load_step();
  loaded_heap_bytes_ = heap_bytes() - baseline;
  return error;
}

memory_decision memory_guard::decide_on(const raft::entry& entry) {
  if (shortage_ && budget_.level() < store::memory_level::critical)
    shortage_.reset();
  if (context_.is_catching_up && is_hopeless())
    return memory_decision::halt;
  if (!is_exhausted())
    return memory_decision::apply;
  track_shortage();
  const auto growth = expected_growth(entry);
  if (growth > 0 || budget_.is_depleted()) { // give up all else first
    state_.limit_views();
    while (is_exhausted() && state_.free_step()) {
    }
  }
  return is_exhausted() ? decide(examine(entry, growth)) : memory_decision::apply;
}

shortage_facts memory_guard::examine(const raft::entry& entry, std::uint64_t growth) {
  constexpr std::int64_t max_current_age_ms = 500;
  return {.is_depleted = budget_.is_depleted(),
          .is_catching_up = context_.is_catching_up,
          .is_behind = time_.log_time().ms - entry.time.ms > max_current_age_ms,
          .is_fragmented = is_fragmented(),
          .may_reload = context_.setup.is_durable && !state_.is_version_unsupported() &&
                        context_.now() >= shortage_->next_reload_at,
          .adds_data = growth > 0,
          .is_overdrawn = shortage_->overdraft + growth > context_.setup.options.max_overdraft,
          .exceeds_capacity = shortage_->used_bytes > budget_.data_capacity(),
          .is_admitted_by_self = context_.is_leader() && state_.applied_term() == context_.soft_state.term};
}

void memory_guard::track_shortage() {
  const std::uint64_t used = state_.keyspace().used_bytes();
  if (!shortage_)
    shortage_ = shortage{.used_bytes = used};
  const auto added = used - std::min(used, std::exchange(shortage_->used_bytes, used));
  shortage_->overdraft = budget_.is_depleted() ? shortage_->overdraft + added : 0;
}

/// Whether the gaps in the heap explain the shortage, and not the buffers of clients. A node that catches up
/// has not served any yet.
bool memory_guard::is_fragmented() {
  constexpr duration check_interval = std::chrono::milliseconds(5); // `large_gap_bytes` is slow
  if (context_.now() >= shortage_->next_check_at) {
    shortage_->next_check_at = context_.now() + check_interval;
    shortage_->gap_bytes = budget_.large_gap_bytes();
  }
  return shortage_->gap_bytes > 0 &&
         (context_.is_catching_up ||
          shortage_->used_bytes + shortage_->gap_bytes > budget_.data_capacity() / 8 * 7);
}

/// Whether the rest of the memory is needed for what the leader sends. That is more than the reserve of a
/// very small node, because the leader chooses its window by its own memory.
bool memory_guard::is_tight() const {
  constexpr std::uint64_t burst_bytes = 3 * (16 << 20); // the largest window, in three buffers
  return budget_.level() != store::memory_level::ok || budget_.spare_bytes() < burst_bytes;
}

/// Whether the data that is still to come clearly cannot fit. The node then halts while it has much of its
/// reserve, which Raft needs for the entries that arrive meanwhile.
bool memory_guard::is_hopeless() const {
  using enum store::memory_level;
  if (!is_tight())
    return false;
  const auto held = state_.loading()
                        ? static_cast<std::uint64_t>(std::max<std::int64_t>(loaded_heap_bytes_, 0))
                        : data_bytes();
  const auto all = all_data_bytes();
  const auto most = all - all / 8;
  if (most <= held)
    return false;
  if (most > budget_.data_capacity())
    return budget_.level_after(all - held) == exhausted;
  // Other processes hold at least half of a reserve, and the data cannot fit until they free it.
  return budget_.own_level() == ok && budget_.level() >= critical &&
         budget_.level_after(most - held) == exhausted;
}

void memory_guard::carry_out(memory_decision decision) {
  if (decision == memory_decision::reload)
    prepare_reload();
  else if (decision == memory_decision::halt)
    halt();
  else
    resume();
}

void memory_guard::halt() {
  pause_ = memory_pause::halted;
  const bool are_others_to_blame = !is_exhausted_alone() && !should_abandon_keys();
  are_others_to_blame ? report_other_processes() : report_need();
}

void memory_guard::report_other_processes() {
  if (context_.now() < next_warning_line_at_)
    return;
  next_warning_line_at_ = context_.now() + std::chrono::minutes(1);
  context_.host.log(
      actors::log_level::warning,
      fmt::format("out of memory, because other processes of its control group hold a part: this node is "
                  "halted. It applies no entry after index {}, but still stores them and votes. It resumes "
                  "when they free their memory. If they need it, restart the node with a higher limit",
                  state_.applied().value));
}

/// Tells the peers and the log how much memory the data needs.
void memory_guard::report_need() {
  members_.raise_peak(data_bytes());
  if (context_.now() < next_error_line_at_)
    return;
  next_error_line_at_ = context_.now() + std::chrono::minutes(1);
  context_.host.log(
      actors::log_level::error,
      fmt::format("out of memory: this node is halted. It applies no entry after index {}, but still "
                  "stores them and votes. Restart it with more memory: the data that it has seen needs {} "
                  "MB. `troupe-admin status` on another node tells what all of it needs",
                  state_.applied().value, store::memory_needed_for(data_bytes()) / 1'000'000 + 1));
}

void memory_guard::prepare_reload() {
  pause_ = memory_pause::preparing;
  shortage_->next_reload_at = never; // one that has not helped is not repeated
  context_.host.log(
      actors::log_level::warning,
      fmt::format("out of memory, because the heap is fragmented: reloading the data at index {}",
                  state_.applied().value));
}

void memory_guard::begin_saving() {
  pause_ = memory_pause::saving;
  snapshots_.begin();
}

void memory_guard::begin_loading() {
  pause_ = memory_pause::loading;
  clients_.exports().on_snapshot_load();
}

/// The memory that this node's data takes. During a load, the rest of the snapshot is assumed to be like its
/// beginning. Small keys take several times their serialized size.
std::uint64_t memory_guard::data_bytes() const {
  const auto* const load = state_.loading();
  if (load == nullptr)
    return state_.keyspace().used_bytes();
  const auto factor =
      std::max(1.0, static_cast<double>(loaded_heap_bytes_) / static_cast<double>(load->bytes));
  return static_cast<std::uint64_t>(factor * static_cast<double>(load->snapshot->data->size()));
}

/// The memory that all data takes, here or on a peer. The beginning of a snapshot can be unlike its rest, so
/// `data_bytes` counts only once the loaded part has filled the node up to its reserve.
std::uint64_t memory_guard::all_data_bytes() const {
  const bool is_too_early = state_.loading() && budget_.own_level() == store::memory_level::ok;
  return std::max(is_too_early ? state_.loading()->snapshot->data->size() : data_bytes(),
                  members_.peer_data_bytes());
}

/// A load halts only after its first chunk.
bool memory_guard::has_abandoned_keys() const {
  return pause_ == memory_pause::halted && state_.loading() && state_.loading()->bytes == 0;
}

/// Whether a halted node frees its keys. It has almost no memory left, but Raft needs some to store new
/// entries. Only a restart brings the keys back, so the node must be sure that the data cannot fit. Memory
/// that other processes hold proves nothing, because they may free it.
bool memory_guard::should_abandon_keys() const {
  if (pause_ != memory_pause::halted || has_abandoned_keys())
    return false;
  const auto data = all_data_bytes(), capacity = budget_.data_capacity();
  // A small node is full before it reaches its capacity. While it catches up, no client holds the memory.
  return data > capacity || (context_.is_catching_up && data > capacity / 2 && is_exhausted_alone() &&
                             budget_.large_gap_bytes() == 0);
}

bool memory_guard::has_work() const {
  if (should_abandon_keys())
    return true;
  return (pause_ == memory_pause::preparing || pause_ == memory_pause::saving) && !state_.is_snapshotting() &&
         !state_.is_hashing() && context_.responses.has_room();
}

bool memory_guard::advance() {
  constexpr duration retry_interval = std::chrono::seconds(30);
  if (should_abandon_keys()) {
    report_need(); // the halt may have blamed other processes
    clients_.before_snapshot_load();
    state_.abandon_keys();
    do
      budget_.level(); // returns the free pages to the system
    while (state_.free_step());
    return true;
  }
  if (!has_work() || clients_.reclaim_expired()) // a snapshot omits those keys, so their events would be lost
    return false;
  if (state_.begin_reload()) {
    begin_loading();
  } else if (pause_ == memory_pause::preparing &&
             state_.applied() > state_.snapshots().last_snapshot().index) {
    begin_saving();
  } else {
    context_.host.log(
        actors::log_level::warning,
        "cannot reload the data, because its snapshot has failed. If the disk is full, make room on it");
    resume();
    shortage_->next_reload_at = context_.now() + retry_interval;
  }
  return pause_ == memory_pause::loading;
}

} // namespace troupe::router
