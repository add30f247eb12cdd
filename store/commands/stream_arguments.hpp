#pragma once
// What commands for streams have in common: ids among their words, and entries in their answers.

#include "store/commands/arguments.hpp"

namespace troupe::kv {

refusal invalid_id();
/// What the nth word is. Where it only has the part before the dash, the other one is 0.
stream_id id_at(const call& c, std::size_t n);
/// The words from the nth on.
std::vector<stream_id> ids_from(const call& c, std::size_t n);

/// From `first` up to and with `last`.
struct id_range {
  stream_id first;
  stream_id last = greatest_id;
};
/// What the nth word is as the first or last id of a range: `-`, `+`, `5`, `5-1` or `(5-1`, which is not in
/// it.
stream_id first_at(const call& c, std::size_t n);
stream_id last_at(const call& c, std::size_t n);

/// The places of what is between these ids, in a tree of ids.
template <class Tree>
range places(const Tree& all, id_range ids) {
  const auto begin = all.rank(ids.first);
  const auto behind = ids.last.next();
  return {begin, std::max(begin, behind ? all.rank(*behind) : all.size())};
}

/// The refusal where there is no such key or group.
refusal no_such_group(std::string_view key, std::string_view group, std::string_view more = {});
/// The same as XGROUP and XINFO say it.
refusal no_such_group_of_key(std::string_view key, std::string_view group);

/// An id, and the fields with their values.
void answer_entry(reply& out, const stream::entry_tree::entry& e);
void answer_entries(reply& out, const stream& s, range places, bool is_reversed = false);

} // namespace troupe::kv
