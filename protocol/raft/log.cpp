#include "protocol/raft/log.hpp"

#include "protocol/invariant.hpp"

namespace troupe::raft {

std::size_t encoded_bytes(const payload& data) {
  constexpr std::size_t header_bytes = 32; // term, index, time and payload type
  constexpr std::size_t length_bytes = sizeof(std::uint32_t);
  if (const auto* request = std::get_if<client_request>(&data))
    return header_bytes + 3 * length_bytes + request->id.client.size() + request->id.mid.size() +
           request->command.size() * length_bytes + request->command.total_bytes();
  if (const auto* config = std::get_if<configuration>(&data))
    return header_bytes + 2 * length_bytes +
           (config->voters.size() + config->learners.size()) * sizeof(replica_id);
  return header_bytes;
}

std::optional<term_number> log::term_at(log_index index) const {
  if (index < base_index_ || index > last_index())
    return std::nullopt;
  if (index == base_index_)
    return base_term_;
  return at(index)->term;
}

const entry_ptr& log::at(log_index index) const {
  require(index > base_index_ && index <= last_index(), "index {} is outside the log [{}, {}]", index.value,
          first_index().value, last_index().value);
  return entries_[index - first_index()];
}

std::size_t log::bytes_at(log_index index) const {
  require(index > base_index_ && index <= last_index(), "index {} is outside the log", index.value);
  auto& bytes = bytes_[index - first_index()];
  if (bytes == 0)
    bytes = static_cast<std::uint32_t>(entry_size_(at(index)->payload));
  return bytes;
}

void log::append(entry_ptr entry, std::size_t bytes) {
  require(entry->index == last_index() + 1, "entry {} does not follow the last entry {}", entry->index.value,
          last_index().value);
  require(entry->term >= last_term(), "entry {} of term {} follows one of term {}", entry->index.value,
          entry->term.value, last_term().value);
  bytes_.push_back(static_cast<std::uint32_t>(bytes));
  entries_.push_back(std::move(entry));
  discarded_.free_one();
}

void log::truncate_after(log_index index) {
  require(index >= base_index_ && index <= last_index(), "cannot truncate log [{}, {}] after index {}",
          first_index().value, last_index().value, index.value);
  entries_.resize(index - base_index_);
  bytes_.resize(index - base_index_);
}

void log::compact(log_index index) {
  const auto term = term_at(index);
  require(term.has_value(), "cannot compact log [{}, {}] to index {}", first_index().value,
          last_index().value, index.value);
  discarded_.take_front(entries_, index - base_index_);
  bytes_.erase(bytes_.begin(), bytes_.begin() + static_cast<std::ptrdiff_t>(index - base_index_));
  base_index_ = index;
  base_term_ = *term;
}

void log::reset(log_index base_index, term_number base_term) {
  entries_.clear();
  bytes_.clear();
  base_index_ = base_index;
  base_term_ = base_term;
}

log::entry_batch log::slice(log_index first, std::size_t max_bytes) const {
  entry_batch batch;
  auto end = first;
  for (; end <= last_index(); ++end) {
    const auto entry_bytes = bytes_at(end);
    if (batch.bytes + entry_bytes > max_bytes && end > first)
      break;
    batch.bytes += entry_bytes;
  }
  if (end > first)
    copy(first, end - 1, batch.entries);
  return batch;
}

void log::copy(log_index first, log_index last, std::vector<entry_ptr>& to) const {
  require(first > base_index_ && last <= last_index(), "range [{}, {}] is outside the log [{}, {}]",
          first.value, last.value, first_index().value, last_index().value);
  auto count = last + 1 - first;
  to.reserve(to.size() + count);
  for (auto it = entries_.begin() + static_cast<std::ptrdiff_t>(first - first_index()); count > 0;
       --count, ++it)
    to.push_back(*it);
}

log_index log::first_index_of_term_at(log_index index) const {
  const auto term = term_at(index);
  require(term.has_value(), "index {} is outside the log", index.value);
  if (*term == base_term_)
    return base_index_;
  const auto first =
      std::lower_bound(entries_.begin(), entries_.end(), *term,
                       [](const entry_ptr& entry, term_number key) { return entry->term < key; });
  return (*first)->index;
}

std::optional<log_index> log::last_index_of_term(term_number term) const {
  const auto after =
      std::upper_bound(entries_.begin(), entries_.end(), term,
                       [](term_number key, const entry_ptr& entry) { return key < entry->term; });
  if (after != entries_.begin() && (*std::prev(after))->term == term)
    return (*std::prev(after))->index;
  if (term == base_term_)
    return base_index_;
  return std::nullopt;
}

bool log::is_up_to_date(log_index other_last_index, term_number other_last_term) const {
  if (other_last_term != last_term())
    return other_last_term > last_term();
  return other_last_index >= last_index();
}

} // namespace troupe::raft
