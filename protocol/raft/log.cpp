#include "protocol/raft/log.hpp"

#include "protocol/invariant.hpp"

namespace troupe::raft {

std::size_t encoded_bytes(const payload& contents) {
  constexpr std::size_t header_bytes = 32; // term, index, time, payload type and length
  constexpr std::size_t length_bytes = sizeof(std::uint32_t);
  if (const auto* data = std::get_if<entry_data>(&contents))
    return header_bytes + data->size();
  if (const auto* config = std::get_if<configuration>(&contents))
    return header_bytes + 2 * length_bytes +
           (config->voters.size() + config->learners.size()) * sizeof(replica_id);
  return header_bytes;
}

const entry_ptr& log::at(log_index index) const {
  require(index >= first_cached_index() && index <= last_index(),
          "index {} is outside the cached log [{}, {}]", index.value, first_cached_index().value,
          last_index().value);
  return entries_[index - first_cached_index()];
}

std::size_t log::bytes_at(log_index index) const {
  const auto& cached = at(index);
  auto& bytes = sizes_[index - first_cached_index()].encoded;
  if (bytes == 0)
    bytes = static_cast<std::uint32_t>(entry_size_(cached->payload));
  return bytes;
}

void log::append(entry_ptr entry, std::size_t bytes) {
  require(entry->index == last_index() + 1, "entry {} does not follow the last entry {}", entry->index.value,
          last_index().value);
  require(entry->term >= last_term(), "entry {} of term {} follows one of term {}", entry->index.value,
          entry->term.value, last_term().value);
  terms_.extend(entry->index, entry->term);
  sizes_.push_back({static_cast<std::uint32_t>(bytes), static_cast<std::uint32_t>(memory_bytes(*entry))});
  cached_bytes_ += sizes_.back().memory;
  entries_.push_back(std::move(entry));
  discarded_.free_one();
}

void log::append_evicted(log_index last, term_number term) {
  require(storage_ && entries_.empty() && last >= last_index() && term >= last_term(),
          "entries up to {} of term {} cannot follow entry {} of term {} without being cached", last.value,
          term.value, last_index().value, last_term().value);
  terms_.extend(last, term);
}

void log::truncate_after(log_index index) {
  require(index + 1 >= first_cached_index() && index <= last_index(),
          "cannot truncate cached log [{}, {}] after index {}", first_cached_index().value,
          last_index().value, index.value);
  for (auto count = last_index() - index; count > 0; --count) {
    cached_bytes_ -= sizes_.back().memory;
    sizes_.pop_back();
    entries_.pop_back();
  }
  terms_.truncate_after(index);
}

void log::compact(log_index index) {
  require(term_at(index).has_value(), "cannot compact log [{}, {}] to index {}", first_index().value,
          last_index().value, index.value);
  const auto cached = index + 1 - std::min(index + 1, first_cached_index());
  discarded_.take_front(entries_, cached);
  for (; sizes_.size() > entries_.size(); sizes_.pop_front())
    cached_bytes_ -= sizes_.front().memory;
  terms_.compact(index);
}

void log::reset(log_index base_index, term_number base_term) {
  entries_.clear();
  sizes_.clear();
  cached_bytes_ = 0;
  terms_ = term_index(base_index, base_term);
}

void log::evict(log_index last, std::size_t max_bytes) {
  while (storage_ && cached_bytes_ > max_bytes && first_cached_index() <= last) {
    cached_bytes_ -= sizes_.front().memory;
    sizes_.pop_front();
    entries_.pop_front();
  }
}

log::entry_batch log::slice(log_index first, std::size_t max_bytes) const {
  require(first >= first_index(), "entry {} is compacted", first.value);
  entry_batch batch;
  if (first < first_cached_index()) {
    batch = slice_evicted(first, max_bytes);
    first = first + batch.entries.size();
    if (first < first_cached_index())
      return batch;
  }
  auto end = first;
  for (; end <= last_index(); ++end) {
    const auto entry_bytes = bytes_at(end);
    if (batch.bytes + entry_bytes > max_bytes && (end > first || !batch.entries.empty()))
      break;
    batch.bytes += entry_bytes;
  }
  if (end > first)
    copy(first, end - 1, batch.entries);
  return batch;
}

log::entry_batch log::slice_evicted(log_index first, std::size_t max_bytes) const {
  entry_batch batch;
  for (auto next = first; next < first_cached_index();) {
    auto stored = storage_->read_entries(next);
    if (stored.empty())
      break;
    for (auto& entry : stored) {
      if (next == first_cached_index()) // later ones may have been overwritten
        break;
      require(entry->index == next && entry->term == term_at(next),
              "storage has entry {} of term {} at index {}", entry->index.value, entry->term.value,
              next.value);
      const auto entry_bytes = entry_size_(entry->payload);
      if (batch.bytes + entry_bytes > max_bytes && next > first)
        return batch;
      batch.bytes += entry_bytes;
      batch.entries.push_back(std::move(entry));
      ++next;
    }
  }
  return batch;
}

void log::copy(log_index first, log_index last, std::vector<entry_ptr>& to) const {
  require(first >= first_cached_index() && last <= last_index(),
          "range [{}, {}] is outside the cached log [{}, {}]", first.value, last.value,
          first_cached_index().value, last_index().value);
  const auto begin = entries_.begin() + static_cast<std::ptrdiff_t>(first - first_cached_index());
  to.insert(to.end(), begin, begin + static_cast<std::ptrdiff_t>(last + 1 - first));
}

log_index log::first_index_of_term_at(log_index index) const {
  require(term_at(index).has_value(), "index {} is outside the log", index.value);
  return terms_.first_index_of_term_at(index);
}

bool log::is_up_to_date(log_index other_last_index, term_number other_last_term) const {
  if (other_last_term != last_term())
    return other_last_term > last_term();
  return other_last_index >= last_index();
}

} // namespace troupe::raft
