// Log compaction and InstallSnapshot (section 7).

#include "protocol/escaped.hpp"
#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

namespace {

/// The size of the longest chunk at `offset` that fits in `budget` bytes after JSON escaping, and ends on a
/// UTF-8 character boundary.
std::size_t text_chunk_size(const std::string& text, std::size_t offset, std::size_t budget) {
  auto end = offset;
  while (end < text.size() && escaped_bytes(text[end]) <= budget)
    budget -= escaped_bytes(text[end++]);
  while (end < text.size() && end > offset && (static_cast<unsigned char>(text[end]) & 0xC0U) == 0x80U)
    --end;
  return end - offset;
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
      snapshot{in.last_index, *term, configurations_.front().second, std::move(in.data)});
  log_.compact(compaction_index(in));
  effects_.write.snapshot = snapshot_;
}

/// The highest index that every reachable follower has, or is receiving in a snapshot.
log_index core::min_follower_index() const {
  auto lowest = log_.last_index();
  if (const auto* state = as_leader())
    for (const auto& peer : state->followers)
      if (!is_unreachable(peer))
        lowest = std::min(lowest, peer.pending_snapshot ? peer.pending_snapshot->last_index : peer.match);
  return lowest;
}

/// Keeps some entries that the snapshot covers, so that slightly lagging followers need no snapshot. This
/// affects only the in-memory log.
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
/// snapshot if no chunk has been acknowledged yet.
void core::send_snapshot(progress& peer) {
  auto& state = leader_state();
  if (!peer.pending_snapshot || peer.snapshot_offset == 0) {
    require(snapshot_ != nullptr, "entry {} is compacted, but there is no snapshot", peer.next.value);
    if (peer.pending_snapshot != snapshot_) // ignore responses for the previous snapshot
      peer.clear_inflights();
    peer.pending_snapshot = snapshot_;
    peer.snapshot_offset = 0;
    peer.catch_up_to = log_.last_index();
  }
  const auto& snap = *peer.pending_snapshot;
  // While a chunk is in flight, an empty one serves as the heartbeat: copies would congest a slow link.
  const auto max_bytes =
      options_.reliable_transport && peer.inflight_bytes > 0 ? 0 : options_.chunk_size_limit();
  const auto size = options_.snapshots_are_text
                        ? text_chunk_size(snap.data, peer.snapshot_offset, max_bytes)
                        : std::min(snap.data.size() - peer.snapshot_offset, max_bytes);
  // Installing the snapshot would hide data loss on the follower, so an empty append first checks the match
  // index. That entry may be compacted, but its term is known if this leader created it.
  if (options_.reliable_transport && peer.snapshot_offset == 0 && size > 0 &&
      peer.match >= state.term_start) {
    peer.on_sent(
        {.sequence = state.next_sequence, .sent_at = now_, .previous_index = peer.match, .must_match = true},
        options_);
    send_as_leader(
        peer.id,
        append_request{hard_state_.term, state.next_sequence, peer.match, hard_state_.term, commit_, {}});
    ++state.next_sequence;
  }
  snapshot_chunk message{hard_state_.term,
                         state.next_sequence,
                         snap.last_index,
                         snap.last_term,
                         snap.configuration.voters,
                         snap.configuration.learners,
                         peer.snapshot_offset,
                         snap.data.substr(peer.snapshot_offset, size),
                         peer.snapshot_offset + size == snap.data.size()};
  peer.next_chunk_at = never;
  peer.on_sent({state.next_sequence, now_, {}, size}, options_);
  ++state.next_sequence;
  send_as_leader(peer.id, std::move(message));
}

