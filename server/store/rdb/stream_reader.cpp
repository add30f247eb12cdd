// Decodes streams. The checks reject only what no sequence of commands can produce: XSETID and XGROUP can
// leave the counters and the last IDs in almost any relation, and pending entries may have been deleted.

#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/value_reader.hpp"

#include <algorithm>

namespace troupe::store::rdb {

namespace {

constexpr std::size_t raw_id_bytes = 16;

stream_id parse_raw_id(std::string_view bytes) {
  expect(bytes.size() == raw_id_bytes, "invalid stream ID");
  return {big_endian(bytes.substr(0, 8)), big_endian(bytes.substr(8))};
}

/// Redis writes -1 for a consumer that has never been active.
std::optional<wall_time> read_optional_time(input& in, unix_offset offset) {
  const auto unix_ms = in.int64();
  expect(unix_ms >= -1, "negative time in a consumer group");
  return unix_ms < 0 ? std::nullopt : std::optional(offset.to_log(unix_ms));
}

/// A listpack of entries. It starts with a master entry, to which the IDs are relative, and whose field names
/// the entries may share.
class node_reader {
 public:
  node_reader(input& in, stream_id master_id, std::string_view bytes)
      : in_(in), master_id_(master_id), elements_(packing::listpack, bytes) {}

  void append_to(stream& target) {
    auto live = elements_.next_integer();
    auto deleted = elements_.next_integer();
    expect(live >= 0 && deleted >= 0, "a stream node declares a wrong count");
    for (auto count = field_count(); count > 0; --count)
      keep(master_fields_, elements_.next());
    expect(elements_.next_integer() == 0, "invalid master entry in a stream node");
    while (elements_.has_next()) {
      const auto flags = elements_.next_integer();
      const auto id = read_entry(flags);
      const bool is_deleted = (flags & entry_deleted) != 0;
      --(is_deleted ? deleted : live);
      if (!is_deleted)
        append(target, id);
    }
    expect(live == 0 && deleted == 0, "a stream node declares a wrong count");
  }

 private:
  std::int64_t field_count() {
    const auto count = elements_.next_integer();
    expect(count > 0, "a stream entry has no fields");
    return count;
  }

  void keep(std::vector<packed_element>& elements, const packed_element& element) {
    in_.check_value_size(2 * sizeof(element) * elements.size());
    elements.push_back(element);
  }

  stream_id read_entry(std::int64_t flags) {
    expect((flags & ~(entry_deleted | entry_has_master_fields)) == 0, "unknown flags on a stream entry");
    auto id = master_id_;
    id.ms += static_cast<std::uint64_t>(elements_.next_integer());
    id.sequence += static_cast<std::uint64_t>(elements_.next_integer());
    const bool is_shared = (flags & entry_has_master_fields) != 0;
    const auto count = is_shared ? std::ssize(master_fields_) : field_count();
    fields_.clear();
    for (std::int64_t n = 0; n < count; ++n) {
      keep(fields_, is_shared ? master_fields_[static_cast<std::size_t>(n)] : elements_.next());
      keep(fields_, elements_.next());
    }
    expect(elements_.next_integer() == (is_shared ? count + 3 : 2 * count + 4),
           "a stream entry declares a wrong count");
    return id;
  }

  void append(stream& target, stream_id id) {
    expect(id > target.last_id, "stream entries are not in ascending order");
    std::size_t bytes = 0;
    views_.clear();
    for (const auto& element : fields_)
      bytes += views_.emplace_back(element.view()).size();
    expect(bytes <= std::size_t{1} << 30, "a stream entry is larger than 1 GB");
    in_.poll();
    in_.check_value_size(target.bytes() + bytes + views_.size());
    target.add(id, views_);
  }

  input& in_;
  stream_id master_id_;
  packed_reader elements_;
  std::vector<packed_element> master_fields_;
  std::vector<packed_element> fields_; ///< of the current entry, alternating with the values
  std::vector<std::string_view> views_;
};

class stream_decoder {
 public:
  stream_decoder(input& in, type_code type, unix_offset offset) : in_(in), type_(type), offset_(offset) {}

  stream read() {
    for (auto nodes = in_.length(); nodes > 0; --nodes) {
      const auto master_id = parse_raw_id(in_.string());
      const auto bytes = in_.string();
      node_reader(in_, master_id, bytes).append_to(stream_);
    }
    read_metadata();
    for (auto groups = in_.length(); groups > 0; --groups)
      read_group();
    if (type_ >= type_code::stream_4)
      skip_idempotent_producers();
    return std::move(stream_);
  }

 private:
  struct pending_entry {
    stream_id id;
    wall_time time;
    std::int64_t count;
  };

  stream_id read_id() {
    const auto ms = in_.length();
    return {ms, in_.length()};
  }

  wall_time read_time() {
    const auto time = read_optional_time(in_, offset_);
    expect(time.has_value(), "negative time in a consumer group");
    return *time;
  }

