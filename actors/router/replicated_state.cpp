#include "actors/router/replicated_state.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

void replicated_state::record_applied(const raft::entry& entry) {
  applied_ = entry.index;
  applied_term_ = entry.term;
  applied_bytes_ += raft::encoded_bytes(entry.payload);
}

std::optional<std::string> replicated_state::load_snapshot(const install_snapshot& message) {
  auto reader = message.reader;
  if (!reader) { // loaded from disk
    reader = state_.make_snapshot_reader();
    if (auto error = reader->read(message.snapshot->data, true))
      return error;
    // Checksum the snapshot, so that a node that stopped on a mismatch detects it again after a restart.
    stable_hasher hasher;
    hasher.add_chunk(message.snapshot->data);
    last_checksum_ = {version_, message.snapshot->last_index, hasher.value()};
  }
  pending_.reset();
  state_.load_snapshot(*reader);
  applied_ = message.snapshot->last_index;
  applied_term_ = message.snapshot->last_term;
  snapshot_index_ = applied_;
  applied_bytes_ = 0;
  snapshot_bytes_ = message.snapshot->data.size();
  return std::nullopt;
}

bool replicated_state::maybe_begin_snapshot() {
  if (options_.snapshot_after_bytes == 0 || pending_ ||
      applied_bytes_ < std::max(options_.snapshot_after_bytes, snapshot_bytes_ / 4))
    return false;
  begin_snapshot();
  return true;
}

void replicated_state::begin_checksum() {
  begin_snapshot();
  pending_->hasher.emplace();
}

void replicated_state::begin_snapshot() {
  const auto keep_bytes = options_.snapshot_after_bytes / 4;
  const auto entries = applied_ - std::exchange(snapshot_index_, applied_);
  auto& pending = pending_.emplace();
  pending.last_index = applied_;
  pending.keep_entries = applied_bytes_ == 0 ? 0 : entries * keep_bytes / applied_bytes_;
  pending.data.reserve(snapshot_bytes_ + std::exchange(applied_bytes_, 0));
  pending.writer = state_.take_snapshot();
}

std::optional<snapshot_taken> replicated_state::write_snapshot_chunk() {
  if (!pending_)
    return std::nullopt;
  const auto offset = pending_->data.size();
  const bool is_complete = pending_->writer->write_chunk(pending_->data, options_.snapshot_chunk_bytes);
  if (pending_->hasher)
    pending_->hasher->add_chunk(std::string_view(pending_->data).substr(offset));
  if (!is_complete)
    return std::nullopt;
  if (pending_->hasher)
    last_checksum_ = {version_, pending_->last_index, pending_->hasher->value()};
  snapshot_bytes_ = pending_->data.size();
  snapshot_taken snapshot{pending_->last_index, std::move(pending_->data), pending_->keep_entries};
  pending_.reset();
  return snapshot;
}

} // namespace troupe::actors
