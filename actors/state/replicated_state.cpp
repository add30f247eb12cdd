#include "actors/state/replicated_state.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

/// Snapshot bytes to write for each byte that entries allocate. The writes during a snapshot then add about a
/// quarter of its size to the memory, however much they free.
constexpr std::uint64_t snapshot_pace = 4;

} // namespace

void replicated_state::record_applied(const raft::entry& entry, std::size_t allocated_bytes) {
  applied_ = entry.index;
  applied_term_ = entry.term;
  applied_time_ = entry.time;
  const auto bytes = raft::encoded_bytes(entry.payload);
  applied_bytes_ += bytes;
  const auto due_bytes = snapshot_pace * std::max(bytes, allocated_bytes);
  if (pending_)
    pending_->due_offset = std::max(pending_->due_offset, pending_->offset) + due_bytes;
  if (hashing_)
    hashing_->due_offset = std::max(hashing_->due_offset, hashing_->offset) + due_bytes;
}

void replicated_state::set_last_snapshot(const raft::snapshot_data& data) {
  interval_bytes_ =
      std::max<std::uint64_t>({options_.snapshot_after_bytes, data.stored_size(), data.size() / 2});
}

// ---- loading

void replicated_state::begin_load(const install_snapshot& message) {
  pending_.reset();
  hashing_.reset();
  load_ = {{message.snapshot}, state_.make_snapshot_reader(), std::nullopt};
  // A node that stopped on a checksum mismatch must detect it again after a restart.
  if (!message.is_from_leader)
    load_->hasher.emplace();
}

std::optional<std::string> replicated_state::load_chunk() {
  auto& [snapshot, offset] = load_->progress;
  const auto size = snapshot->data->size();
  // Twice the size of a part, which can be slightly oversized, so that stored blocks are read whole.
  const auto chunk = size == 0 ? "" : snapshot->data->read_some(offset, 2 * options_.snapshot_chunk_bytes);
  offset += chunk.size();
  if (load_->hasher)
    load_->hasher->add_chunk(chunk);
  auto error = load_->reader->read(chunk, offset == size);
  if (error)
    load_.reset();
  else if (offset == size)
    finish_load();
  return error;
}

void replicated_state::finish_load() {
  const auto loaded = std::exchange(load_, std::nullopt);
  const auto& snapshot = *loaded->progress.snapshot;
  state_.load_snapshot(*loaded->reader);
  if (loaded->hasher)
    last_checksum_ = {version_, snapshot.last_index, loaded->hasher->value()};
  applied_ = snapshot_index_ = snapshot.last_index;
  applied_term_ = snapshot.last_term;
  applied_time_ = snapshot.time;
  applied_bytes_ = 0;
  set_last_snapshot(*snapshot.data);
}

std::optional<std::string> replicated_state::load_snapshot(const install_snapshot& message) {
  std::optional<std::string> error;
  for (begin_load(message); load_;)
    error = load_chunk();
  return error;
}

// ---- taking

void replicated_state::maybe_begin_snapshot() {
  if (options_.snapshot_after_bytes > 0 && !pending_ && applied_bytes_ >= interval_bytes_)
    begin_snapshot();
}

void replicated_state::begin_checksum() {
  hashing_.reset();
  begin_snapshot();
  pending_->hasher.emplace();
}

void replicated_state::begin_snapshot() {
  // The leader keeps 32 times this for a reachable follower: at least twice the uncompressed snapshot, which
  // covers the writes during a transfer.
  const auto keep_bytes =
      options_.needs_data ? std::max(options_.snapshot_after_bytes / 4, interval_bytes_ / 8) : 0;
  const auto entries = applied_ - std::exchange(snapshot_index_, applied_);
  const auto bytes = std::exchange(applied_bytes_, 0);
  auto& pending = pending_.emplace();
  pending.result = {applied_, nullptr, bytes == 0 ? 0 : entries * keep_bytes / bytes, applied_time_};
  pending.writer = state_.take_snapshot();
}

write_snapshot replicated_state::write_part() {
  auto& pending = *pending_;
  raft::snapshot_part part{pending.result.last_index, pending.offset, {}, true};
  if (options_.needs_data || pending.hasher)
    part.is_last = pending.writer->write_chunk(part.data, options_.snapshot_chunk_bytes);
  if (pending.hasher)
    pending.hasher->add_chunk(part.data);
  if (!options_.needs_data)
    part.data = {};
  pending.offset += part.data.size();
  ++parts_in_flight_;
  if (part.is_last)
    pending.writer.reset();
  if (part.is_last && pending.hasher)
    last_checksum_ = {version_, part.last_index, pending.hasher->value()};
  return {std::move(part)};
}

std::optional<snapshot_taken> replicated_state::on_part_written(const snapshot_written& response) {
  --parts_in_flight_;
  const auto& [last_index, data] = response.staged;
  if (!data || !pending_ || pending_->result.last_index != last_index)
    return std::nullopt;
  auto result = std::exchange(pending_, std::nullopt)->result;
  result.data = data;
  set_last_snapshot(*data);
  return result;
}

// ---- hashing

void replicated_state::begin_hashing() {
  if (pending_)
    pending_->hasher.reset();
  hashing_ = pending_hash{applied_, state_.take_snapshot()};
}

void replicated_state::hash_part() {
  std::string part;
  const bool is_last = hashing_->writer->write_chunk(part, options_.snapshot_chunk_bytes);
  hashing_->hasher.add_chunk(part);
  hashing_->offset += part.size();
  if (!is_last)
    return;
  last_checksum_ = {version_, hashing_->index, hashing_->hasher.value()};
  hashing_.reset();
}

} // namespace troupe::actors
