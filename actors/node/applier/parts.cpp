// The applier's work in parts: loading, saving and hashing the state.

#include "actors/node/applier.hpp"
#include "actors/node/applier/state_calls.hpp"
#include "actors/node/problems.hpp"
#include "protocol/typed/basic_machine.hpp"

#include <fmt/format.h>

namespace troupe::actors {

namespace {

/// A log that lacks room is compacted once it has this part of its usual length.
constexpr double early_snapshot_backlog = 0.25;

/// Returns 0 for a state that is not typed.
std::uint32_t typed_version(const state_machine& machine) {
  const auto* const typed = machine.as_typed();
  return typed ? typed->version() : 0;
}

/// Loads a snapshot into a second state machine, before it replaces the log.
struct load_verifier final : raft::snapshot_reader {
  explicit load_verifier(const snapshottable& verified) : state(verified) {}
  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    std::optional<std::string> error;
    const auto call = try_call("", [&] {
      if (!inner)
        inner = state.make_snapshot_reader();
      error = inner->read(chunk, is_last);
    });
    return call ? error : call.error();
  }
  const snapshottable& state;
  std::unique_ptr<raft::snapshot_reader> inner;
};

} // namespace

// ---- loading

/// The snapshot replaces the entries that are still waiting, and any other that is being loaded.
void applier::begin_load(const install_snapshot& message) {
  if (actors_->is_stopping)
    return;
  auto credits = std::ranges::count(std::exchange(entries_, {}), true, &queued_entry::returns_credit);
  for (credits += std::exchange(load_returns_credit_, message.returns_credit) ? 1 : 0; credits > 0; --credits)
    send(actors_->raft, commit_credit{});
  if (backup_)
    backup_->drop_view();
  hash_.reset();
  is_load_from_leader_ = message.is_from_leader;
  const auto index = message.snapshot->last_index;
  if (!offered_ || offered_->offer.staged.data != message.snapshot->data)
    return loading_snapshot(index, [&] { progress_.begin_load(message); });
  loading_snapshot(index, [&] { progress_.load_parsed(message.snapshot, std::move(offered_->reader)); });
  offered_.reset();
  on_snapshot_loaded();
  publish_progress();
}

/// The directory is still as it was if this throws. The reader is kept, so the snapshot is parsed only once.
void applier::check_offered_part() {
  auto& [offer, reader, offset, is_accepted] = *offered_;
  const auto& data = *offer.staged.data;
  const auto chunk =
      data.size() == 0 ? "" : data.read_some(offset, 2 * settings_.snapshots.snapshot_chunk_bytes);
  offset += chunk.size();
  is_accepted = offset == data.size();
  std::optional<std::string> error;
  const auto call = try_call("", [&] {
    if (!reader)
      reader = state_->make_snapshot_reader();
    error = reader->read(chunk, is_accepted);
  });
  if (!call && call.error().starts_with(program_is_older))
    throw std::runtime_error(call.error());
  if (!call || error)
    throw unloadable_snapshot_error(offer.sender, offer.staged.last_index, call ? *error : call.error());
  if (is_accepted)
    send(actors_->raft, snapshot_accepted{offer.staged});
}

void applier::load_part() {
  const auto index = progress_.loading()->snapshot->last_index;
  if (const auto loaded = loading_snapshot(index, [&] { return progress_.load_chunk(); }); !loaded)
    throw std::runtime_error(cannot_load(index, loaded.error()));
  if (!progress_.loading())
    on_snapshot_loaded();
}

void applier::on_snapshot_loaded() {
  const auto index = progress_.applied();
  loading_snapshot(
      index, [&] { call_state("on_snapshot_loaded", [&] { state_->inner().on_snapshot_loaded(index); }); });
  after_call(state_call::load);
  if (is_load_from_leader_)
    actors_->meters->update([](node_metrics& metrics) { ++metrics.snapshots_received; });
  host_.log(log_level::info, fmt::format("loaded a snapshot up to index {}", progress_.applied().value));
  first_entry_since_ = now();
  has_new_members_ = true;
  snapshot_version_ = typed_version(state_->inner());
  replay_.on_snapshot(progress_.applied(), state_->replies().hashes(), is_load_from_leader_);
  quorum_.on_snapshot(state_->replies().hashes());
  quorum_.on_members(state_->members());
  held_writes_.clear();
  run_held_reads_again();
  report_snapshot(false, false);
  report_session(true);
  answer_executed_writes();
  const auto& sessions = state_->sessions();
  for (const auto* const list : {&state_->members().members(), &state_->members().leaving()})
    for (const auto& member : *list)
      reporter_.on_loaded(member.id, sessions.current(member.id), sessions.last_executed(member.id));
  if (std::exchange(load_returns_credit_, false))
    send(actors_->raft, commit_credit{});
}

