#pragma once
// Streams: entries that are only added at the end, and what groups of consumers have read of them.

#include "protocol/snapshot_text.hpp"
#include "protocol/types.hpp"
#include "store/types/stream_id.hpp"
#include "store/types/text.hpp"
#include "store/types/tree.hpp"

#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace troupe::kv {

/// Several words in one text.
class packed_words {
 public:
  static text pack(std::span<const std::string_view> words);

  explicit packed_words(const text& t) : rest_(t.view()) {}
  bool empty() const { return rest_.empty(); }
  /// Takes the next one. Precondition: there is one.
  std::string_view next();
  /// How many there are.
  std::size_t count() const;

 private:
  std::string_view rest_;
};

/// Consumers who share the entries of a stream: each entry is delivered to one of them, and pending until it
/// is acknowledged.
class consumer_group {
 public:
  struct delivery {
    text consumer;
    wall_time time;
    std::int64_t count;
  };
  struct consumer {
    wall_time seen;
    tree<stream_id, nothing> pending;
  };

  stream_id last_id;                        ///< that was delivered
  std::optional<std::int64_t> entries_read; ///< of all that were ever added, up to that one, if that is known

  const tree<stream_id, delivery>& pending() const { return pending_; }
  const tree<text, consumer>& consumers() const { return consumers_; }

  /// Of deliveries or entries. Clients can set such a number to the greatest.
  static std::int64_t one_more(std::int64_t n) { return n < INT64_MAX ? n + 1 : n; }

  /// Notes that a consumer has said something. Whether it is new.
  bool see(std::string_view name, wall_time now);
  /// Also forgets what is pending for it. Precondition: there is such a consumer.
  void remove(std::string_view name);
  /// Whoever had the entry before. Precondition: there is such a consumer.
  void deliver(stream_id id, std::string_view to, wall_time time, std::int64_t count);
  /// Whether the entry was pending.
  bool acknowledge(stream_id id);

  // ---- as of any collection; see types.hpp

  std::size_t size() const { return 1 + consumers_.size() + pending_.size(); }
  std::size_t bytes() const;
  std::size_t shed();
  void write(std::size_t n, std::string& out) const;
  void read_consumer(snapshot_text& in);
  void read_delivery(snapshot_text& in);

 private:
  tree<stream_id, delivery> pending_;
  tree<text, consumer> consumers_;
  std::size_t name_bytes_ = 0; ///< of consumers
};

class stream {
 public:
  static constexpr std::string_view type_name = "stream";
  /// An entry's fields, each with its value behind it.
  using entry_tree = tree<stream_id, text>;
  using group_tree = tree<text, consumer_group>;

  stream_id last_id;          ///< that was given to an entry
  stream_id greatest_deleted; ///< by XDEL
  std::uint64_t added = 0;    ///< entries, those that are gone included

  const entry_tree& entries() const { return entries_; }
  const group_tree& groups() const { return groups_; }
  stream_id first_id() const { return entries_.empty() ? stream_id{} : entries_.at(0).key; }

  /// Precondition: last_id < id.
  void add(stream_id id, std::span<const std::string_view> fields);
  /// Whether there was such an entry.
  bool erase(stream_id id);
  /// Takes off the first entries, so many; for the garbage.
  stream cut(std::size_t count);

  /// Null: there is none.
  const consumer_group* find_group(std::string_view name) const;
  /// Precondition: there is none of this name.
  void add_group(std::string_view name, consumer_group g);
  /// Calls `f` with the group, which it may change. Precondition: there is such a group.
  template <class F>
  void change_group(std::string_view name, F f) {
    auto& g = groups_.change(text(name))->value;
    forget(g);
    f(g);
    remember(g);
  }
  /// Takes off a group, for the garbage. Precondition: there is such a group.
  stream take_group(std::string_view name);

  /// How many entries were ever added up to this id, if that can be told: entries that were deleted behind
  /// the first one may be in between.
  std::optional<std::int64_t> entries_up_to(stream_id id) const;
  /// Whether entries that follow this one may have been deleted.
  bool has_gaps_behind(stream_id id) const;

  // ---- as of any collection. An empty stream stays

  std::size_t size() const { return entries_.size() + group_sizes_; }
  std::size_t bytes() const;
  std::size_t shed();
  std::string_view encoding() const { return "stream"; }

  /// What comes next when a stream is written down.
  struct place {
    std::size_t group = 0; ///< 0: the entries, n: the nth group
    std::size_t part = 0;
  };
  void write_head(std::string& out) const;
  void write(place& at, std::string& out) const;
  void read_head(snapshot_text& in);
  void read(snapshot_text& in);

 private:
  void remember(const consumer_group& g);
  void forget(const consumer_group& g);
  void read_entry(snapshot_text& in);
  void read_group(snapshot_text& in);

  entry_tree entries_;
  group_tree groups_;
  std::size_t field_bytes_ = 0; ///< of entries
  std::size_t group_sizes_ = 0;
  std::size_t group_bytes_ = 0;
};

} // namespace troupe::kv
