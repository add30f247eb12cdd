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
  last_snapshot_.later_bytes += bytes;
  const auto due_bytes = snapshot_pace * std::max(bytes, allocated_bytes);
  if (pending_)
    pending_->due_offset += due_bytes;
  if (hashing_)
    hashing_->due_offset += due_bytes;
}

void replicated_state::set_last_snapshot(log_index index, const raft::snapshot_data_ptr& data,
                                         std::uint64_t later_bytes) {
  last_snapshot_ = {index, data->stored_size(), later_bytes, data};
  retry_after_bytes_ = 0;
  verification_error_.reset();
  abandoned_in_a_row_ = 0;
  interval_bytes_ =
      std::max<std::uint64_t>({options_.snapshot_after_bytes, data->stored_size(), data->size() / 2});
}

// ---- loading

void replicated_state::begin_load(const install_snapshot& message) {
  pending_.reset();
  hashing_.reset();
  // GCC 16.2 destroys a member in nested braces twice if a later initializer throws, as this call may.
  auto reader = state_.make_snapshot_reader();
  load_ = {{message.snapshot}, std::move(reader), std::nullopt};
  // A node that stopped on a checksum mismatch must detect it again after a restart.
  if (!message.is_from_leader)
    load_->hasher.emplace();
}

std::expected<void, std::string> replicated_state::load_chunk() {
  auto& [snapshot, offset] = load_->progress;
  const auto size = snapshot->data->size();
  // Twice the size of a part, which can be slightly oversized, so that stored blocks are read whole.
  const auto chunk = size == 0 ? "" : snapshot->data->read_some(offset, 2 * options_.snapshot_chunk_bytes);
  offset += chunk.size();
  if (load_->hasher)
    load_->hasher->add_chunk(chunk);
  if (auto error = load_->reader->read(chunk, offset == size)) {
    load_.reset();
    return std::unexpected(std::move(*error));
  }
  if (offset == size)
    finish_load();
  return {};
}

void replicated_state::finish_load() {
  const auto loaded = std::exchange(load_, std::nullopt);
  const auto& snapshot = *loaded->progress.snapshot;
  state_.load_snapshot(*loaded->reader);
  if (loaded->hasher)
    last_checksum_ = {version_, snapshot.last_index, loaded->hasher->value()};
  applied_ = snapshot.last_index;
  applied_term_ = snapshot.last_term;
  applied_time_ = snapshot.time;
  set_last_snapshot(snapshot.last_index, snapshot.data, 0);
}

std::expected<void, std::string> replicated_state::load_snapshot(const install_snapshot& message) {
  std::expected<void, std::string> loaded;
  for (begin_load(message); load_;)
    loaded = load_chunk();
  return loaded;
}

void replicated_state::load_parsed(raft::snapshot_ptr snapshot,
                                   std::unique_ptr<raft::snapshot_reader> parsed) {
  pending_.reset();
  hashing_.reset();
  load_ = {{std::move(snapshot)}, std::move(parsed), std::nullopt};
  finish_load();
}

// ---- taking

double replicated_state::snapshot_backlog() const {
  if (options_.snapshot_after_bytes == 0 || last_snapshot_.later_bytes < retry_after_bytes_)
    return 0;
  return static_cast<double>(last_snapshot_.later_bytes) / static_cast<double>(interval_bytes_);
}

void replicated_state::maybe_begin_snapshot() {
  // Saving and verifying then take about a tenth of the time, at 100 MB/s.
  const std::chrono::seconds time_for_size(interval_bytes_ / 5'000'000);
  const bool is_replay_long = replay_time_ >= std::max<duration>(min_replay_time, time_for_size);
  if (!pending_ && (snapshot_backlog() >= 1 || (snapshot_backlog() > 0 && is_replay_long)))
    begin_snapshot();
}

void replicated_state::begin_checksum() {
  hashing_.reset();
  begin_snapshot();
  pending_->hasher.emplace();
}