// ---- saving

snapshot_options applier::with_verifier(snapshot_options options) const {
  options.make_verifier = [this] { return std::make_unique<load_verifier>(*state_); };
  return options;
}

/// A log that is stalled takes no further entries, which would make a snapshot due. A snapshot that is taken
/// on request or for a lack of room keeps no entries for lagging followers.
///
/// A typed state is saved after the first write of each version. Only a snapshot has its types and its
/// initial values, so without one, a later program could change those unnoticed.
void applier::begin_snapshot_if_due() {
  if (actors_->is_stopping || progress_.is_snapshotting() || progress_.loading() ||
      progress_.applied() == progress_.last_snapshot().index || !replay_.allows_snapshot(progress_.applied()))
    return;
  const bool is_wanted =
      wanted_snapshot_ > progress_.last_snapshot().index && wanted_snapshot_ <= progress_.applied();
  const bool lacks_room =
      room_ != room_level::ample && progress_.snapshot_backlog() >= early_snapshot_backlog;
  const bool is_stuck = room_ == room_level::stalled && entries_.empty() && !has_snapshot_failed_;
  const auto last_write = state_->replies().hashes().last_write;
  saving_state(progress_.applied(), [&] {
    if (is_wanted || lacks_room || is_stuck || (snapshot_retry_at_ != never && now() >= snapshot_retry_at_))
      progress_.begin_snapshot(0);
    else if (typed_version(state_->inner()) > snapshot_version_ && last_write != log_index{})
      progress_.begin_snapshot();
    else
      progress_.maybe_begin_snapshot();
  });
  if (progress_.is_snapshotting()) {
    snapshot_write_ = last_write;
    snapshot_version_ = typed_version(state_->inner());
  }
}

/// The answer to a deletion begins the next attempt.
void applier::write_snapshot_part() {
  send(actors_->log_store, saving_state(progress_.applied(), [&] {
         auto deletion = progress_.abandon_dropped_views();
         return deletion ? std::move(*deletion) : progress_.write_part();
       }));
}

void applier::on_snapshot_written(const snapshot_written& response) {
  const bool was_snapshotting = progress_.is_snapshotting();
  auto snapshot = progress_.on_part_written(response);
  const bool is_complete = snapshot.has_value();
  if (is_complete) {
    const auto& saved = progress_.last_snapshot();
    host_.log(log_level::info, fmt::format("saved a snapshot up to index {}, of {} bytes", saved.index.value,
                                           saved.stored_bytes));
    send(actors_->raft, std::move(*snapshot));
    actors_->meters->update([](node_metrics& metrics) { ++metrics.snapshots_saved; });
    room_ = room_ == room_level::stalled ? room_level::tight : room_level::ample; // until the next tick
    publish_progress();
  }
  if (was_snapshotting && !progress_.is_snapshotting())
    report_snapshot(!is_complete, response.is_out_of_space);
}

void applier::report_snapshot(bool has_failed, bool is_out_of_space) {
  snapshot_retry_at_ = is_out_of_space ? now() + snapshot_retry_interval : never;
  if (has_failed)
    wanted_snapshot_ = {};
  snapshot_outcome outcome{"", is_out_of_space};
  if (is_out_of_space)
    outcome.problem = "the last snapshot did not fit on the disk";
  else if (has_failed)
    outcome.problem = fmt::format("the state machine cannot load its own snapshot ({})",
                                  printable(progress_.verification_error().value(), 1'000));
  if (std::exchange(has_snapshot_failed_, has_failed) || has_failed)
    send(actors_->supervisor, std::move(outcome));
}

// ---- hashing

/// A view can be a copy of the whole state, so the previous one is finished first.
void applier::begin_hash(const request_id& comparison) {
  while (hash_ && !actors_->is_stopping) {
    hash_part();
    publish_progress();
  }
  if (!actors_->is_stopping)
    hash_ = pending_hash{comparison,
                         saving_state(progress_.applied(), [&] { return state_->take_inner_snapshot(); })};
}

void applier::hash_part() {
  if (saving_state(progress_.applied(), [&] { return hash_->view->is_abandoned(); }))
    return hash_.reset();
  std::string part;
  const bool is_last =
      saving_state(progress_.applied(), [&] { return hash_->view->write_chunk(part, checksum_chunk_bytes); });
  hash_->hasher.add(part);
  if (!is_last)
    return;
  send(actors_->supervisor, state_hash{hash_->comparison, hash_->hasher.value()});
  hash_.reset();
}

} // namespace troupe::actors
