#pragma once
// Helpers shared by the stream commands: ID parsing, errors and entry replies.

#include "server/store/commands/arguments.hpp"

namespace troupe::store {

command_error invalid_id();
/// Parses an argument as an ID, or throws `command_error`. The sequence number defaults to 0.
stream_id id_arg(const command_context& ctx, std::size_t index);
/// Parses all arguments from `index` to the end as IDs.
std::vector<stream_id> id_args(const command_context& ctx, std::size_t index);

/// The inclusive range [first, last].
struct id_range {
  stream_id first;
  stream_id last = max_stream_id;
};
/// These parse a range bound: `-`, `+`, `5`, `5-1`, or the exclusive `(5-1`. The result is inclusive.
stream_id range_start_arg(const command_context& ctx, std::size_t index);
stream_id range_end_arg(const command_context& ctx, std::size_t index);

/// Converts an ID range to a rank range in the entries of a stream, or in a tree keyed by ID.
template <class Tree>
range ranks_of(const Tree& entries, id_range ids) {
  const auto begin = entries.rank(ids.first);
  const auto after_last = ids.last.next();
  return {begin, std::max(begin, after_last ? entries.rank(*after_last) : entries.size())};
}

/// The NOGROUP error for a missing key or group.
command_error no_such_group(std::string_view key, std::string_view group, std::string_view suffix = {});
/// The NOGROUP error as worded by XGROUP and XINFO.
command_error no_such_group_for_key(std::string_view key, std::string_view group);

/// Replies with `[id, [field, value, ...]]`.
void reply_entry(reply& out, stream_entry entry);
void reply_entries(reply& out, const stream& stream_value, range ranks, bool is_reversed = false);

/// Records an attempt to read or claim from the stream at `key`. Creates the consumer if it is new.
void touch_consumer(const command_context& ctx, std::string_view key, consumer_group& group,
                    std::string_view name);

} // namespace troupe::store
