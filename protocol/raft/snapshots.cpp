// Log compaction and InstallSnapshot (section 7).

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

#include <stdexcept>
#include <utility>

namespace troupe::raft {

namespace {

/// Stands in for data that will not be read again.
struct released_data final : snapshot_data {
  explicit released_data(std::uint64_t size) : bytes(size) {}
  std::uint64_t size() const override { return bytes; }
  std::string read_some(std::uint64_t, std::size_t) const override {
    throw std::runtime_error("the snapshot has been released");
  }
  std::uint64_t bytes;
};

/// Whether the follower has received all of a snapshot that the leader has replaced.
bool is_spent(const outgoing_snapshot& transfer, const snapshot_ptr& latest) {
  return transfer.snapshot && transfer.snapshot != latest &&
         transfer.acked == transfer.snapshot->data->size();
}

/// A follower installs a snapshot only once its state machine has checked it, which may hang. The old file
/// must not fill the leader's disk meanwhile.
void release_if_spent(outgoing_snapshot& transfer, const snapshot_ptr& latest) {
  if (!is_spent(transfer, latest))
    return;
  auto header = *transfer.snapshot;
  header.data = std::make_shared<released_data>(transfer.acked);
  transfer.snapshot = std::make_shared<snapshot>(std::move(header));
}

} // namespace

void core::handle(compact& in) {
  const auto term = log_.term_at(in.last_index);
  const auto previous_index = snapshot_ ? snapshot_->last_index : log_index{};
  if (in.last_index > commit_ || in.last_index <= previous_index || !term)
    return reject(fmt::format("cannot compact log [{}, {}] with commit index {} to index {}",
                              log_.first_index().value, log_.last_index().value, commit_.value,
                              in.last_index.value));
  while (configurations_.size() > 1 && configurations_[1].first <= in.last_index)
    configurations_.erase(configurations_.begin());
  configurations_.front().first = in.last_index;
  snapshot_ = std::make_shared<snapshot>(
      snapshot{in.last_index, *term, configurations_.front().second, std::move(in.data), in.time});
  log_.compact(compaction_index(in));
  if (role() == role_kind::leader)
    for (auto& peer : leader_state().followers)
      release_if_spent(peer.in_transit, snapshot_);
  effects_.write.snapshot = snapshot_;
  effects_.write.keep_after = log_.base_index();
}

/// The highest index that every reachable follower has, or is receiving in a snapshot.
log_index core::min_follower_index() const {
  auto lowest = log_.last_index();
  if (const auto* state = as_leader())
    for (const auto& peer : state->followers) {
      const auto& pending = peer.in_transit.snapshot;
      if (!peer.is_unreachable(now_, response_timeout()))
        lowest = std::min(lowest, pending ? pending->last_index : peer.match);
    }
  return lowest;
}

/// Keeps some entries that the snapshot covers, so that lagging followers need no snapshot.
log_index core::compaction_index(const compact& in) const {
  const auto before = [&](std::uint64_t entries) {
    return log_index{in.last_index.value - std::min(in.last_index.value, entries)};
  };
  const auto follower_index =
      std::max(min_follower_index(), before(in.keep_entries * compact::follower_retention_factor));
  return std::max(log_.base_index(), std::min(follower_index, before(in.keep_entries)));
}

// ---- sending

/// Sends the next chunk. The follower gets no entries until the snapshot is installed. Switches to the latest
/// snapshot if no chunk has been acknowledged yet, or if the follower has long stopped responding. The old
/// file would otherwise occupy this replica's disk for as long, and may be too large for the follower's.
void core::send_snapshot(progress& peer) {
  auto& state = leader_state();
  auto& in_transit = peer.in_transit;
  constexpr int timeouts = 8; // a short silence must not discard a transfer that is almost complete
  if (in_transit.acked == 0 ||
      (in_transit.snapshot != snapshot_ && peer.is_unreachable(now_, timeouts * response_timeout()))) {
    require(snapshot_ != nullptr, "entry {} is compacted, but there is no snapshot", peer.next.value);
    if (in_transit.snapshot != snapshot_) {
      decide(act::sends_snapshot, peer.id,
             {.kind = because::entries_compacted, .index = snapshot_->last_index});
      peer.become_snapshot(snapshot_);
    }
    peer.catch_up_to = log_.last_index();
  }
  if (!options_.reliable_transport) // treat a chunk in flight as lost
    in_transit.sent = in_transit.acked;
  const auto& snap = *in_transit.snapshot;
  const auto offset = in_transit.sent;
  // While the window is full, an empty chunk serves as the heartbeat: copies would congest a slow link.
  const auto max_bytes = peer.next_transfer_at(options_) == never ? 0 : options_.chunk_size_limit();
  auto data = snap.data->read(offset, max_bytes);
  const auto size = data.size();
  if (options_.reliable_transport && offset == 0 && size > 0)
    check_match_index(peer);
  in_transit.sent += size;
  const bool done = (size > 0 ? in_transit.sent : in_transit.acked) == snap.data->size();
  peer.on_sent({.sequence = state.next_sequence,
                .sent_at = now_,
                .previous_index = {},
                .bytes = size,
                .end_offset = in_transit.sent},
               options_);
  send_as_leader(peer.id, snapshot_chunk{hard_state_.term, state.next_sequence, snap.last_index,
                                         snap.last_term, snap.configuration.voters,
                                         snap.configuration.learners, offset, std::move(data), done});
  ++state.next_sequence;
}

/// Installing a snapshot would hide data loss on the follower, so an empty append first checks the match
/// index. That entry may be compacted, but its term is known if this leader created it.
void core::check_match_index(progress& peer) {
  auto& state = leader_state();
  if (peer.match < state.term_start)
    return;
  peer.on_sent(
      {.sequence = state.next_sequence, .sent_at = now_, .previous_index = peer.match, .must_match = true},
      options_);
  send_as_leader(
      peer.id,
      append_request{hard_state_.term, state.next_sequence, peer.match, hard_state_.term, commit_, {}});
  ++state.next_sequence;
}

/// A reply acknowledges all data before its offset. catch_up() then sends what the window allows.
void core::on_message(replica_id from, snapshot_reply& message) {
  if (!observe_term(from, message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer)
    return;
  const auto request = peer->on_response(message.sequence, now_);
  if (!request || peer->state != progress_state::snapshot)
    return;
  auto& in_transit = peer->in_transit;
  if (message.match >= in_transit.snapshot->last_index)
    return peer->finish_snapshot();
  const auto size = in_transit.snapshot->data->size();
  if (message.next_offset > size)
    return reject("follower requested an offset past the end of the snapshot");
  if (message.next_offset < request->end_offset) // at offset 0, the transfer switches to the latest snapshot
    return peer->rewind_snapshot(is_spent(in_transit, snapshot_) ? 0 : message.next_offset);
  if (message.next_offset <= in_transit.acked) // the response to a duplicate or a heartbeat
    return;
  in_transit.acked = message.next_offset;
  in_transit.sent = std::max(in_transit.sent, in_transit.acked);
  release_if_spent(in_transit, snapshot_);
  if (in_transit.acked == size) // asks whether the snapshot is installed
    send_snapshot(*peer);
}

// ---- receiving

/// A log with a snapshot's last entry also has all earlier ones, and must not be truncated by that snapshot.
/// The snapshot may be a late copy, and the leader may have committed later entries because this replica has
/// acknowledged them. Drill: pitfall-18-late-snapshot.
bool core::has_entry(log_index index, term_number term) const {
  return index <= commit_ || log_.term_at(index) == term;
}

/// Chunks go to storage as they arrive, and each reply waits for that. The reply to the last chunk makes the
/// leader ask once more, and by then the snapshot is installed.
void core::on_message(replica_id from, snapshot_chunk& message) {
  if (!accept_leader(from, message.term, message.sequence))
    return reject_stale_leader(from, message.term);
  if (has_entry(message.last_index, message.last_term)) {
    if (!message.data.empty()) // otherwise the leader only asks whether the snapshot is installed
      decide(act::skips_snapshot, from, {.kind = because::entry_present, .index = message.last_index});
    abandon_incoming_snapshot();
    auto& role = std::get<follower>(role_);
    role.verified = std::max(role.verified, message.last_index);
    adopt_commit(from, message.last_index);
    return send_after_persist(from,
                              snapshot_reply{hard_state_.term, message.sequence, 0, message.last_index});
  }
  // Never mix chunks from different leaders, which may serialize the same state differently.
  if (!incoming_snapshot_ || incoming_snapshot_->sender_term != message.term ||
      incoming_snapshot_->header.last_index != message.last_index)
    incoming_snapshot_ = {
        .sender_term = message.term,
        .header = {message.last_index, message.last_term, {message.voters, message.learners}, nullptr},
        .reader = options_.make_snapshot_reader ? options_.make_snapshot_reader() : nullptr};
  const bool is_heartbeat = message.data.empty() && !message.done;
  if (message.offset == incoming_snapshot_->size && !incoming_snapshot_->is_complete && !is_heartbeat)
    if (auto staged = stage_chunk(message); !staged) {
      abandon_incoming_snapshot();
      return reject(std::move(staged.error()));
    }
  send_after_persist(from, snapshot_reply{hard_state_.term, message.sequence, incoming_snapshot_->size, {}});
}

/// Passes the next chunk to storage, unless it is invalid.
std::expected<void, std::string> core::stage_chunk(snapshot_chunk& message) {
  auto& incoming = *incoming_snapshot_;
  if (incoming.size + message.data.size() > options_.max_snapshot_bytes)
    return std::unexpected(fmt::format("snapshot exceeds {} bytes", options_.max_snapshot_bytes));
  if (incoming.reader) {
    if (const auto error = incoming.reader->read(message.data, message.done))
      return std::unexpected(fmt::format("invalid snapshot: {}", *error));
    incoming.header.time = incoming.reader->time();
  }
  incoming.size += message.data.size();
  incoming.is_complete = message.done;
  effects_.write.received_part = {message.last_index, message.offset, std::move(message.data), message.done};
  return {};
}

void core::abandon_incoming_snapshot() {
  if (incoming_snapshot_ && incoming_snapshot_->size > 0 && !incoming_snapshot_->is_complete)
    effects_.write.received_part.emplace(); // frees the space of the earlier parts
  incoming_snapshot_.reset();
}

/// Replaces the log and configuration with the received snapshot, unless this replica has moved on.
void core::install_snapshot(staged_snapshot staged) {
  if (!incoming_snapshot_ || !incoming_snapshot_->is_complete ||
      incoming_snapshot_->header.last_index != staged.last_index)
    return;
  auto incoming = *std::exchange(incoming_snapshot_, std::nullopt);
  const auto last_index = staged.last_index;
  if (role() != role_kind::follower || incoming.sender_term != hard_state_.term ||
      has_entry(last_index, incoming.header.last_term))
    return;
  decide(act::installs_snapshot,
         {.kind = because::entry_missing, .term = incoming.header.last_term, .index = last_index});
  incoming.header.data = std::move(staged.data);
  snapshot_ = std::make_shared<snapshot>(std::move(incoming.header));
  last_timestamp_ = std::max(last_timestamp_, snapshot_->time);
  log_.reset(last_index, snapshot_->last_term);
  configurations_ = {{last_index, snapshot_->configuration}};
  commit_ = last_index;
  stored_ = last_index;
  std::get<follower>(role_).verified = last_index;
  effects_.write.snapshot = snapshot_;
  effects_.install_snapshot = snapshot_;
}

} // namespace troupe::raft
