// XREAD and XREADGROUP.

#include "store/commands.hpp"
#include "store/commands/stream_arguments.hpp"
#include "store/commands/waiting.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <map>

namespace troupe::kv::stream_reads {

namespace {

/// The number of arguments that an option occupies, including its name.
std::size_t option_length(std::string_view option) {
  if (is_same_word(option, "GROUP"))
    return 3;
  return is_same_word(option, "BLOCK") || is_same_word(option, "COUNT") ? 2 : 1;
}

/// `[GROUP group consumer] [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]`
struct options {
  std::size_t count = SIZE_MAX;
  bool is_in_group = false;
  std::string_view group;
  std::string_view consumer;
  bool needs_no_acknowledgement = false;
  std::size_t first_key = 0;
  std::size_t streams = 0;

  options(const call& c, bool may_have_group) {
    for (std::size_t n = 1; n < c.size() && first_key == 0; n += option_length(c[n]))
      take(c, n, may_have_group);
    if (first_key == 0)
      throw refusal::syntax();
    if (may_have_group && !is_in_group)
      throw refusal{"ERR Missing GROUP option for XREADGROUP"};
  }

 private:
  void take(const call& c, std::size_t n, bool may_have_group) {
    const auto more = c.size() - 1 - n;
    if (c.is(n, "BLOCK") && more > 0)
      return check_timeout(c, n + 1);
    if (c.is(n, "COUNT") && more > 0) {
      const auto wanted = c.integer(n + 1);
      count = wanted > 0 ? static_cast<std::size_t>(wanted) : SIZE_MAX;
      return;
    }
    if (c.is(n, "STREAMS") && more > 0) {
      if (more % 2 != 0)
        throw refusal{
            "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."};
      first_key = n + 1;
      streams = more / 2;
      return;
    }
    const bool is_group = c.is(n, "GROUP") && more > 1;
    if (!is_group && !c.is(n, "NOACK"))
      throw refusal::syntax();
    if (!may_have_group)
      throw refusal{
          fmt::format("ERR The {} option is only supported by XREADGROUP. You called XREAD instead.",
                      is_group ? "GROUP" : "NOACK")};
    if (!is_group) {
      needs_no_acknowledgement = true;
      return;
    }
    is_in_group = true;
    group = c[n + 1];
    consumer = c[n + 2];
  }
  static void check_timeout(const call& c, std::size_t n) {
    const auto time = parse_integer(c[n]);
    if (!time)
      throw refusal{"ERR timeout is not an integer or out of range"};
    if (*time < 0)
      throw refusal{"ERR timeout is negative"};
  }
};

/// Represents `>`: entries never delivered to the group.
constexpr auto only_new = greatest_id;

/// Parses the ID after which to read, resolving `$` and `>`.
stream_id seen_id(const call& c, std::size_t n, const stream* s, const options& o) {
  if (c[n] == "$" && o.is_in_group)
    throw refusal{
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this "
        "consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just "
        "return an empty result set."};
  if (c[n] == "$")
    return s ? s->last_id : stream_id{};
  if (c[n] == ">" && !o.is_in_group)
    throw refusal{
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> "
        "option."};
  return c[n] == ">" ? only_new : id_at(c, n);
}

/// Validates all keys and IDs before anything is modified.
std::vector<stream_id> seen_ids(const call& c, const options& o) {
  std::vector<stream_id> all;
  for (auto n = o.first_key; n < o.first_key + o.streams; ++n) {
    const auto* const s = c.find<stream>(c[n]);
    if (o.is_in_group && (!s || !s->find_group(o.group)))
      throw no_such_group(c[n], o.group, " in XREADGROUP with GROUP option");
    all.push_back(seen_id(c, n + o.streams, s, o));
  }
  return all;
}

/// The ranks of up to `count` entries after the given ID.
template <class Tree>
range next_places(const Tree& all, stream_id seen, std::size_t count) {
  const auto first = seen.next();
  auto found = first ? places(all, {*first}) : range{};
  found.end = found.begin + std::min(found.size(), count);
  return found;
}

/// Appends the key and its new entries to the reply. Returns false, and appends nothing, if there are none.
bool read(const call& c, std::string_view key, stream_id seen, const options& o, reply& out) {
  const auto* const s = c.find<stream>(key);
  const auto found = s ? next_places(s->entries(), seen, o.count) : range{};
  if (found.size() == 0)
    return false;
  out.text(key);
  answer_entries(out, *s, found);
  return true;
}

/// Redelivers the consumer's pending entries. Deleted entries have null in place of their fields.
void read_again(const stream& s, consumer_group& g, stream_id seen, const options& o, wall_time now,
                reply& out) {
  const auto& pending = g.consumers().find(text(o.consumer))->value.pending;
  const auto found = next_places(pending, seen, o.count);
  out.array(found.size());
  for (auto mine = pending.from(found.begin); mine.rank() < found.end; ++mine) {
    if (const auto* const entry = s.entries().find(mine->key)) {
      g.deliver(mine->key, o.consumer, now, g.one_more(g.pending().find(mine->key)->value.count));
      answer_entry(out, *entry);
    } else {
      out.array(2);
      out.text(to_text(mine->key));
      out.null_array();
    }
  }
}

void read_new(const stream& s, consumer_group& g, const options& o, wall_time now, reply& out) {
  const auto found = next_places(s.entries(), g.last_id, o.count);
  answer_entries(out, s, found);
  for (auto entry = s.entries().from(found.begin); entry.rank() < found.end; ++entry) {
    const auto id = entry->key;
    const bool goes_on = g.entries_read && !s.has_gaps_behind(id);
    g.entries_read = goes_on ? g.one_more(*g.entries_read) : s.entries_up_to(id);
    g.last_id = id;
    if (!o.needs_no_acknowledgement)
      g.deliver(id, o.consumer, now, 1);
  }
}

/// Like `read_stream`, for a group. A read of pending entries always produces a reply, even an empty one.
bool read_in_group(call& c, std::string_view key, stream_id seen, const options& o, reply& out) {
  auto s = c.change<stream>(key);
  const auto* const group = s->find_group(o.group);
  if (seen == only_new && next_places(s->entries(), group->last_id, 1).size() == 0)
    return false;
  if (!c.may_write())
    throw refusal{std::string(would_find)};
  auto& changed = s.change();
  out.text(key);
  changed.change_group(o.group, [&](consumer_group& g) {
    g.see(o.consumer, c.now());
    seen == only_new ? read_new(changed, g, o, c.now(), out) : read_again(changed, g, seen, o, c.now(), out);
  });
  return true;
}

void answer_without_entries(call& c, const std::vector<stream_id>& seen, bool is_in_group) {
  if (c.all().attempt != attempt::look)
    return c.out.null_array();
  std::string ids(nothing_behind);
  for (const auto id : seen)
    ids += (is_in_group && id == only_new ? ">" : to_text(id)) + ' ';
  ids.pop_back();
  throw refusal{std::move(ids)};
}

/// Charges for all deliveries of XREADGROUP before the first one is made.
void charge_deliveries(const call& command, const options& request, const std::vector<stream_id>& seen) {
  std::size_t fresh = 0;
  std::size_t repeated = 0;
  std::size_t new_consumers = 0;
  std::map<const stream*, std::size_t> fresh_by_stream; // a key may be given again, to read its history
  command.budget().visit(0, request.streams * request.consumer.size());
  const text consumer_name(request.consumer);
  for (std::size_t n = 0; n < request.streams; ++n) {
    const auto* const source = command.find<stream>(command[request.first_key + n]);
    const auto& group = *source->find_group(request.group);
    const auto* const consumer = group.consumers().find(consumer_name);
    new_consumers += consumer == nullptr;
    if (seen[n] == only_new) {
      const auto count = next_places(source->entries(), group.last_id, request.count).size();
      fresh += count;
      fresh_by_stream[source] += count;
    } else {
      const auto pending = consumer ? next_places(consumer->value.pending, seen[n], request.count).size() : 0;
      repeated += std::min(request.count, pending + fresh_by_stream[source]);
    }
  }
  command.budget().visit(2 * (fresh + repeated), 0);
  command.budget().visit(0, (fresh + repeated) * request.consumer.size());
  constexpr std::size_t record_bytes = 96; // a snapshot also repeats the consumer's name in each
  const auto records = new_consumers + (request.needs_no_acknowledgement ? 0 : fresh);
  command.budget().allocate(records * (record_bytes + request.consumer.size()));
}

void read_all(call& c, const options& o) {
  c.budget().visit(0, o.streams * o.group.size());
  const auto seen = seen_ids(c, o);
  if (o.is_in_group && c.may_write())
    charge_deliveries(c, o, seen);
  const auto begin = c.out.bytes().size();
  std::size_t streams = 0;
  for (std::size_t n = 0; n < o.streams; ++n) {
    const auto key = c[o.first_key + n];
    streams += o.is_in_group ? read_in_group(c, key, seen[n], o, c.out) : read(c, key, seen[n], o, c.out);
  }
  if (streams == 0)
    return answer_without_entries(c, seen, o.is_in_group);
  c.out.insert_table(begin, streams);
}
void xread(call& c) { read_all(c, options(c, false)); }
void xreadgroup(call& c) { read_all(c, options(c, true)); }

constexpr command_info rows[] = {
    {"XREAD",
     -4,
     access::reads,
     {1, 1, 1},
     "stream",
     "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
     "Returns the entries after an ID from one or more streams.",
     xread,
     false,
     false,
     stream::type_name,
     true},
    {"XREADGROUP",
     -7,
     access::frees,
     {4, 4, 1},
     "stream",
     "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
     "Delivers new entries to a consumer, or returns those that it has not acknowledged.",
     xreadgroup,
     false,
     false,
     stream::type_name,
     true},
};

} // namespace

} // namespace troupe::kv::stream_reads

namespace troupe::kv {

stream_read_layout locate_stream_options(word_span args) {
  stream_read_layout layout;
  for (std::size_t n = 1; n + 1 < args.size() && layout.first_key == 0;
       n += stream_reads::option_length(args[n])) {
    if (is_same_word(args[n], "BLOCK"))
      layout.timeout = n + 1;
    else if (is_same_word(args[n], "STREAMS"))
      layout.first_key = n + 1;
  }
  return layout;
}

std::span<const command_info> stream_read_commands() {
  static constexpr auto rows = since(2, stream_reads::rows);
  return rows;
}
} // namespace troupe::kv
