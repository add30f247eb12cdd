#include "protocol/raft/log.hpp"

#include "protocol/invariant.hpp"

namespace troupe::raft {

std::size_t encoded_bytes(const payload& p) {
  constexpr std::size_t frame = 32; // term, index, time and payload type
  constexpr std::size_t length = sizeof(std::uint32_t);
  if (const auto* r = std::get_if<client_request>(&p))
    return frame + 3 * length + r->id.client.size() + r->id.mid.size() + r->command.size() * length +
           r->command.text_bytes();
  if (const auto* c = std::get_if<configuration>(&p))
    return frame + 2 * length + (c->voters.size() + c->learners.size()) * sizeof(replica_id);
  return frame;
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
    bytes = static_cast<std::uint32_t>(weigh_(at(index)->payload));
  return bytes;
}

void log::append(entry_ptr e, std::size_t bytes) {
  require(e->index == last_index() + 1, "entry {} does not follow the last entry {}", e->index.value,
          last_index().value);
  require(e->term >= last_term(), "entry {} of term {} follows one of term {}", e->index.value, e->term.value,
          last_term().value);
  bytes_.push_back(static_cast<std::uint32_t>(bytes));
  entries_.push_back(std::move(e));
  discarded_.free_one();
}

void log::truncate_behind(log_index index) {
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

log::piece log::slice(log_index first, std::size_t max_bytes) const {
  piece p;
  auto end = first;
  for (; end <= last_index(); ++end) {
    const auto more = bytes_at(end);
    if (p.bytes + more > max_bytes && end > first)
      break;
    p.bytes += more;
  }
  if (end > first)
    copy(first, end - 1, p.entries);
  return p;
}

void log::copy(log_index first, log_index last, std::vector<entry_ptr>& to) const {
  require(first > base_index_ && last <= last_index(), "range [{}, {}] is outside the log [{}, {}]",
          first.value, last.value, first_index().value, last_index().value);
  auto count = last + 1 - first;
  to.reserve(to.size() + count);
  for (auto e = entries_.begin() + static_cast<std::ptrdiff_t>(first - first_index()); count > 0;
       --count, ++e)
    to.push_back(*e);
}

log_index log::first_index_of_term_at(log_index index) const {
  const auto term = term_at(index);
  require(term.has_value(), "index {} is outside the log", index.value);
  if (*term == base_term_)
    return base_index_;
  const auto first = std::lower_bound(entries_.begin(), entries_.end(), *term,
                                      [](const entry_ptr& e, term_number t) { return e->term < t; });
  return (*first)->index;
}

std::optional<log_index> log::last_index_of_term(term_number term) const {
  const auto behind = std::upper_bound(entries_.begin(), entries_.end(), term,
                                       [](term_number t, const entry_ptr& e) { return t < e->term; });
  if (behind != entries_.begin() && (*std::prev(behind))->term == term)
    return (*std::prev(behind))->index;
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
