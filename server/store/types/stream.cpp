#include "server/store/types/stream.hpp"

#include "server/store/types/member_format.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

void write_kind(std::string& out, stream_format::record_kind kind) {
  write_number(out, static_cast<std::uint64_t>(kind));
}

void write_id(std::string& out, stream_id id) {
  write_number(out, id.ms);
  write_number(out, id.sequence);
}

void write_time(std::string& out, wall_time time) { write_number(out, static_cast<std::uint64_t>(time.ms)); }

} // namespace

// ---- consumer_group

bool consumer_group::touch_consumer(std::string_view name, wall_time now) {
  compact_string key(name);
  if (auto* const existing = consumers_.find_mutable(key)) {
    existing->value.seen_time = now;
    return false;
  }
  name_bytes_ += key.heap_bytes();
  consumers_.insert(std::move(key), {now, std::nullopt, {}});
  return true;
}

void consumer_group::set_active_time(std::string_view name, std::optional<wall_time> time) {
  existing(consumers_.find_mutable(compact_string(name))).value.active_time = time;
}

void consumer_group::remove_consumer(std::string_view name) {
  const compact_string key(name);
  expects(existing(consumers_.find(key)).value.pending.empty());
  name_bytes_ -= key.heap_bytes();
  consumers_.erase(key);
}

void consumer_group::deliver(stream_id id, const compact_string& name, wall_time time, std::int64_t count) {
  if (auto* const old = pending_.find_mutable(id)) {
    if (old->value.consumer != name) {
      consumers_.find_mutable(old->value.consumer)->value.pending.erase(id);
      existing(consumers_.find_mutable(name)).value.pending.insert(id);
    }
    old->value = {name, time, count};
    return;
  }
  pending_.insert(id, {name, time, count});
  existing(consumers_.find_mutable(name)).value.pending.insert(id);
}

bool consumer_group::acknowledge(stream_id id) {
  const auto* const found = pending_.find(id);
  if (!found)
    return false;
  consumers_.find_mutable(found->value.consumer)->value.pending.erase(id);
  pending_.erase(id);
  return true;
}

std::size_t consumer_group::bytes() const {
  return name_bytes_ + consumers_.bytes() + pending_.bytes() +
         pending_.size() * decltype(consumer::pending)::entry_bytes;
}

std::size_t consumer_group::free_step() {
  if (!pending_.empty())
    return pending_.free_step([](delivery&) {});
  const auto last = consumers_.size() - 1;
  if (const auto freed = consumers_.mutable_at(last).value.pending.free_step([](unit) {}); freed > 0)
    return freed;
  consumers_.erase_at(last);
  return 1;
}

void consumer_group::write(std::size_t index, std::string& out) const {
  if (index == 0) {
    write_id(out, last_id);
    write_number(out, entries_read ? static_cast<std::uint64_t>(*entries_read) + 1 : 0);
  } else if (index <= consumers_.size()) {
    const auto& entry = consumers_.at(index - 1);
    write_kind(out, stream_format::record_kind::consumer);
    write_text(out, entry.key.view());
    write_time(out, entry.value.seen_time);
    write_number(out, entry.value.active_time ? 1 : 0);
    if (entry.value.active_time)
      write_time(out, *entry.value.active_time);
  } else {
    const auto& entry = pending_.at(index - 1 - consumers_.size());
    write_kind(out, stream_format::record_kind::delivery);
    write_id(out, entry.key);
    write_number(out, consumers_.rank(entry.value.consumer));
    write_time(out, entry.value.time);
    write_number(out, static_cast<std::uint64_t>(entry.value.count));
  }
}

void consumer_group::read_consumer(snapshot_parser& in, const time_converter& convert) {
  const auto [name, seen_time, active_time] = stream_format::read_consumer(in);
  if (in.stopped())
    return;
  if (!pending_.empty() || (!consumers_.empty() && consumers_.at(consumers_.size() - 1).key.view() >= name))
    return in.fail(stream_format::out_of_order);
  touch_consumer(name, convert_time(convert, seen_time));
  if (active_time)
    set_active_time(name, convert_time(convert, *active_time));
}

void consumer_group::read_delivery(snapshot_parser& in, const time_converter& convert) {
  const auto [id, rank, time, count] = stream_format::read_delivery(in);
  if (in.stopped())
    return;
  if (rank >= consumers_.size() || (!pending_.empty() && pending_.at(pending_.size() - 1).key >= id))
    in.fail(stream_format::out_of_order);
  else
    deliver(id, compact_string(consumers_.at(rank).key), convert_time(convert, time), count);
}

// ---- stream

void stream::add(stream_id id, std::span<const std::string_view> fields) {
  expects(last_id < id);
  entries_.append(id, fields);
  last_id = id;
  ++entries_added;
}

bool stream::erase(stream_id id) {
  if (!entries_.erase(id))
    return false;
  max_deleted_id = std::max(max_deleted_id, id);
  return true;
}

stream stream::trim_front(std::size_t count) {
  stream front;
  front.entries_ = entries_.trim_front(count);
  return front;
}

const consumer_group* stream::find_group(std::string_view name) const {
  const auto* const found = groups_.find(compact_string(name));
  return found ? &found->value : nullptr;
}

void stream::add_group(std::string_view name, consumer_group group) {
  compact_string key(name);
  group_bytes_ += key.heap_bytes();
  track(group);
  groups_.insert(std::move(key), std::move(group));
}

