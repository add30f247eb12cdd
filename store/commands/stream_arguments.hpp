#pragma once
// Helpers shared by the stream commands: ID parsing, errors and entry replies.

#include "store/commands/arguments.hpp"

namespace troupe::kv {

refusal invalid_id();
/// Parses an argument as an ID, or throws `command_error`. The sequence number defaults to 0.
stream_id id_at(const call& c, std::size_t n);
/// Parses all arguments from `index` to the end as IDs.
std::vector<stream_id> ids_from(const call& c, std::size_t n);

/// The inclusive range [first, last].
struct id_range {
  stream_id first;
  stream_id last = greatest_id;
};
/// These parse a range bound: `-`, `+`, `5`, `5-1`, or the exclusive `(5-1`. The result is inclusive.
stream_id first_at(const call& c, std::size_t n);
stream_id last_at(const call& c, std::size_t n);

/// Converts an ID range to a rank range in a tree keyed by ID.
template <class Tree>
range places(const Tree& all, id_range ids) {
  const auto begin = all.rank(ids.first);
  const auto behind = ids.last.next();
  return {begin, std::max(begin, behind ? all.rank(*behind) : all.size())};
}

/// The NOGROUP error for a missing key or group.
refusal no_such_group(std::string_view key, std::string_view group, std::string_view more = {});
/// The NOGROUP error as worded by XGROUP and XINFO.
refusal no_such_group_of_key(std::string_view key, std::string_view group);

/// Replies with `[id, [field, value, ...]]`.
void answer_entry(reply& out, const stream::entry_tree::entry& e);
void answer_entries(reply& out, const stream& s, range places, bool is_reversed = false);

} // namespace troupe::kv
