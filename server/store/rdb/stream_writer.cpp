// Encodes streams: the entries in listpacks, the metadata, and the consumer groups.

#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/packed.hpp"
#include "server/store/rdb/value_writer.hpp"

#include <algorithm>

namespace troupe::store::rdb {

namespace {

void put_id(std::string& out, stream_id id) {
  put_length(out, id.ms);
  put_length(out, id.sequence);
}

void put_raw_id(std::string& out, stream_id id) {
  put_big_endian(out, id.ms, 8);
  put_big_endian(out, id.sequence, 8);
}

void put_time(std::string& out, std::optional<wall_time> time, unix_offset offset) {
  put_little_endian(out, time ? static_cast<std::uint64_t>(offset.to_unix(*time)) : UINT64_MAX, 8);
}

/// Ends a node where Redis does by default.
struct node_size {
  std::size_t entries = 0;
  std::size_t bytes = 0;

  void add(const stream_entry& entry) {
    ++entries;
    bytes += entry.fields.packed_size();
  }
  bool is_full() const { return entries >= 100 || bytes >= 4'096; }
};

bool has_same_names(stream_fields left, stream_fields right) {
  for (; !left.empty() && !right.empty(); left.next(), right.next())
    if (left.next() != right.next())
      return false;
  return left.empty() && right.empty();
}

std::int64_t pair_count(const stream_entry& entry) {
  return static_cast<std::int64_t>(entry.fields.count() / 2);
}

void add_entry(listpack_builder& node, const stream_entry& master, const stream_entry& entry) {
  const bool is_shared = has_same_names(master.fields, entry.fields);
  const auto count = pair_count(entry);
  node.add(is_shared ? entry_has_master_fields : 0);
  node.add(static_cast<std::int64_t>(entry.id.ms - master.id.ms));
  node.add(static_cast<std::int64_t>(entry.id.sequence - master.id.sequence));
  if (!is_shared)
    node.add(count);
  for (auto fields = entry.fields; !fields.empty();) {
    if (const auto name = fields.next(); !is_shared)
      node.add(name);
    node.add(fields.next());
  }
  node.add(is_shared ? count + 3 : 2 * count + 4);
}

/// Each phase writes one record at a time.
class stream_encoder final : public value_writer {
 public:
  stream_encoder(const stream& source, type_code type, unix_offset offset)
      : source_(source), type_(type), offset_(offset) {}

  bool write_next(std::string& out) override {
    (this->*phase_)(out);
    return phase_ == nullptr;
  }

 private:
  using phase = void (stream_encoder::*)(std::string&);

  void begin(phase next) {
    phase_ = next;
    rank_ = 0;
  }
  const stream_entries& entries() const { return source_.entries(); }
  const consumer_group& group() const { return source_.groups().at(group_).value; }

  /// The number of nodes precedes them.
  void count_nodes(std::string& out) {
    if (rank_ == entries().size()) {
      put_length(out, node_count_);
      return begin(&stream_encoder::write_node);
    }
    if (counted_.is_full())
      counted_ = {};
    node_count_ += counted_.entries == 0 ? 1 : 0;
    counted_.add(entries().at(rank_++));
  }

  void write_node(std::string& out) {
    if (rank_ == entries().size())
      return write_metadata(out);
    std::vector<stream_entry> members;
    for (node_size size; !size.is_full() && rank_ < entries().size();)
      size.add(members.emplace_back(entries().at(rank_++)));
    const auto& master = members.front();
    listpack_builder node;
    node.add(std::ssize(members));
    node.add(std::int64_t{0}); // deleted entries
    node.add(pair_count(master));
    for (auto fields = master.fields; !fields.empty(); fields.next())
      node.add(fields.next());
    node.add(std::int64_t{0}); // ends the master entry
    for (const auto& entry : members)
      add_entry(node, master, entry);
    put_length(out, 2 * sizeof(std::uint64_t));
    put_raw_id(out, master.id);
    put_string(out, node.finish());
  }

  void write_metadata(std::string& out) {
    put_length(out, entries().size());
    put_id(out, source_.last_id);
    put_id(out, source_.first_id());
    put_id(out, source_.max_deleted_id);
    put_length(out, source_.entries_added);
    put_length(out, source_.groups().size());
    begin(&stream_encoder::write_group);
  }

  void write_group(std::string& out) {
    if (group_ == source_.groups().size())
      return begin(nullptr);
    put_string(out, source_.groups().at(group_).key.view());
    put_id(out, group().last_id);
    put_length(out, static_cast<std::uint64_t>(group().entries_read.value_or(-1)));
    put_length(out, group().pending().size());
    begin(&stream_encoder::write_pending_entry);
  }

  void write_pending_entry(std::string& out) {
    if (rank_ == group().pending().size()) {
      put_length(out, group().consumers().size());
      consumer_ = 0;
      return begin(&stream_encoder::write_consumer);
    }
    const auto& entry = group().pending().at(rank_++);
    put_raw_id(out, entry.key);
    put_time(out, entry.value.time, offset_);
    put_length(out, static_cast<std::uint64_t>(entry.value.count));
  }

  void write_consumer(std::string& out) {
    if (consumer_ == group().consumers().size()) {
      ++group_;
      return begin(&stream_encoder::write_group);
    }
    const auto& consumer = group().consumers().at(consumer_);
    put_string(out, consumer.key.view());
    put_time(out, consumer.value.seen_time, offset_);
    if (type_ == type_code::stream_3)
      put_time(out, consumer.value.active_time, offset_);
    put_length(out, consumer.value.pending.size());
    begin(&stream_encoder::write_consumer_entry);
  }

  void write_consumer_entry(std::string& out) {
    const auto& pending = group().consumers().at(consumer_).value.pending;
    if (rank_ < pending.size())
      return put_raw_id(out, pending.at(rank_++).key);
    ++consumer_;
    begin(&stream_encoder::write_consumer);
  }

  const stream& source_;
  type_code type_;
  unix_offset offset_;
  phase phase_ = &stream_encoder::count_nodes; ///< null at the end
  std::size_t rank_ = 0;                       ///< the next record of the phase
  std::size_t group_ = 0;
  std::size_t consumer_ = 0;
  node_size counted_;
  std::uint64_t node_count_ = 0;
};

} // namespace

std::unique_ptr<value_writer> make_stream_writer(const stream& source, type_code type, unix_offset offset) {
  return std::make_unique<stream_encoder>(source, type, offset);
}

void write_active_times(std::string& out, const stream& source, unix_offset offset) {
  std::string times;
  bool is_needed = false;
  for (const auto& group : source.groups())
    for (const auto& consumer : group.value.consumers()) {
      put_time(times, consumer.value.active_time, offset);
      is_needed |= consumer.value.active_time != consumer.value.seen_time;
    }
  if (is_needed)
    out += times;
}

} // namespace troupe::store::rdb