stream stream::take_group(std::string_view name) {
  const compact_string key(name);
  stream taken;
  taken.add_group(name, std::move(existing(groups_.find_mutable(key)).value));
  groups_.erase(key);
  group_sizes_ -= taken.group_sizes_;
  group_bytes_ -= taken.group_bytes_;
  return taken;
}

void stream::track(const consumer_group& group) {
  group_sizes_ += group.size();
  group_bytes_ += group.bytes();
}
void stream::untrack(const consumer_group& group) {
  group_sizes_ -= group.size();
  group_bytes_ -= group.bytes();
}

bool stream::is_contiguous_after(stream_id id) const {
  return !entries_.empty() && id >= first_id() && id >= max_deleted_id;
}

std::size_t stream::nominal_block_size() const {
  constexpr std::size_t max_entries = 100; // stream-node-max-entries
  constexpr std::size_t max_bytes = 4'096; // stream-node-max-bytes
  // Redis stores most IDs as short deltas.
  constexpr std::size_t saved_bytes_per_entry = 8;
  const auto average = entries_.empty() ? 0 : entries_.bytes() / entries_.size();
  const auto entry_bytes = std::max(average, saved_bytes_per_entry + 1) - saved_bytes_per_entry;
  return std::clamp<std::size_t>(max_bytes / entry_bytes, 1, max_entries);
}

std::optional<std::int64_t> stream::entries_up_to(stream_id id) const {
  if (entries_added == 0)
    return 0;
  if (!std::in_range<std::int64_t>(entries_added)) // XSETID accepts INT64_MAX, and XADD counts on from there
    return std::nullopt;
  if (id == last_id || (entries_.empty() && id < last_id))
    return static_cast<std::int64_t>(entries_added);
  const bool has_gaps = max_deleted_id != stream_id{} && max_deleted_id >= first_id();
  if (id > first_id() || has_gaps)
    return std::nullopt;
  return static_cast<std::int64_t>(entries_added - entries_.size() + (id == first_id() ? 1 : 0));
}

std::size_t stream::bytes() const { return entries_.bytes() + groups_.bytes() + group_bytes_; }

std::size_t stream::free_step() {
  if (!entries_.empty())
    return entries_.free_step();
  const auto last = groups_.size() - 1;
  auto& group = groups_.mutable_at(last).value;
  if (group.size() == 1) {
    untrack(group);
    groups_.erase_at(last);
    return 1;
  }
  untrack(group);
  const auto freed = group.free_step();
  track(group);
  return freed;
}

void stream::write_header(std::string& out) const {
  write_id(out, last_id);
  write_id(out, max_deleted_id);
  write_number(out, entries_added);
}

void stream::write(snapshot_cursor& cursor, std::string& out) const {
  if (cursor.group == 0 && cursor.record < entries_.size()) {
    auto [id, fields] = entries_.at(cursor.record++);
    write_kind(out, stream_format::record_kind::entry);
    write_id(out, id);
    write_number(out, fields.count());
    while (!fields.empty())
      write_text(out, fields.next());
    return;
  }
  if (cursor.group == 0)
    cursor = {1, 0};
  const auto& group = groups_.at(cursor.group - 1);
  if (cursor.record == 0) {
    write_kind(out, stream_format::record_kind::group);
    write_text(out, group.key.view());
  }
  group.value.write(cursor.record, out);
  if (++cursor.record == group.value.size())
    cursor = {cursor.group + 1, 0};
}

void stream::read_header(snapshot_parser& in) {
  last_id = stream_format::read_id(in);
  max_deleted_id = stream_format::read_id(in);
  entries_added = in.number();
}

void stream::read(snapshot_parser& in, const time_converter& convert) {
  const auto kind = stream_format::read_kind(in);
  if (in.stopped())
    return;
  if (kind == stream_format::record_kind::entry)
    return read_entry(in);
  if (kind == stream_format::record_kind::group)
    return read_group(in);
  if (groups_.empty())
    return in.fail(stream_format::out_of_order);
  // `update_group` would copy the group's name, which may be long, for each record.
  auto& group = groups_.mutable_at(groups_.size() - 1).value;
  untrack(group);
  if (kind == stream_format::record_kind::consumer)
    group.read_consumer(in, convert);
  else
    group.read_delivery(in, convert);
  track(group);
}

void stream::read_entry(snapshot_parser& in) {
  const auto id = stream_format::read_id(in);
  std::string packed; // a view of each field could take 16 times the input
  write_id(packed, id);
  stream_format::read_fields(in, [&packed](std::string_view text) { write_text(packed, text); });
  if (in.stopped())
    return;
  if (!groups_.empty() || id > last_id || (!entries_.empty() && entries_.at(entries_.size() - 1).id >= id))
    return in.fail(stream_format::out_of_order);
  entries_.append_packed(packed);
}

void stream::read_group(snapshot_parser& in) {
  const auto [name, last_delivered, entries_read] = stream_format::read_group(in);
  if (in.stopped())
    return;
  if (!groups_.empty() && groups_.at(groups_.size() - 1).key.view() >= name)
    return in.fail(stream_format::out_of_order);
  consumer_group group;
  group.last_id = last_delivered;
  group.entries_read = entries_read;
  add_group(name, std::move(group));
}

} // namespace troupe::store
