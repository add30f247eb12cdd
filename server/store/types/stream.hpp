#pragma once
// The Redis stream type: an append-only sequence of entries, with consumer groups.

#include "protocol/snapshot_format.hpp"
#include "protocol/types.hpp"
#include "server/store/types/compact_string.hpp"
#include "server/store/types/stream_entries.hpp"
#include "server/store/types/time_converter.hpp"
#include "server/store/types/tree.hpp"

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace troupe::store {

/// Each entry is delivered to one consumer of the group, and stays pending until it is acknowledged.
class consumer_group {
 public:
  struct delivery {
    compact_string consumer;
    wall_time time;
    std::int64_t count;
  };
  struct consumer {
    wall_time seen_time;                  ///< of the last attempt to read or claim
    std::optional<wall_time> active_time; ///< when it last gained a pending entry
    tree<stream_id, unit> pending;
  };

  stream_id last_id;                        ///< the last delivered ID
  std::optional<std::int64_t> entries_read; ///< entries ever added up to `last_id`, if known

  const tree<stream_id, delivery>& pending() const { return pending_; }
  const tree<compact_string, consumer>& consumers() const { return consumers_; }

  /// Saturates because clients can set delivery and read counters to INT64_MAX.
  static std::int64_t saturating_increment(std::int64_t count) {
    return count < INT64_MAX ? count + 1 : count;
  }

  /// Updates a consumer's seen time, creating the consumer if needed. Returns whether it is new.
  bool touch_consumer(std::string_view name, wall_time now);
  /// Precondition: the consumer exists.
  void set_active_time(std::string_view name, std::optional<wall_time> time);
  /// Precondition: the consumer exists, and has no pending entries.
  void remove_consumer(std::string_view name);
  /// Makes an entry pending for a consumer, replacing any previous owner. Precondition: the consumer exists.
  void deliver(stream_id id, std::string_view consumer_name, wall_time time, std::int64_t count) {
    deliver(id, name_of(consumer_name), time, count);
  }
  /// @param name  from `name_of`; a long name is then neither copied nor compared for each entry
  void deliver(stream_id id, const compact_string& name, wall_time time, std::int64_t count);
  /// Precondition: the consumer exists.
  compact_string name_of(std::string_view consumer_name) const {
    return existing(consumers_.find(compact_string(consumer_name))).key;
  }
  /// Returns whether the entry was pending.
  bool acknowledge(stream_id id);

  // ---- Collection interface; see collections.hpp

  std::size_t size() const { return 1 + consumers_.size() + pending_.size(); }
  std::size_t bytes() const;
  std::size_t free_step();
  void write(std::size_t index, std::string& out) const;
  void read_consumer(snapshot_parser& in, const time_converter& convert);
  void read_delivery(snapshot_parser& in, const time_converter& convert);

 private:
  tree<stream_id, delivery> pending_;
  tree<compact_string, consumer> consumers_;
  std::size_t name_bytes_ = 0; ///< heap usage of the consumer names
};

class stream {
 public:
  static constexpr std::string_view type_name = "stream";
  using group_tree = tree<compact_string, consumer_group>;

  stream_id last_id;               ///< the last generated ID
  stream_id max_deleted_id;        ///< the greatest ID removed by XDEL
  std::uint64_t entries_added = 0; ///< includes deleted and trimmed entries

  const stream_entries& entries() const { return entries_; }
  const group_tree& groups() const { return groups_; }
  stream_id first_id() const { return entries_.empty() ? stream_id{} : entries_.at(0).id; }

  /// Precondition: last_id < id.
  void add(stream_id id, std::span<const std::string_view> fields);
  /// Returns whether the entry existed.
  bool erase(stream_id id);
  /// Removes the oldest `count` entries, and returns them for lazy freeing.
  stream trim_front(std::size_t count);

  /// Returns null if not found.
  const consumer_group* find_group(std::string_view name) const;
  /// Precondition: the name is not in use.
  void add_group(std::string_view name, consumer_group group);
  /// Calls `callback` to modify a group, and updates the memory accounting. Precondition: the group exists.
  template <class F>
  void update_group(std::string_view name, F callback) {
    auto& group = existing(groups_.find_mutable(compact_string(name))).value;
    untrack(group);
    callback(group);
    track(group);
  }
  /// Removes a group, and returns it inside a stream for lazy freeing. Precondition: the group exists.
  stream take_group(std::string_view name);

  /// The number of entries ever added up to this ID, or nullopt if it cannot be derived, for example after
  /// XDEL.
  std::optional<std::int64_t> entries_up_to(stream_id id) const;
  /// Whether every entry that was ever added after this ID still exists. If not, a group's `entries_read`
  /// does not tell how many entries remain.
  bool is_contiguous_after(stream_id id) const;
  /// The number of entries in one node of the radix tree of Redis, which `MAXLEN ~` and XINFO reveal. Our
  /// own blocks differ between nodes of the cluster, so this is an estimate from the size of the entries.
  std::size_t nominal_block_size() const;

  // ---- Collection interface; see collections.hpp. Unlike other collections, a stream may be empty.

  std::size_t size() const { return entries_.size() + group_sizes_; }
  std::size_t bytes() const;
  std::size_t free_step();
  std::string_view encoding() const { return "stream"; }

  /// The position of the next record to write to a snapshot.
  struct snapshot_cursor {
    std::size_t group = 0; ///< 0: the entries, n: the nth group
    std::size_t record = 0;
  };
  void write_header(std::string& out) const;
  void write(snapshot_cursor& cursor, std::string& out) const;
  void read_header(snapshot_parser& in);
  void read(snapshot_parser& in, const time_converter& convert = {});

 private:
  void track(const consumer_group& group);
  void untrack(const consumer_group& group);
  void read_entry(snapshot_parser& in);
  void read_group(snapshot_parser& in);

  stream_entries entries_;
  group_tree groups_;
  std::size_t group_sizes_ = 0;
  std::size_t group_bytes_ = 0;
};

} // namespace troupe::store
