// Consumer group commands. XREADGROUP is in stream_reads.cpp.

#include "store/commands.hpp"
#include "store/commands/stream_arguments.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

namespace troupe::kv::stream_groups {

namespace {

// ---- XGROUP

refusal wrong_subcommand(const call& c) {
  return {
      fmt::format("ERR unknown subcommand or wrong number of arguments for '{}'. Try XGROUP HELP.", c[1])};
}

/// The options of XGROUP CREATE and XGROUP SETID.
struct group_options {
  bool makes_stream = false;
  std::optional<std::int64_t> entries_read;

  group_options(const call& c, bool may_make_stream) {
    for (std::size_t n = 5; n < c.size(); ++n) {
      if (may_make_stream && c.is(n, "MKSTREAM")) {
        makes_stream = true;
      } else if (c.is(n, "ENTRIESREAD") && n + 1 < c.size()) {
        const auto number = c.integer(++n);
        if (number < -1)
          throw refusal{"ERR value for ENTRIESREAD must be positive or -1"};
        entries_read = number == -1 ? std::nullopt : std::optional(number);
      } else {
        throw wrong_subcommand(c);
      }
    }
  }
};

refusal no_key() {
  return {"ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the "
          "MKSTREAM option to create an empty stream automatically."};
}

/// Opens the stream for writing. Throws if the key or the group does not exist.
writing<stream> stream_of_group(call& c) {
  if (const auto* const s = c.find<stream>(c[2]); !s)
    throw no_key();
  else if (!s->find_group(c[3]))
    throw no_such_group_of_key(c[2], c[3]);
  return c.change<stream>(c[2]);
}

void create(call& c) {
  const group_options options(c, true);
  auto s = c.change<stream>(c[2]);
  if (!s.exists() && !options.makes_stream)
    throw no_key();
  if (c.size() > 8) // a repeated option
    throw wrong_subcommand(c);
  consumer_group g;
  g.last_id = c[4] == "$" ? s->last_id : id_at(c, 4);
  g.entries_read = options.entries_read;
  if (s->find_group(c[3]))
    throw refusal{"BUSYGROUP Consumer Group name already exists"};
  s.change().add_group(c[3], std::move(g));
  c.out.ok();
}

void set_id(call& c) {
  const group_options options(c, false);
  auto s = stream_of_group(c);
  const auto id = c[4] == "$" ? s->last_id : first_at(c, 4);
  s.change().change_group(c[3], [&](consumer_group& g) {
    g.last_id = id;
    g.entries_read = options.entries_read;
  });
  c.out.ok();
}

void destroy(call& c) {
  auto s = c.change<stream>(c[2]);
  if (!s.exists())
    throw no_key();
  const bool exists = s->find_group(c[3]);
  if (exists)
    c.discard(s.change().take_group(c[3]));
  c.out.integer(exists);
}

void create_consumer(call& c) {
  auto s = stream_of_group(c);
  const bool is_new = !s->find_group(c[3])->consumers().find(text(c[4]));
  if (is_new)
    s.change().change_group(c[3], [&](consumer_group& g) { g.see(c[4], c.now()); });
  c.out.integer(is_new);
}

void delete_consumer(call& c) {
  auto s = stream_of_group(c);
  const auto* const known = s->find_group(c[3])->consumers().find(text(c[4]));
  c.out.integer(known ? static_cast<std::int64_t>(known->value.pending.size()) : 0);
  if (known)
    s.change().change_group(c[3], [&](consumer_group& g) { g.remove(c[4]); });
}

// ---- XACK and XPENDING

void xack(call& c) {
  auto s = c.change<stream>(c[1]);
  std::int64_t acknowledged = 0;
  if (const auto* const group = s->find_group(c[2])) {
    std::vector<stream_id> pending;
    for (const auto id : ids_from(c, 3))
      if (group->pending().find(id))
        pending.push_back(id);
    if (!pending.empty())
      s.change().change_group(c[2], [&](consumer_group& g) {
        for (const auto id : pending)
          acknowledged += g.acknowledge(id);
      });
  }
  c.out.integer(acknowledged);
}

std::int64_t idle_ms(const call& c, const consumer_group::delivery& d) {
  return std::max<std::int64_t>(c.now().ms - d.time.ms, 0);
}

void answer_summary(call& c, const consumer_group& g) {
  const auto& pending = g.pending();
  c.out.array(4);
  c.out.integer(static_cast<std::int64_t>(pending.size()));
  if (pending.empty()) {
    c.out.null();
    c.out.null();
    c.out.null_array();
    return;
  }
  c.out.text(to_text(pending.at(0).key));
  c.out.text(to_text(pending.at(pending.size() - 1).key));
  c.budget().spend(g.consumers().size());
  const auto is_busy = [](const auto& consumer) { return !consumer.value.pending.empty(); };
  c.out.array(static_cast<std::size_t>(std::count_if(g.consumers().begin(), g.consumers().end(), is_busy)));
  for (const auto& consumer : g.consumers())
    if (is_busy(consumer)) {
      c.out.array(2);
      c.out.text(consumer.key.view());
      c.out.text(std::to_string(consumer.value.pending.size()));
    }
}

/// `[IDLE min-idle-time] start end count [consumer]`
struct pending_options {
  std::int64_t least_idle_ms = 0;
  id_range ids;
  std::size_t count = 0;
  std::optional<std::string_view> consumer;

