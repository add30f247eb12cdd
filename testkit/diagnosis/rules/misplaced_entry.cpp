// A leader sends an entry with a previous index that is not that of the entry before it.
//
// Proof: in one term, it sends a put after two different indexes, and another put after one of those. Logging
// the put twice would explain only the former. Such appends keep the previous index from being recognized by
// its values, so a field of that name counts too.

#include "protocol/quote.hpp"
#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

const field* previous_index_of(const raft_message& append) {
  if (const auto known = append.matched->positions.find(position::prev_index);
      known != append.matched->positions.end())
    return append.body->find(known->second.name);
  const auto found = std::ranges::find_if(append.body->fields, [](const field& item) {
    return name_has(item.name, {"prev"}) && name_has(item.name, {"ind", "idx"}) &&
           !name_has(item.name, {"term", "commit", "appl"});
  });
  return found == append.body->fields.end() ? nullptr : &*found;
}

bool is_sure(std::int64_t index) { return index >= log_tree::first_sure_index; }

/// The first appends for each pair of a first put and a previous index, in the order of sending.
struct placements {
  std::map<put_index, raft_messages> by_put;
  std::map<std::int64_t, raft_messages> by_index;
};

/// Groups the appends by their sender, term, type and number of entries, whose order then does not matter.
auto find_placements(const raft_run& run) {
  std::map<std::tuple<replica_id, std::int64_t, const pattern*, std::size_t>, placements> found;
  for (const auto& item : run.sent_between({}, run.observed.first_restart())) {
    const auto* entries = item.part == role::append && item.term ? item.entries() : nullptr;
    const auto* previous =
        entries && !entries->empty() && entries->front() != no_put ? previous_index_of(item) : nullptr;
    if (!previous || !previous->number)
      continue;
    auto& group = found[{item.from, *item.term, item.matched, entries->size()}];
    auto& rivals = group.by_index[*previous->number];
    if (std::ranges::none_of(
            rivals, [&](const auto* other) { return other->entries()->front() == entries->front(); })) {
      rivals.push_back(&item);
      if (is_sure(*previous->number))
        group.by_put[entries->front()].push_back(&item);
    }
  }
  return found;
}

instance word_misplaced_entry(const raft_run& run, const raft_message& wrong, const raft_message& other,
                              const raft_message& rival) {
  const auto& put = *run.observed.puts[wrong.entries()->front()];
  const auto& previous = *previous_index_of(wrong);
  return {{rule::misplaced_entry,
           wrong.from,
           fmt::format("{} sent the put of {} for two positions in term {}, with {} {} and {}.",
                       to_string(wrong.from), quote_start(put.value), *wrong.term, printable(previous.name),
                       previous.text, previous_index_of(other)->text),
           {sending(rival, "sends another put after index " + previous.text),
            decision(wrong, "sends the put after index " + previous.text),
            sending(other, "sends the put after index " + previous_index_of(other)->text)},
           put.key}};
}

check_result check_misplaced_entry(const checked_run& run) {
  check_result result;
  for (const auto& [key, group] : find_placements(run))
    for (const auto& [index, appends] : group.by_index) {
      if (!is_sure(index))
        continue;
      result.is_exercised |= appends.front()->entries()->size() > 1;
      const auto* wrong = appends.back();
      if (const auto& copies = group.by_put.at(wrong->entries()->front());
          appends.size() > 1 && copies.size() > 1)
        result.instances.push_back(
            word_misplaced_entry(run, *wrong, *copies[copies.front() == wrong ? 1 : 0], *appends.front()));
    }
  return result;
}

} // namespace

bool has_ambiguous_indexes(const raft_run& run) {
  return std::ranges::any_of(find_placements(run), [](const auto& group) {
    // The first two entries may share the special value for an empty log.
    return std::ranges::any_of(
               group.second.by_index,
               [](const auto& item) { return item.second.size() > (is_sure(item.first) ? 1 : 2); }) ||
           std::ranges::any_of(group.second.by_put, [](const auto& item) { return item.second.size() > 1; });
  });
}

definition misplaced_entry() {
  return {
      {.id = rule::misplaced_entry,
       .name = "misplaced-entry",
       .kind = rule_kind::safety,
       .section = "5.3",
       .remedy =
           "Send the entries that directly follow the previous index: all from the follower's next index on.",
       .demand = "An append's entries begin right after its previous index, and the follower stores them "
                 "there. An entry has the same index in every log.",
       .situation = "a follower lacks several entries, and the appends have a previous index",
       .code_words = "prev entr next [-1"},
      {input::appends, input::values},
      check_misplaced_entry};
}

} // namespace troupe::diagnosis::rules
