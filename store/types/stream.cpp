#include "store/types/stream.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace troupe::kv {

namespace {

constexpr const char* not_in_its_place = "stream record out of order";

/// The tag that starts each stream record in a snapshot.
enum class part_kind : std::uint64_t { entry, group, consumer, delivery };

void write_kind(std::string& out, part_kind k) { write_number(out, static_cast<std::uint64_t>(k)); }

void write_id(std::string& out, stream_id id) {
  write_number(out, id.ms);
  write_number(out, id.sequence);
}
stream_id read_id(snapshot_text& in) {
  const auto ms = in.number();
  return {ms, in.number()};
}

void write_time(std::string& out, wall_time t) { write_number(out, static_cast<std::uint64_t>(t.ms)); }
/// XCLAIM can set a delivery time before log time 0, which is written in two's complement.
wall_time read_time(snapshot_text& in) {
  const auto ms = static_cast<std::int64_t>(in.number());
  if (ms < INT64_MIN / 2)
    in.fail("timestamp out of range");
  return {ms};
}

/// Estimates memory usage, assuming that tree nodes are two-thirds full.
template <class Tree>
std::size_t bytes_in_tree(std::size_t entries) {
  return entries * sizeof(typename Tree::entry) * 3 / 2;
}

/// Sums `size_of` over the entries with ranks in [begin, end).
template <class Tree, class F>
std::size_t sum(const Tree& all, std::size_t begin, std::size_t end, F size_of) {
  std::size_t bytes = 0;
  for (auto at = all.from(begin); at.rank() < end; ++at)
    bytes += size_of(*at);
  return bytes;
}

} // namespace

// ---- packed_strings

text packed_words::pack(std::span<const std::string_view> words) {
  std::string all;
  for (const auto w : words) {
    auto size = w.size();
    for (; size > 0x7F; size >>= 7U)
      all += static_cast<char>(0x80U | (size & 0x7FU));
    all += static_cast<char>(size);
    all += w;
  }
  return text(all);
}

std::string_view packed_words::next() {
  std::size_t size = 0;
  std::size_t n = 0;
  for (unsigned char byte = 0x80; (byte & 0x80U) != 0; ++n) {
    byte = static_cast<unsigned char>(rest_[n]);
    size |= std::size_t{byte & 0x7FU} << 7 * n;
  }
  const auto word = rest_.substr(n, size);
  rest_.remove_prefix(n + size);
  return word;
}

std::size_t packed_words::count() const {
  std::size_t n = 0;
  for (auto left = *this; !left.empty(); ++n)
    left.next();
  return n;
}

// ---- consumer_group

bool consumer_group::see(std::string_view name, wall_time now) {
  text key(name);
  if (auto* const known = consumers_.change(key)) {
    known->value.seen = now;
    return false;
  }
  name_bytes_ += key.outside_bytes();
  consumers_.insert(std::move(key), {now, {}});
  return true;
}

void consumer_group::remove(std::string_view name) {
  const text key(name);
  for (const auto& mine : consumers_.find(key)->value.pending)
    pending_.erase(mine.key);
  name_bytes_ -= key.outside_bytes();
  consumers_.erase(key);
}

void consumer_group::deliver(stream_id id, std::string_view to, wall_time time, std::int64_t count) {
  const auto name = consumers_.find(text(to))->key; // shares the buffer of a long name
  if (auto* const old = pending_.change(id)) {
    if (old->value.consumer != name) {
      consumers_.change(old->value.consumer)->value.pending.erase(id);
      consumers_.change(name)->value.pending.insert(id);
    }
    old->value = {name, time, count};
    return;
  }
  pending_.insert(id, {name, time, count});
  consumers_.change(name)->value.pending.insert(id);
}

bool consumer_group::acknowledge(stream_id id) {
  const auto* const found = pending_.find(id);
  if (!found)
    return false;
  consumers_.change(found->value.consumer)->value.pending.erase(id);
  pending_.erase(id);
  return true;
}