  explicit pending_options(const call& c) {
    std::size_t n = 3;
    if (c.size() < 6 || c.size() > 9)
      throw refusal::syntax();
    if (c.is(n, "IDLE")) {
      least_idle_ms = c.integer(4);
      n += 2;
    }
    if (c.size() < n + 3)
      throw refusal::syntax();
    count = static_cast<std::size_t>(std::max<std::int64_t>(c.integer(n + 2), 0));
    ids = {first_at(c, n), last_at(c, n + 1)};
    if (c.size() > n + 3)
      consumer = c[n + 3];
  }
};

template <class Tree>
void answer_pending(call& c, const consumer_group& g, const Tree& ids, const pending_options& o) {
  std::vector<const tree<stream_id, consumer_group::delivery>::entry*> found;
  const auto range = places(ids, o.ids);
  for (auto at = ids.from(range.begin); at.rank() < range.end && found.size() < o.count; ++at) {
    c.budget().visit(1, 0);
    if (const auto* const d = g.pending().find(at->key);
        o.least_idle_ms <= 0 || c.now().ms - d->value.time.ms >= o.least_idle_ms)
      found.push_back(d);
  }
  c.out.array(found.size());
  for (const auto* const d : found) {
    c.out.array(4);
    c.out.text(to_text(d->key));
    c.out.text(d->value.consumer.view());
    c.out.integer(idle_ms(c, d->value));
    c.out.integer(d->value.count);
  }
}

void xpending(call& c) {
  const auto options = c.size() == 3 ? std::nullopt : std::optional<pending_options>(c);
  const auto* const s = c.find<stream>(c[1]);
  const auto* const g = s ? s->find_group(c[2]) : nullptr;
  if (!g)
    throw no_such_group(c[1], c[2]);
  if (!options)
    return answer_summary(c, *g);
  if (!options->consumer)
    return answer_pending(c, *g, g->pending(), *options);
  if (const auto* const consumer = g->consumers().find(text(*options->consumer)))
    answer_pending(c, *g, consumer->value.pending, *options);
  else
    c.out.array(0);
}

// ---- XCLAIM and XAUTOCLAIM

/// Parameters shared by XCLAIM and XAUTOCLAIM.
struct claim {
  std::string_view consumer;
  std::int64_t least_idle_ms = 0;
  wall_time time;
  std::int64_t count = -1; ///< RETRYCOUNT; if negative, the count is incremented
  bool only_ids = false;
  bool takes_any = false; ///< also claim entries that are not pending

