// Stream commands that add, query and delete entries.

#include "store/commands.hpp"
#include "store/commands/stream_arguments.hpp"

#include <fmt/format.h>

namespace troupe::kv::streams {

namespace {

void answer_size(call& c, std::size_t size) { c.out.integer(static_cast<std::int64_t>(size)); }

/// Parses the value of MAXLEN or LIMIT.
std::size_t count_at(const call& c, std::size_t n, std::string_view option) {
  const auto count = c.integer(n);
  if (count < 0)
    throw refusal{fmt::format("ERR The {} argument must be >= 0.", option)};
  return static_cast<std::size_t>(count);
}

/// The trimming options of XADD and XTRIM.
struct trimming {
  std::optional<std::size_t> most; ///< MAXLEN
  std::optional<stream_id> least;  ///< MINID
  bool is_rough = false;           ///< `~`: remove only whole blocks
  std::optional<std::size_t> limit;

  bool is_given() const { return most || least; }

  /// Parses the trimming option at `index` and advances past it. Returns false if there is none.
  bool take(const call& c, std::size_t& n) {
    if (n + 1 >= c.size())
      return false;
    if (c.is(n, "LIMIT")) {
      limit = count_at(c, n + 1, "LIMIT");
      n += 2;
      return true;
    }
    const bool is_length = c.is(n, "MAXLEN");
    if (!is_length && !c.is(n, "MINID"))
      return false;
    if (is_given())
      throw refusal{"ERR syntax error, MAXLEN and MINID options at the same time are not compatible"};
    ++n;
    is_rough = n + 1 < c.size() && c[n] == "~";
    if (n + 1 < c.size() && (c[n] == "~" || c[n] == "="))
      ++n;
    if (is_length)
      most = count_at(c, n, "MAXLEN");
    else
      least = id_at(c, n);
    ++n;
    return true;
  }
  /// Call after all options are parsed.
  void check() const {
    if (limit.value_or(0) > 0 && !is_given())
      throw refusal{"ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"};
    if (limit && !is_rough)
      throw refusal{"ERR syntax error, LIMIT cannot be used without the special ~ option"};
  }

  /// The number of entries to remove.
  std::size_t count(const stream& s) const {
    const auto size = s.entries().size();
    const auto all = most ? size - std::min(size, *most) : s.entries().rank(*least);
    return is_rough ? whole_blocks(s, all) : all;
  }

 private:
  /// Redis stores entries in blocks, and `~` removes only whole ones. Troupe has no blocks, but emulates them
  /// because clients may rely on which entries remain.
  std::size_t whole_blocks(const stream& s, std::size_t most_to_go) const {
    constexpr std::size_t block = 100;
    constexpr std::size_t usual_limit = 100 * block;
    const auto size = s.entries().size();
    const auto allowed = limit.value_or(usual_limit);
    const auto bound = std::min(most_to_go, allowed == 0 ? size : allowed);
    if (bound == size)
      return size;
    const auto begun = (s.added - size + bound) % block;
    return bound - std::min(bound, begun);
  }
};

std::size_t trim(call& c, writing<stream>& s, const trimming& how) {
  const auto count = how.count(*s);
  if (count == 0)
    return 0;
  const auto bytes_before = s->bytes();
  c.discard(s.change().cut(count));
  // Trimmed entries are freed later, so they must not offset what a script's XADD is charged.
  c.all().around.net_stored_bytes += static_cast<std::int64_t>(bytes_before - s->bytes());
  return count;
}

/// The ID argument of XADD: `*`, `5-*`, `5` or `5-1`.
struct wanted_id {
  std::optional<std::uint64_t> ms;
  std::optional<std::uint64_t> sequence;

  explicit wanted_id(std::string_view text) {
    if (text == "*")
      return;
    const bool is_open = text.ends_with("-*");
    const auto id = parse_id(is_open ? text.substr(0, text.size() - 2) : text, 0);
    if (!id)
      throw invalid_id();
    ms = id->ms;
    if (!is_open)
      sequence = id->sequence;
  }