void replicated_state::begin_snapshot(std::optional<std::uint64_t> keep_bytes) {
  // The leader keeps 32 times this for a reachable follower: at least twice the uncompressed snapshot, which
  // covers the writes during a transfer.
  if (!keep_bytes)
    keep_bytes = options_.needs_data ? std::max(options_.snapshot_after_bytes / 4, interval_bytes_ / 8) : 0;
  const auto entries = applied_ - last_snapshot_.index;
  const auto bytes = last_snapshot_.later_bytes;
  auto& pending = pending_.emplace(pending_snapshot{});
  pending.result = {applied_, nullptr, bytes == 0 ? 0 : entries * *keep_bytes / bytes, applied_time_};
  pending.covered_bytes = bytes;
  replay_time_ = {};
  pending.writer = state_.take_snapshot();
  if (options_.needs_data && options_.make_verifier)
    pending.verifier = options_.make_verifier();
}

std::optional<write_snapshot> replicated_state::abandon_dropped_views() {
  if (hashing_ && hashing_->writer->is_abandoned())
    hashing_.reset();
  if (!pending_ || !pending_->writer || !pending_->writer->is_abandoned())
    return std::nullopt;
  pending_.reset();
  ++abandoned_in_a_row_;
  ++parts_in_flight_;
  return write_snapshot{};
}

write_snapshot replicated_state::write_part() {
  for (;;)
    if (auto part = write_step(options_.snapshot_chunk_bytes))
      return std::move(*part);
}

std::optional<write_snapshot> replicated_state::write_step(std::size_t bytes) {
  auto& pending = *pending_;
  const auto size_before = pending.part.size();
  const bool is_last =
      (!options_.needs_data && !pending.hasher) ||
      pending.writer->write_chunk(pending.part, std::min(bytes, options_.snapshot_chunk_bytes - size_before));
  pending.offset += pending.part.size() - size_before;
  if (is_last) // before the verifier builds a second state
    pending.writer.reset();
  if (pending.verifier && !pending.verification_error)
    pending.verification_error =
        pending.verifier->read(std::string_view(pending.part).substr(size_before), is_last);
  if (!is_last && bytes < options_.snapshot_chunk_bytes &&
      pending.part.size() < options_.snapshot_chunk_bytes)
    return std::nullopt;
  raft::snapshot_part part{pending.result.last_index, pending.offset - pending.part.size(),
                           std::exchange(pending.part, {}), is_last};
  if (pending.hasher)
    pending.hasher->add_chunk(part.data);
  if (!options_.needs_data)
    part = {part.last_index, 0, {}, is_last};
  ++parts_in_flight_;
  if (is_last)
    pending.verifier.reset();
  if (is_last && pending.hasher)
    last_checksum_ = {version_, part.last_index, pending.hasher->value()};
  return write_snapshot{std::move(part)};
}

std::optional<snapshot_taken> replicated_state::on_part_written(const snapshot_written& response) {
  --parts_in_flight_;
  const auto& [last_index, data] = response.staged;
  if (!pending_ || pending_->result.last_index != last_index)
    return std::nullopt;
  if (response.is_out_of_space) {
    pending_.reset();
    retry_after_bytes_ = last_snapshot_.later_bytes + interval_bytes_ / 4;
  }
  if (!data || !pending_)
    return std::nullopt;
  auto finished = *std::exchange(pending_, std::nullopt);
  if (finished.verification_error) {
    verification_error_ = std::move(finished.verification_error);
    retry_after_bytes_ = last_snapshot_.later_bytes + std::max(interval_bytes_, data->size());
    return std::nullopt;
  }
  finished.result.data = data;
  set_last_snapshot(last_index, data, last_snapshot_.later_bytes - finished.covered_bytes);
  return std::move(finished.result);
}

// ---- hashing

void replicated_state::begin_hashing() {
  if (pending_)
    pending_->hasher.reset();
  hashing_ = pending_hash{applied_, state_.take_snapshot()};
}

void replicated_state::hash_part(std::size_t max_bytes) {
  std::string part;
  const bool is_last =
      hashing_->writer->write_chunk(part, std::min(max_bytes, options_.snapshot_chunk_bytes));
  hashing_->hasher.add_chunk(part);
  hashing_->offset += part.size();
  if (!is_last)
    return;
  last_checksum_ = {version_, hashing_->index, hashing_->hasher.value()};
  hashing_.reset();
}

} // namespace troupe::actors
