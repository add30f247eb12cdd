#include "server/store/commands/stream_arguments.hpp"

#include <fmt/format.h>

namespace troupe::store {

namespace {

enum class bound : unsigned char { first, last };

stream_id range_bound_arg(const command_context& ctx, std::size_t index, bound side) {
  const auto default_sequence = side == bound::first ? 0 : UINT64_MAX;
  if (ctx[index] == "-")
    return {};
  if (ctx[index] == "+")
    return max_stream_id;
  const bool is_exclusive = ctx[index].size() > 1 && ctx[index][0] == '(';
  const auto id = parse_id(ctx[index].substr(is_exclusive ? 1 : 0), default_sequence);
  if (!id)
    throw invalid_id();
  if (!is_exclusive)
    return *id;
  if (const auto inclusive = side == bound::first ? id->next() : id->previous())
    return *inclusive;
  throw command_error{
      fmt::format("ERR invalid {} ID for the interval", side == bound::first ? "start" : "end")};
}

} // namespace

command_error invalid_id() { return {"ERR Invalid stream ID specified as stream command argument"}; }

stream_id id_arg(const command_context& ctx, std::size_t index) {
  if (const auto id = parse_id(ctx[index], 0))
    return *id;
  throw invalid_id();
}

std::vector<stream_id> id_args(const command_context& ctx, std::size_t index) {
  std::vector<stream_id> result;
  for (; index < ctx.size(); ++index)
    result.push_back(id_arg(ctx, index));
  return result;
}

stream_id range_start_arg(const command_context& ctx, std::size_t index) {
  return range_bound_arg(ctx, index, bound::first);
}
stream_id range_end_arg(const command_context& ctx, std::size_t index) {
  return range_bound_arg(ctx, index, bound::last);
}

command_error no_such_group(std::string_view key, std::string_view group, std::string_view suffix) {
  return {fmt::format("NOGROUP No such key '{}' or consumer group '{}'{}", key, group, suffix)};
}

command_error no_such_group_for_key(std::string_view key, std::string_view group) {
  return {fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", group, key)};
}

void reply_entry(reply& out, stream_entry entry) {
  if (!out.expect(entry.fields.packed_size()))
    return;
  out.array(2);
  out.bulk(format_id(entry.id));
  out.array(entry.fields.count());
  while (!entry.fields.empty())
    out.bulk(entry.fields.next());
}

void reply_entries(reply& out, const stream& stream_value, range ranks, bool is_reversed) {
  out.array(ranks.size());
  for (std::size_t i = 0; i < ranks.size() && !out.is_full(); ++i)
    reply_entry(out, stream_value.entries().at(is_reversed ? ranks.end - 1 - i : ranks.begin + i));
}

void touch_consumer(const command_context& ctx, std::string_view key, consumer_group& group,
                    std::string_view name) {
  if (group.touch_consumer(name, ctx.now()))
    ctx.db().notify(key, key_change::consumer_created);
}

} // namespace troupe::store