std::size_t consumer_group::bytes() const {
  return name_bytes_ + bytes_in_tree<decltype(consumers_)>(consumers_.size()) +
         bytes_in_tree<decltype(pending_)>(pending_.size()) +
         bytes_in_tree<decltype(consumer::pending)>(pending_.size());
}

std::size_t consumer_group::shed() {
  if (!pending_.empty())
    return pending_.shed([](delivery&) {});
  const auto last = consumers_.size() - 1;
  if (const auto freed = consumers_.change_at(last).value.pending.shed([](nothing) {}); freed > 0)
    return freed;
  consumers_.erase_at(last);
  return 1;
}

void consumer_group::write(std::size_t n, std::string& out) const {
  if (n == 0) {
    write_id(out, last_id);
    write_number(out, entries_read ? static_cast<std::uint64_t>(*entries_read) + 1 : 0);
  } else if (n <= consumers_.size()) {
    const auto& c = consumers_.at(n - 1);
    write_kind(out, part_kind::consumer);
    write_text(out, c.key.view());
    write_time(out, c.value.seen);
  } else {
    const auto& d = pending_.at(n - 1 - consumers_.size());
    write_kind(out, part_kind::delivery);
    write_id(out, d.key);
    write_text(out, d.value.consumer.view());
    write_time(out, d.value.time);
    write_number(out, static_cast<std::uint64_t>(d.value.count));
  }
}

void consumer_group::read_consumer(snapshot_text& in) {
  const auto name = in.text();
  const auto seen = read_time(in);
  if (in.stopped())
    return;
  if (!pending_.empty() || (!consumers_.empty() && consumers_.at(consumers_.size() - 1).key.view() >= name))
    in.fail(not_in_its_place);
  else
    see(name, seen);
}

void consumer_group::read_delivery(snapshot_text& in) {
  const auto id = read_id(in);
  const auto name = in.text();
  const auto time = read_time(in);
  const auto count = in.number(INT64_MAX);
  if (in.stopped())
    return;
  if (!consumers_.find(text(name)) || (!pending_.empty() && pending_.at(pending_.size() - 1).key >= id))
    in.fail(not_in_its_place);
  else
    deliver(id, name, time, static_cast<std::int64_t>(count));
}

// ---- stream

void stream::add(stream_id id, std::span<const std::string_view> fields) {
  auto packed = packed_words::pack(fields);
  field_bytes_ += packed.outside_bytes();
  entries_.insert_at(entries_.size(), {id, std::move(packed)});
  last_id = id;
  ++added;
}

bool stream::erase(stream_id id) {
  const auto* const found = entries_.find(id);
  if (!found)
    return false;
  field_bytes_ -= found->value.outside_bytes();
  entries_.erase(id);
  greatest_deleted = std::max(greatest_deleted, id);
  return true;
}

stream stream::cut(std::size_t count) {
  const auto size_of = [](const auto& entry) { return entry.value.outside_bytes(); };
  const auto all = entries_.size();
  // Iterate over the smaller side.
  field_bytes_ =
      count < all / 2 ? field_bytes_ - sum(entries_, 0, count, size_of) : sum(entries_, count, all, size_of);
  stream front;
  front.entries_ = entries_.cut_front(count);
  return front;
}

const consumer_group* stream::find_group(std::string_view name) const {
  const auto* const found = groups_.find(text(name));
  return found ? &found->value : nullptr;
}

void stream::add_group(std::string_view name, consumer_group g) {
  text key(name);
  group_bytes_ += key.outside_bytes();
  remember(g);
  groups_.insert(std::move(key), std::move(g));
}

stream stream::take_group(std::string_view name) {
  const text key(name);
  stream taken;
  taken.add_group(name, std::move(groups_.change(key)->value));
  groups_.erase(key);
  group_sizes_ -= taken.group_sizes_;
  group_bytes_ -= taken.group_bytes_;
  return taken;
}

void stream::remember(const consumer_group& g) {
  group_sizes_ += g.size();
  group_bytes_ += g.bytes();
}
void stream::forget(const consumer_group& g) {
  group_sizes_ -= g.size();
  group_bytes_ -= g.bytes();
}