  void read_metadata() {
    // XSETID accepts INT64_MAX, and XADD counts on from there. The rest of the range keeps it from wrapping.
    constexpr std::uint64_t max_entries_added = std::uint64_t{3} << 62;
    const auto size = stream_.entries().size();
    expect(in_.length() == size, "a stream declares a wrong length");
    const auto last_id = read_id();
    expect(last_id >= stream_.last_id, "the last ID of a stream is below its last entry");
    stream_.last_id = last_id;
    if (type_ < type_code::stream_2)
      return;
    read_id(); // of the first entry
    stream_.max_deleted_id = read_id();
    stream_.entries_added = in_.length();
    expect(stream_.entries_added >= size && stream_.entries_added <= max_entries_added,
           "invalid count of entries added to a stream");
  }

  void read_group() {
    const auto name = in_.string();
    in_.poll();
    expect(!stream_.find_group(name), "duplicate consumer group");
    consumer_group group;
    group.last_id = read_id();
    if (type_ < type_code::stream_2) {
      group.entries_read = stream_.entries_up_to(group.last_id);
    } else if (const auto count = static_cast<std::int64_t>(in_.length()); count != -1) {
      expect(count >= 0, "invalid count of entries read by a consumer group");
      group.entries_read = count;
    }
    const auto pending = read_pending_entries();
    for (auto consumers = in_.length(); consumers > 0; --consumers)
      read_consumer(group, pending);
    if (type_ >= type_code::stream_5)
      read_released_entries(group, pending);
    expect(group.pending().size() == pending.size(), "a pending entry has no consumer");
    stream_.add_group(name, std::move(group));
    in_.check_value_size(stream_.bytes());
  }

  std::vector<pending_entry> read_pending_entries() {
    std::vector<pending_entry> pending;
    for (auto count = in_.length(); count > 0; --count) {
      in_.poll();
      const auto id = parse_raw_id(in_.bytes(raw_id_bytes));
      const auto time = read_time();
      const auto deliveries = static_cast<std::int64_t>(in_.length());
      expect(deliveries >= 0, "invalid delivery count");
      expect(pending.empty() || pending.back().id < id, "pending entries are not in ascending order");
      pending.push_back({id, time, deliveries});
    }
    return pending;
  }

  void read_consumer(consumer_group& group, const std::vector<pending_entry>& pending) {
    const auto name = in_.string();
    in_.poll();
    const auto seen_time = read_time();
    expect(group.touch_consumer(name, seen_time), "duplicate consumer");
    group.set_active_time(name, type_ >= type_code::stream_3 ? read_optional_time(in_, offset_) : seen_time);
    read_deliveries(group, name, in_.length(), pending);
  }

  /// XNACK leaves an entry pending without a consumer, for anyone to claim. Troupe has no such state, so the
  /// entry goes to the consumer with the empty name, which is also what XPENDING of Redis shows.
  void read_released_entries(consumer_group& group, const std::vector<pending_entry>& pending) {
    const auto count = in_.length();
    if (count > 0)
      group.touch_consumer("", offset_.to_log(0));
    read_deliveries(group, "", count, pending);
  }

  void read_deliveries(consumer_group& group, const std::string& consumer, std::uint64_t count,
                       const std::vector<pending_entry>& pending) {
    for (; count > 0; --count) {
      in_.poll();
      const auto id = parse_raw_id(in_.bytes(raw_id_bytes));
      const auto found = std::ranges::lower_bound(pending, id, {}, &pending_entry::id);
      expect(found != pending.end() && found->id == id, "a consumer's entry is not pending in its group");
      expect(!group.pending().find(id), "a pending entry has two consumers");
      group.deliver(id, consumer, found->time, found->count);
    }
    in_.check_value_size(stream_.bytes() + group.bytes());
  }

  /// Every stream of Redis 8.6 has this part. Only XADD IDMP uses it, which Troupe does not have.
  void skip_idempotent_producers() {
    in_.length(); // duration
    in_.length(); // capacity
    for (auto producers = in_.length(); producers > 0; --producers) {
      in_.poll();
      in_.string();
      for (auto messages = in_.length(); messages > 0; --messages) {
        in_.poll();
        in_.string();
        read_id();
      }
    }
    in_.length(); // two statistics
    in_.length();
  }

  input& in_;
  type_code type_;
  unix_offset offset_;
  stream stream_;
};

} // namespace

stream read_stream(input& in, type_code type, unix_offset offset) {
  return stream_decoder(in, type, offset).read();
}

void read_active_times(input& in, stream& target, unix_offset offset) {
  for (const auto groups = target.groups(); const auto& [group_name, group] : groups)
    for (const auto& consumer : group.consumers()) {
      const auto time = read_optional_time(in, offset);
      in.poll();
      target.update_group(group_name.view(), [&](consumer_group& changed) {
        changed.set_active_time(consumer.key.view(), time);
      });
    }
}

} // namespace troupe::store::rdb
