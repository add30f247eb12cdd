#include "testkit/diagnosis/log_tree.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::diagnosis {

std::int64_t log_tree::own_index(std::int64_t index) const {
  for (const auto& append : run_.known.patterns.at(role::append))
    if (const auto previous = append.positions.find(position::prev_index); previous != append.positions.end())
      return index - previous->second.offset;
  return index;
}

std::string log_tree::name_of(const log_entry& entry) const {
  return entry.index == 0 ? "no entry"
                          : fmt::format("entry {} of term {}", own_index(entry.index), entry.term);
}

log_tree::log_tree(const raft_run& run) : run_(run) {
  valid_until = run.known.has(position::prev_index) ? run.observed.first_restart() : instant{};
  for (const auto& item : run.sent_between({}, valid_until)) {
    if (item.is_campaign() && branches.empty() && !empty_log_)
      empty_log_ = last_entry_of(item);
    const auto term = item.part == role::append ? run.term_of(item) : std::nullopt;
    // Entries in a vote can change the winner's log after its request.
    if ((item.part == role::vote && !item.body->puts.empty()) ||
        (term && !(add_branch(item, *term) && add_entries(item)))) {
      valid_until = item.sent;
      break;
    }
  }
}

bool log_tree::add_branch(const raft_message& append, std::int64_t term) {
  if (const auto known = branches.find(term); known != branches.end())
    return known->second.leader->replica == append.from;
  const auto& leader = run_.candidacies.at({term, append.from});
  const auto base = branches.empty() ? log_entry{}
                    : leader.request ? last_entry_of(*leader.request)
                                     : std::nullopt;
  if (!base || base->term >= term || !can_exist(*base))
    return false;
  branches[term] = {&leader, *base, base->index};
  return true;
}

bool log_tree::add_entries(const raft_message& append) {
  const auto span = span_of(append);
  if (!span)
    return true;
  auto& top = branches.at(span->term).top;
  top = std::max(top, span->end);
  if (span->prev <= 0)
    return true;
  for (auto index = span->prev; const auto put : *append.entries()) {
    const content shown{entry_at(span->term, ++index), put, &append};
    const auto [known, is_new] = contents.try_emplace(shown.entry, shown);
    if (is_new && put != no_put)
      places_.emplace(put, shown.entry);
    if (known->second.put != put) {
      replacement = shown;
      return false;
    }
  }
  constexpr std::size_t max_contents = 200'000;
  return contents.size() < max_contents;
}

log_entry log_tree::entry_at(std::int64_t term, std::int64_t index) const {
  if (index <= 0)
    return {};
  while (index <= branches.at(term).base.index)
    term = branches.at(term).base.term;
  return {term, index};
}

bool log_tree::can_exist(const log_entry& entry) const {
  return entry.index == 0 ||
         (branches.contains(entry.term) && entry.index > branches.at(entry.term).base.index);
}

bool log_tree::contains(const log_entry& last, const log_entry& entry) const {
  return entry.index <= last.index && entry_at(last.term, entry.index) == entry;
}

log_entry log_tree::last_shared(log_entry a, log_entry b) const {
  while (a.term != b.term) {
    auto& later = a.term > b.term ? a : b;
    later = branches.at(later.term).base;
  }
  return std::min(a, b);
}

std::optional<log_entry> log_tree::last_entry_of(const raft_message& request) const {
  const auto term = request.read(position::last_term);
  const auto index = request.read(position::last_index);
  if (index && *index <= 0)
    return log_entry{};
  if (!term || !index)
    return std::nullopt;
  const log_entry last{*term, *index};
  return last == empty_log_ && last.index < first_sure_index ? log_entry{} : last;
}

std::optional<append_span> log_tree::span_of(const raft_message& append) const {
  const auto* entries = append.entries();
  if (!entries || entries->empty())
    return std::nullopt;
  const auto term = run_.term_of(append);
  const auto prev = append.read(position::prev_index);
  if (!term || !prev || !branches.contains(*term))
    return std::nullopt;
  return append_span{*term, *prev, std::max<std::int64_t>(*prev, 0) + std::ssize(*entries)};
}

std::optional<std::int64_t> log_tree::term_led_by(replica_id replica, instant time) const {
  const auto* leader = run_.leadership_of(replica, time);
  const auto found = leader ? branches.find(leader->term) : branches.end();
  return found != branches.end() && found->second.leader == leader ? std::optional(found->first)
                                                                   : std::nullopt;
}

std::vector<std::int64_t> log_tree::indexes_of(put_index put, std::int64_t term) const {
  std::vector<std::int64_t> found;
  for (auto [place, end] = places_.equal_range(put); place != end; ++place)
    if (entry_at(term, place->second.index) == place->second)
      found.push_back(place->second.index);
  std::ranges::sort(found);
  return found;
}

} // namespace troupe::diagnosis
