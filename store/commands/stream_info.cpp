// XINFO: introspection of streams, consumer groups and consumers.

#include "store/commands.hpp"
#include "store/commands/stream_arguments.hpp"

#include <fmt/format.h>

namespace troupe::kv::stream_info {

namespace {

const stream& stream_at(const call& c, std::size_t n) {
  if (const auto* const s = c.find<stream>(c[n]))
    return *s;
  throw refusal::no_such_key();
}

/// Writes the fields of a map.
struct fields {
  reply& out;

  fields& name(std::string_view field) {
    out.text(field);
    return *this;
  }
  fields& operator()(std::string_view field, std::size_t n) {
    name(field).out.integer(static_cast<std::int64_t>(n));
    return *this;
  }
  fields& operator()(std::string_view field, stream_id id) {
    name(field).out.text(to_text(id));
    return *this;
  }
  fields& operator()(std::string_view field, const text& t) {
    name(field).out.text(t.view());
    return *this;
  }
  /// Writes null for an unknown value.
  fields& operator()(std::string_view field, std::optional<std::int64_t> n) {
    name(field);
    n ? out.integer(*n) : out.null();
    return *this;
  }
};

/// How many entries the group has not read yet.
std::optional<std::int64_t> lag(const stream& s, const consumer_group& g) {
  if (s.added == 0)
    return 0;
  const auto read =
      g.entries_read && !s.has_gaps_behind(g.last_id) ? g.entries_read : s.entries_up_to(g.last_id);
  return read ? std::optional(static_cast<std::int64_t>(s.added) - *read) : std::nullopt;
}

void groups(call& c) {
  const auto& s = stream_at(c, 2);
  c.out.array(s.groups().size());
  for (const auto& group : s.groups()) {
    const auto& g = group.value;
    c.out.map(6);
    fields{c.out}("name", group.key)("consumers", g.consumers().size())("pending", g.pending().size())(
        "last-delivered-id", g.last_id)("entries-read", g.entries_read)("lag", lag(s, g));
  }
}

void consumers(call& c) {
  const auto* const g = stream_at(c, 2).find_group(c[3]);
  if (!g)
    throw no_such_group_of_key(c[2], c[3]);
  c.out.array(g->consumers().size());
  for (const auto& consumer : g->consumers()) {
    const auto idle_ms = std::max<std::int64_t>(c.now().ms - consumer.value.seen.ms, 0);
    c.out.map(3);
    fields{c.out}("name", consumer.key)("pending", consumer.value.pending.size())(
        "idle", static_cast<std::size_t>(idle_ms));
  }
}

// ---- STREAM

/// Emulates the radix tree statistics of Redis; see streams.cpp.
void answer_blocks(call& c, const stream& s) {
  constexpr std::size_t block = 100;
  const auto gone = s.added - s.entries().size();
  const auto blocks = s.entries().empty() ? 0 : (s.added - 1) / block - gone / block + 1;
  fields{c.out}("radix-tree-keys", blocks)("radix-tree-nodes", blocks + 1);
}

void answer_entry_at(call& c, const stream& s, std::string_view field, std::size_t place) {
  c.out.text(field);
  if (place < s.entries().size())
    answer_entry(c.out, s.entries().at(place));
  else
    c.out.null();
}

/// @param consumer_ids  one consumer's pending IDs, or null to list the whole group's, with consumer names
void answer_pending(call& c, const consumer_group& g, const tree<stream_id, nothing>* own,
                    std::size_t count) {
  const auto size = own ? own->size() : g.pending().size();
  fields{c.out}("pel-count", size).name("pending").out.array(std::min(size, count));
  for (std::size_t n = 0; n < std::min(size, count); ++n) {
    const auto id = own ? own->at(n).key : g.pending().at(n).key;
    const auto& d = g.pending().find(id)->value;
    c.out.array(own ? 3 : 4);
    c.out.text(to_text(id));
    if (!own)
      c.out.text(d.consumer.view());
    c.out.integer(c.offset().to_unix(d.time));
    c.out.integer(d.count);
  }
}

void answer_group(call& c, const stream& s, const stream::group_tree::entry& group, std::size_t count) {
  const auto& g = group.value;
  c.out.map(7);
  fields{c.out}("name", group.key)("last-delivered-id", g.last_id)("entries-read", g.entries_read)("lag",
                                                                                                   lag(s, g));
  answer_pending(c, g, nullptr, count);
  c.out.text("consumers");
  c.out.array(g.consumers().size());
  for (const auto& consumer : g.consumers()) {
    c.out.map(4);
    fields{c.out}("name", consumer.key)("seen-time",
                                        static_cast<std::size_t>(c.offset().to_unix(consumer.value.seen)));
    answer_pending(c, g, &consumer.value.pending, count);
  }
}

/// Parses `FULL [COUNT count]` and returns the count, or nullopt without FULL.
std::optional<std::size_t> count_of_full(const call& c) {
  if (c.size() == 3)
    return {};
  const bool has_count = c.size() == 6 && c.is(4, "COUNT");
  if (!c.is(3, "FULL") || (c.size() != 4 && !has_count))
    throw refusal{
        fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try XINFO HELP.", c[1])};
  constexpr std::int64_t usual = 10;
  const auto count = has_count ? c.integer(5) : usual;
  return count == 0 ? SIZE_MAX : static_cast<std::size_t>(count < 0 ? usual : count);
}

void about_stream(call& c) {
  const auto& s = stream_at(c, 2);
  const auto count = count_of_full(c);
  const auto size = s.entries().size();
  c.out.map(count ? 9 : 10);
  fields{c.out}("length", size);
  answer_blocks(c, s);
  fields{c.out}("last-generated-id", s.last_id)("max-deleted-entry-id", s.greatest_deleted)(
      "entries-added", s.added)("recorded-first-entry-id", s.first_id());
  if (!count) {
    fields{c.out}("groups", s.groups().size());
    answer_entry_at(c, s, "first-entry", 0);
    answer_entry_at(c, s, "last-entry", size - 1);
    return;
  }
  c.out.text("entries");
  answer_entries(c.out, s, {0, std::min(size, *count)});
  c.out.text("groups");
  c.out.array(s.groups().size());
  for (const auto& group : s.groups())
    answer_group(c, s, group, *count);
}

constexpr key_places second{2, 2, 1};

constexpr command_info rows[] = {
    {"XINFO", -2, access::reads, {}, "stream", "subcommand", "Inspects a stream.", subcommand},
    {"XINFO CONSUMERS", 4, access::reads, second, "stream", "key group", "Lists the consumers of a group.",
     consumers},
    {"XINFO GROUPS", 3, access::reads, second, "stream", "key", "Lists a stream's consumer groups.", groups},
    {"XINFO STREAM", -3, access::reads, second, "stream", "key [FULL [COUNT count]]",
     "Returns a stream's metadata.", about_stream},
};

} // namespace

} // namespace troupe::kv::stream_info

namespace troupe::kv {
std::span<const command_info> stream_info_commands() {
  static constexpr auto rows = since(2, stream_info::rows);
  return rows;
}
} // namespace troupe::kv