bool stream::has_gaps_behind(stream_id id) const {
  return !entries_.empty() && greatest_deleted != stream_id{} && first_id() <= greatest_deleted &&
         id <= greatest_deleted;
}

std::optional<std::int64_t> stream::entries_up_to(stream_id id) const {
  if (added == 0)
    return 0;
  if (id == last_id || (entries_.empty() && id < last_id))
    return static_cast<std::int64_t>(added);
  const bool has_gaps = greatest_deleted != stream_id{} && greatest_deleted >= first_id();
  if (id > first_id() || has_gaps)
    return std::nullopt;
  return static_cast<std::int64_t>(added - entries_.size() + (id == first_id() ? 1 : 0));
}

std::size_t stream::bytes() const {
  return field_bytes_ + bytes_in_tree<entry_tree>(entries_.size()) +
         bytes_in_tree<group_tree>(groups_.size()) + group_bytes_;
}

std::size_t stream::shed() {
  if (!entries_.empty())
    return entries_.shed([](text&) {});
  const auto last = groups_.size() - 1;
  auto& g = groups_.change_at(last).value;
  if (g.size() == 1) {
    forget(g);
    groups_.erase_at(last);
    return 1;
  }
  forget(g);
  const auto freed = g.shed();
  remember(g);
  return freed;
}

void stream::write_head(std::string& out) const {
  write_id(out, last_id);
  write_id(out, greatest_deleted);
  write_number(out, added);
}

void stream::write(place& at, std::string& out) const {
  if (at.group == 0 && at.part < entries_.size()) {
    const auto& entry = entries_.at(at.part++);
    packed_words fields(entry.value);
    write_kind(out, part_kind::entry);
    write_id(out, entry.key);
    write_number(out, fields.count());
    while (!fields.empty())
      write_text(out, fields.next());
    return;
  }
  if (at.group == 0)
    at = {1, 0};
  const auto& group = groups_.at(at.group - 1);
  if (at.part == 0) {
    write_kind(out, part_kind::group);
    write_text(out, group.key.view());
  }
  group.value.write(at.part, out);
  if (++at.part == group.value.size())
    at = {at.group + 1, 0};
}

void stream::read_head(snapshot_text& in) {
  last_id = read_id(in);
  greatest_deleted = read_id(in);
  added = in.number();
}

void stream::read(snapshot_text& in) {
  const auto kind = in.number(static_cast<std::uint64_t>(part_kind::delivery), "unknown stream record type");
  if (in.stopped())
    return;
  if (kind == static_cast<std::uint64_t>(part_kind::entry))
    return read_entry(in);
  if (kind == static_cast<std::uint64_t>(part_kind::group))
    return read_group(in);
  if (groups_.empty())
    return in.fail(not_in_its_place);
  change_group(groups_.at(groups_.size() - 1).key.view(), [&](consumer_group& g) {
    kind == static_cast<std::uint64_t>(part_kind::consumer) ? g.read_consumer(in) : g.read_delivery(in);
  });
}

void stream::read_entry(snapshot_text& in) {
  const auto id = read_id(in);
  const auto count = in.number();
  std::vector<std::string_view> fields;
  for (std::uint64_t n = 0; n < count && !in.stopped(); ++n)
    fields.push_back(in.text());
  if (in.stopped())
    return;
  if (!groups_.empty() || id > last_id || (!entries_.empty() && entries_.at(entries_.size() - 1).key >= id))
    return in.fail(not_in_its_place);
  const auto [last, all] = std::pair(last_id, added);
  add(id, fields);
  last_id = last;
  added = all;
}

void stream::read_group(snapshot_text& in) {
  const auto name = in.text();
  consumer_group g;
  g.last_id = read_id(in);
  if (const auto read = in.number(std::uint64_t{1} << 63U); read > 0)
    g.entries_read = static_cast<std::int64_t>(read - 1);
  if (in.stopped())
    return;
  if (!groups_.empty() && groups_.at(groups_.size() - 1).key.view() >= name)
    return in.fail(not_in_its_place);
  add_group(name, std::move(g));
}

} // namespace troupe::kv