void core::on_message(replica_id from, snapshot_reply& message) {
  if (!observe_term(message.term))
    return;
  auto* peer = find_progress(from);
  if (!peer)
    return;
  const bool was_in_flight = peer->on_response(message.sequence, now_).has_value();
  if (!was_in_flight || !peer->pending_snapshot)
    return;
  if (message.match >= peer->pending_snapshot->last_index) {
    peer->raise_match(peer->pending_snapshot->last_index);
    peer->next = peer->match + 1;
    peer->pending_snapshot = nullptr;
    return;
  }
  if (message.next_offset > peer->pending_snapshot->data.size())
    return reject("follower requested an offset past the end of the snapshot");
  if (message.next_offset ==
      peer->snapshot_offset) // response to a duplicate; the requested chunk is in flight
    return;
  const auto acked_bytes = message.next_offset - std::min(message.next_offset, peer->snapshot_offset);
  peer->snapshot_offset = message.next_offset;
  if (options_.snapshot_rate == 0)
    return send_snapshot(*peer);
  peer->next_chunk_at =
      peer->last_sent + duration(std::chrono::seconds(1)) * acked_bytes / options_.snapshot_rate;
}

// ---- receiving

void core::on_message(replica_id from, snapshot_chunk& message) {
  if (!accept_leader(from, message.term, message.sequence))
    return reject_stale_leader(from, message.term);
  // A log with the snapshot's last entry also has all earlier ones, and must not be truncated by a delayed
  // snapshot.
  const bool is_in_log =
      message.last_index <= commit_ || log_.term_at(message.last_index) == message.last_term;
  if (is_in_log) {
    incoming_snapshot_.reset();
    auto& role = std::get<follower>(role_);
    role.verified = std::max(role.verified, message.last_index);
    commit_up_to(message.last_index, false);
    return send_after_persist(from,
                              snapshot_reply{hard_state_.term, message.sequence, 0, message.last_index});
  }
  // Never mix chunks from different leaders, which may serialize the same state differently.
  if (!incoming_snapshot_ || incoming_snapshot_->sender_term != message.term ||
      incoming_snapshot_->last_index != message.last_index)
    incoming_snapshot_ =
        incoming_snapshot{message.term,
                          message.last_index,
                          {},
                          options_.make_snapshot_reader ? options_.make_snapshot_reader() : nullptr};
  const bool is_next_chunk = message.offset == incoming_snapshot_->data.size();
  if (is_next_chunk && incoming_snapshot_->data.size() + message.data.size() > options_.max_snapshot_bytes) {
    incoming_snapshot_.reset();
    return reject(fmt::format("snapshot exceeds {} bytes", options_.max_snapshot_bytes));
  }
  if (is_next_chunk)
    incoming_snapshot_->data.append(message.data);
  if (is_next_chunk && incoming_snapshot_->reader)
    if (const auto error = incoming_snapshot_->reader->read(incoming_snapshot_->data.text(), message.done)) {
      incoming_snapshot_.reset();
      return reject(fmt::format("invalid snapshot: {}", *error));
    }
  if (!is_next_chunk || !message.done)
    return send_after_persist(
        from, snapshot_reply{hard_state_.term, message.sequence, incoming_snapshot_->data.size(), {}});
  install_snapshot(message);
  send_after_persist(from, snapshot_reply{hard_state_.term, message.sequence, 0, message.last_index});
}

// Replaces the log and configuration with the fully received snapshot. `message` is its last chunk.
void core::install_snapshot(const snapshot_chunk& message) {
  snapshot_ = std::make_shared<snapshot>(snapshot{message.last_index,
                                                  message.last_term,
                                                  {message.voters, message.learners},
                                                  incoming_snapshot_->data.take()});
  if (incoming_snapshot_->reader)
    last_timestamp_ = std::max(last_timestamp_, incoming_snapshot_->reader->time());
  effects_.parsed_snapshot = std::move(incoming_snapshot_->reader);
  incoming_snapshot_.reset();
  log_.reset(message.last_index, message.last_term);
  configurations_ = {{message.last_index, snapshot_->configuration}};
  commit_ = message.last_index;
  stored_ = message.last_index;
  std::get<follower>(role_).verified = message.last_index;
  effects_.write.snapshot = snapshot_;
  effects_.install_snapshot = snapshot_;
  effects_.committed.clear(); // the snapshot covers any recovered entries emitted by the first step
}

} // namespace troupe::raft