  /// Transfers an entry to the consumer if it has been idle long enough. Returns whether it was claimed.
  bool take(consumer_group& g, stream_id id, wall_time now) const {
    const auto* const old = g.pending().find(id);
    if (!old && !takes_any)
      return false;
    if (old && least_idle_ms > 0 && now.ms - old->value.time.ms < least_idle_ms)
      return false;
    const auto times = old ? old->value.count : 1;
    g.see(consumer, now);
    g.deliver(id, consumer, time, count >= 0 ? count : only_ids ? times : g.one_more(times));
    return true;
  }
  void answer(reply& out, const std::vector<const stream::entry_tree::entry*>& claimed) const {
    out.array(claimed.size());
    for (const auto* const entry : claimed)
      only_ids ? out.text(to_text(entry->key)) : answer_entry(out, *entry);
  }
};

std::int64_t least_idle_at(const call& c, std::size_t n) {
  if (const auto ms = parse_integer(c[n]))
    return std::max<std::int64_t>(*ms, 0);
  throw refusal{
      fmt::format("ERR Invalid min-idle-time argument for {}", c.is(0, "XCLAIM") ? "XCLAIM" : "XAUTOCLAIM")};
}

void check_group(const call& c) {
  const auto* const s = c.find<stream>(c[1]);
  if (!s || !s->find_group(c[2]))
    throw no_such_group(c[1], c[2]);
}

/// `id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]`
struct claim_options {
  claim how;
  std::vector<stream_id> ids;
  stream_id last_id;

  explicit claim_options(const call& c) : how{c[3], least_idle_at(c, 4), c.now()} {
    std::size_t n = 5;
    for (; n < c.size(); ++n) {
      const auto id = parse_id(c[n], 0);
      if (!id)
        break;
      ids.push_back(*id);
    }
    for (; n < c.size(); ++n)
      n += take(c, n);
  }

 private:
  /// Returns the number of values consumed after the option name.
  std::size_t take(const call& c, std::size_t n) {
    if (c.is(n, "FORCE"))
      how.takes_any = true;
    else if (c.is(n, "JUSTID"))
      how.only_ids = true;
    else if (n + 1 == c.size() || !take_value(c, n))
      throw unknown(c[n]);
    else
      return 1;
    return 0;
  }
  bool take_value(const call& c, std::size_t n) {
    const auto number = [&](std::string_view option) {
      if (const auto found = parse_integer(c[n + 1]))
        return *found;
      throw refusal{fmt::format("ERR Invalid {} option argument for XCLAIM", option)};
    };
    if (c.is(n, "IDLE"))
      set_time(c, c.offset().to_unix(c.now()) - std::max<std::int64_t>(number("IDLE"), 0));
    else if (c.is(n, "TIME"))
      set_time(c, number("TIME"));
    else if (c.is(n, "RETRYCOUNT"))
      how.count = number("RETRYCOUNT");
    else if (c.is(n, "LASTID"))
      last_id = id_at(c, n + 1);
    else
      return false;
    return true;
  }
  /// The client's clock may be wrong, so a negative or future time is replaced with the current time.
  void set_time(const call& c, std::int64_t unix_ms) {
    how.time = unix_ms < 0 ? c.now() : std::min(c.now(), c.offset().to_log(unix_ms));
  }
  static refusal unknown(std::string_view option) {
    return {fmt::format("ERR Unrecognized XCLAIM option '{}'", option)};
  }
};

/// Charges for examining pending entries and claiming some. A snapshot has the consumer's name in each.
void charge_claims(const call& command, std::size_t examined, std::size_t claimed) {
  const auto name_bytes = claimed * command[3].size();
  command.budget().visit(examined + claimed, name_bytes);
  command.budget().allocate(name_bytes);
}

void xclaim(call& c) {
  check_group(c);
  const claim_options options(c);
  charge_claims(c, options.ids.size(), options.ids.size());
  auto s = c.change<stream>(c[1]);
  auto& changed = s.change();
  std::vector<const stream::entry_tree::entry*> claimed;
  changed.change_group(c[2], [&](consumer_group& g) {
    g.last_id = std::max(g.last_id, options.last_id);
    for (const auto id : options.ids) {
      const auto* const entry = changed.entries().find(id);
      if (!entry)
        g.acknowledge(id); // the entry was deleted, so it is no longer pending
      else if (options.how.take(g, id, c.now()))
        claimed.push_back(entry);
    }
  });
  options.how.answer(c.out, claimed);
}

/// `start [COUNT count] [JUSTID]`
struct scan_options {
  claim how;
  stream_id first;
  std::int64_t count = 100;

