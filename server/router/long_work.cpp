// The work that would delay other requests. It is done in pieces, each in a step of its own, which begins
// when the earlier effects have been sent and the mailbox has been emptied.

#include "server/router/core.hpp"
#include "server/store/snapshots/snapshot_serializer.hpp"

namespace troupe::router {

instant core::next_piece_at() const {
  if (has_unserved_reads_ || can_apply() || clients_.exports().has_work() || guard_.has_work())
    return context_.now();
  if (context_.busy.time >= busy_meter::max_time / 2) // resets it, before it delays an entry or a read
    return context_.now();
  if (state_.loading())
    return std::max(context_.now(), std::min(load_rest_until_, shards_.next_run_at()));
  const bool has_background_work =
      state_.snapshots().can_write_part() || state_.is_hashing() || state_.has_deleted_data();
  return std::min({has_background_work ? background_rest_until_ : never,
                   has_entries_to_apply() ? apply_rest_until_ : never, shards_.next_run_at()});
}

void core::handle(const next_step&) {
  context_.busy.time = {};
  // When both are due, trials and the other work take turns.
  was_last_piece_trial_ =
      replication_.leader.is_trial_due() && (!was_last_piece_trial_ || next_piece_at() > context_.now());
  if (was_last_piece_trial_)
    return run_trials();
  has_unserved_reads_ = false;
  clients_.exports().step();
  if (guard_.advance())
    on_load_begun();
  if (state_.loading())
    load_snapshot_chunk();
  else
    do_background_work();
  if (effects_.fatal_error)
    return;
  if (context_.now() >= shards_.next_run_at())
    shards_.run();
  apply_committed();
}

/// Executes the waiting scripts and expensive writes on the state at the end of the log, reverts them, and
/// proposes their effects (server/docs/design/scripts.md).
void core::run_trials() {
  const auto started_at = context_.now();
  const auto time = std::max(replication_.time.log_time(), state_.cluster().time());
  {
    using result = replication::proposer::trial_result;
    std::size_t bytes = 0;
    auto speculation = state_.speculate();
    const auto snapshot_bytes = [this] { return store::max_snapshot_bytes(state_.keyspace().state()); };
    replication_.leader.run_trials(time, [&](log_index index, auto& entry, replication::footprint unapplied) {
      const auto bytes_before = snapshot_bytes();
      auto tried = speculation.execute({index, context_.soft_state.term, time}, entry.data);
      context_.busy.time = context_.update_time() - started_at;
      auto growth = std::max(snapshot_bytes(), bytes_before) - bytes_before;
      if (speculation.heap_growth() >= store::max_speculation_bytes) // a cheap entry may have been cut short
        growth = std::max(growth, entry.size.growth);
      if (entry.needs_trial) {
        entry.size.memory = growth; // the bound on a snapshot grows at least as much as the data
        if (growth > 0 && !memory_.accept_growth(entry, tried))
          return result::screen_again;
      }
      if (!admission_.accept_trial(entry, std::move(tried), growth, unapplied))
        return result::screen_again;
      bytes += entry.data.size();
      const bool has_room = bytes + speculation.heap_growth() < store::max_speculation_bytes;
      return has_room && !context_.busy.must_yield() ? result::continues : result::ends_batch;
    });
  }
  if (context_.busy.must_yield())
    context_.busy.last_delay = context_.update_time();
  snapshots_.update(); // a trial can drop a view too
}

/// Writes a snapshot, computes a checksum or frees deleted data, for about half a millisecond. While requests
/// arrive, each piece is followed by a longer rest, so that most of them never wait for one. There is no rest
/// while writes wait for the work.
void core::do_background_work() {
  constexpr int rest_per_work = 3;
  const auto started_at = context_.update_time(); // the exports have had their turn
  if (started_at < background_rest_until_ || !(snapshots_.step() || state_.free_step()))
    return;
  const auto finished_at = context_.update_time();
  const bool is_pausing = is_applying_paused();
  if (is_pausing && !backlog_.empty()) {
    loading_.add_work(finished_at - started_at);
    update_condition();
  }
  if (std::exchange(has_had_requests_, false) && !is_pausing && !snapshots_.is_behind())
    background_rest_until_ = finished_at + rest_per_work * (finished_at - started_at);
}

} // namespace troupe::router