  /// Returns the ID for the new entry. Throws `command_error` unless it is greater than `last`.
  stream_id behind(stream_id last, std::int64_t unix_ms) const {
    if (last == greatest_id)
      throw refusal{"ERR The stream has exhausted the last possible ID, unable to add more items"};
    auto id = last;
    if (sequence)
      id = {*ms, *sequence};
    else if (const auto time = ms.value_or(std::max(static_cast<std::uint64_t>(unix_ms), last.ms));
             time != last.ms)
      id = {time, 0};
    else if (!ms || last.sequence < UINT64_MAX) // 5-* never becomes 6-0
      id = *last.next();
    if (id <= last)
      throw refusal{"ERR The ID specified in XADD is equal or smaller than the target stream top item"};
    return id;
  }
};

void xadd(call& c) {
  trimming how;
  bool only_old = false;
  std::size_t n = 2;
  while (n < c.size() && c[n] != "*") {
    if (how.take(c, n))
      continue;
    if (!c.is(n, "NOMKSTREAM"))
      break;
    only_old = true;
    ++n;
  }
  const wanted_id wanted(n < c.size() ? c[n] : "*");
  how.check();
  ++n;
  if (n + 2 > c.size() || (c.size() - n) % 2 != 0)
    throw refusal::wrong_arity(c.name());
  if (wanted.ms == 0 && wanted.sequence == 0)
    throw refusal{"ERR The ID specified in XADD must be greater than 0-0"};
  auto s = c.change<stream>(c[1]);
  if (only_old && !s.exists()) {
    c.out.null();
    return;
  }
  const auto id = wanted.behind(s->last_id, c.offset().to_unix(c.now()));
  s.change().add(id, c.from(n));
  if (how.is_given())
    trim(c, s, how);
  c.out.text(to_text(id));
}

void xtrim(call& c) {
  trimming how;
  for (std::size_t n = 2; n < c.size();)
    if (!how.take(c, n))
      throw refusal::syntax();
  how.check();
  if (!how.is_given())
    throw refusal{"ERR syntax error, XTRIM must be called with a trimming strategy"};
  auto s = c.change<stream>(c[1]);
  answer_size(c, s.exists() ? trim(c, s, how) : 0);
}

void xlen(call& c) {
  const auto* const s = c.find<stream>(c[1]);
  answer_size(c, s ? s->entries().size() : 0);
}

void answer_range(call& c, id_range ids, bool is_reversed) {
  std::optional<std::int64_t> count;
  for (std::size_t n = 4; n < c.size(); n += 2) {
    if (!c.is(n, "COUNT") || n + 1 == c.size())
      throw refusal::syntax();
    count = std::max<std::int64_t>(c.integer(n + 1), 0);
  }
  const auto* const s = c.find<stream>(c[1]);
  if (!s) {
    c.out.array(0);
    return;
  }
  if (count == 0) {
    c.out.null_array();
    return;
  }
  auto found = places(s->entries(), ids);
  const auto size = count ? std::min(found.size(), static_cast<std::size_t>(*count)) : found.size();
  found = is_reversed ? range{found.end - size, found.end} : range{found.begin, found.begin + size};
  answer_entries(c.out, *s, found, is_reversed);
}
void xrange(call& c) {
  const auto first = first_at(c, 2);
  answer_range(c, {first, last_at(c, 3)}, false);
}
void xrevrange(call& c) {
  const auto first = first_at(c, 3);
  answer_range(c, {first, last_at(c, 2)}, true);
}

void xdel(call& c) {
  auto s = c.change<stream>(c[1]);
  std::int64_t deleted = 0;
  if (s.exists())
    for (const auto id : ids_from(c, 2))
      if (s->entries().find(id))
        deleted += s.change().erase(id);
  c.out.integer(deleted);
}

void xsetid(call& c) {
  const auto id = id_at(c, 2);
  std::optional<std::size_t> added;
  stream_id deleted;
  for (std::size_t n = 3; n < c.size(); n += 2) {
    if (n + 1 == c.size())
      throw refusal::syntax();
    if (c.is(n, "ENTRIESADDED")) {
      const auto number = c.integer(n + 1);
      if (number < 0)
        throw refusal{"ERR entries_added must be positive"};
      added = static_cast<std::size_t>(number);
    } else if (c.is(n, "MAXDELETEDID")) {
      deleted = id_at(c, n + 1);
      if (id < deleted)
        throw refusal{"ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"};
    } else {
      throw refusal::syntax();
    }
  }
  auto s = c.change<stream>(c[1]);
  if (!s.exists())
    throw refusal::no_such_key();
  if (const auto size = s->entries().size(); size > 0) {
    if (id < s->entries().at(size - 1).key)
      throw refusal{"ERR The ID specified in XSETID is smaller than the target stream top item"};
    if (added && *added < size)
      throw refusal{"ERR The entries_added specified in XSETID is smaller than the target stream length"};
  }
  auto& changed = s.change();
  changed.last_id = id;
  changed.added = added.value_or(changed.added);
  if (deleted != stream_id{})
    changed.greatest_deleted = deleted;
  c.out.ok();
}

constexpr key_places first{1, 1, 1};

constexpr command_info rows[] = {
    {"XADD", -5, access::writes, first, "stream",
     "key [NOMKSTREAM] [MAXLEN [= | ~] threshold [LIMIT count] | MINID [= | ~] min-id [LIMIT count]] <* | "
     "id> "
     "field value [field value ...]",
     "Adds an entry at the end of a stream.", xadd},
    {"XDEL", -3, access::frees, first, "stream", "key id [id ...]", "Deletes entries.", xdel},
    {"XLEN", 2, access::reads, first, "stream", "key", "Returns the number of entries.", xlen},
    {"XRANGE", -4, access::reads, first, "stream", "key start end [COUNT count]",
     "Returns the entries in an ID range.", xrange},
    {"XREVRANGE", -4, access::reads, first, "stream", "key end start [COUNT count]",
     "Returns the entries in an ID range, newest first.", xrevrange},
    {"XSETID", -3, access::writes, first, "stream",
     "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
     "Sets a stream's last generated ID.", xsetid},
    {"XTRIM", -4, access::frees, first, "stream",
     "key <MAXLEN [= | ~] threshold [LIMIT count] | MINID [= | ~] min-id [LIMIT count]>",
     "Deletes the oldest entries.", xtrim},
};

} // namespace

} // namespace troupe::kv::streams

namespace troupe::kv {
std::span<const command_info> stream_commands() {
  static constexpr auto rows = since(2, streams::rows);
  return rows;
}
} // namespace troupe::kv