  explicit scan_options(const call& c) : how{c[3], least_idle_at(c, 4), c.now()}, first(first_at(c, 5)) {
    constexpr auto most = INT64_MAX / 16;
    for (std::size_t n = 6; n < c.size(); ++n) {
      if (c.is(n, "COUNT") && n + 1 < c.size()) {
        const auto wanted = parse_integer(c[++n]);
        if (!wanted || *wanted < 1 || *wanted > most)
          throw refusal{"ERR COUNT must be > 0"};
        count = *wanted;
      } else if (c.is(n, "JUSTID")) {
        how.only_ids = true;
      } else {
        throw refusal::syntax();
      }
    }
  }
};

/// Scans at most 10 * COUNT pending entries, claims the idle ones, and replies with the cursor for the next
/// call.
void xautoclaim(call& c) {
  const scan_options options(c);
  check_group(c);
  const auto candidates = places(c.find<stream>(c[1])->find_group(c[2])->pending(), {options.first}).size();
  const auto wanted = static_cast<std::size_t>(options.count);
  charge_claims(c, std::min(candidates, wanted * 10), std::min(candidates, wanted));
  auto s = c.change<stream>(c[1]);
  auto& changed = s.change();
  std::vector<const stream::entry_tree::entry*> claimed;
  std::vector<stream_id> deleted;
  std::optional<stream_id> next;
  changed.change_group(c[2], [&](consumer_group& g) {
    const auto pending = g.pending(); // iterate over a copy, because claiming modifies the tree
    auto at = pending.lower_bound(options.first);
    auto left = options.count;
    for (auto looks = options.count * 10; looks > 0 && left > 0 && at != pending.end(); --looks, ++at) {
      const auto* const entry = changed.entries().find(at->key);
      if (!entry) {
        g.acknowledge(at->key);
        deleted.push_back(at->key);
      } else if (options.how.take(g, at->key, c.now())) {
        claimed.push_back(entry);
      } else {
        continue;
      }
      --left;
    }
    if (at != pending.end())
      next = at->key;
  });
  c.out.array(3);
  c.out.text(to_text(next.value_or(stream_id{})));
  options.how.answer(c.out, claimed);
  c.out.array(deleted.size());
  for (const auto id : deleted)
    c.out.text(to_text(id));
}

constexpr key_places first{1, 1, 1};
constexpr key_places second{2, 2, 1};

constexpr command_info rows[] = {
    {"XACK", -4, access::frees, first, "stream", "key group id [id ...]", "Acknowledges pending entries.",
     xack},
    {"XAUTOCLAIM", -6, access::frees, first, "stream",
     "key group consumer min-idle-time start [COUNT count] [JUSTID]",
     "Scans for idle pending entries and transfers them to a consumer.", xautoclaim},
    {"XCLAIM", -6, access::frees, first, "stream",
     "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT "
     "count] "
     "[FORCE] [JUSTID] [LASTID last-id]",
     "Transfers pending entries to a consumer.", xclaim},
    {"XGROUP", -2, access::reads, {}, "stream", "subcommand", "Manages consumer groups.", subcommand},
    {"XGROUP CREATE", -5, access::writes, second, "stream",
     "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
     "Creates a group that starts reading after an ID.", create},
    {"XGROUP CREATECONSUMER", 5, access::writes, second, "stream", "key group consumer",
     "Adds a consumer to a group.", create_consumer},
    {"XGROUP DELCONSUMER", 5, access::frees, second, "stream", "key group consumer",
     "Removes a consumer and its pending entries.", delete_consumer},
    {"XGROUP DESTROY", 4, access::frees, second, "stream", "key group", "Removes a group.", destroy},
    {"XGROUP SETID", -5, access::frees, second, "stream", "key group <id | $> [ENTRIESREAD entries-read]",
     "Moves a group's read position to an ID.", set_id},
    {"XPENDING", -3, access::reads, first, "stream",
     "key group [[IDLE min-idle-time] start end count [consumer]]",
     "Lists entries that were delivered but not acknowledged.", xpending, false, true},
};

} // namespace

} // namespace troupe::kv::stream_groups

namespace troupe::kv {
std::span<const command_info> stream_group_commands() {
  static constexpr auto rows = since(2, stream_groups::rows);
  return rows;
}
} // namespace troupe::kv
