#pragma once

// The keys as of one moment, for a snapshot, a checksum or an export. See server/docs/design/exhaustion.md.

#include "server/store/databases/database.hpp"

#include <span>
#include <vector>

namespace troupe::store {

/// A copy-on-write view of all databases, which is read once, in order. Whatever is overwritten or deleted
/// meanwhile stays in memory until the reader has passed it. If that exceeds the view's allowance, the
/// keyspace drops the view: background work is optional, and running out of memory is not.
///
/// Reference counts are not atomic, so only the keyspace's thread may use a view.
class keyspace_view {
 public:
  /// @param owner  the context of these databases, which must outlive the view. If it is null, the view
  ///   is never dropped, so the databases should not change.
  explicit keyspace_view(std::span<const database> databases, db_context* owner = nullptr);
  /// A view of one slot, which is read with `slot_items`.
  keyspace_view(const database& source, cluster::hash_slot slot, db_context& owner);
  ~keyspace_view();
  keyspace_view(const keyspace_view&) = delete;
  keyspace_view& operator=(const keyspace_view&) = delete;

  enum class pass : unsigned char {
    preliminary, ///< `rewind` follows
    last         ///< releases the keys that it has passed
  };

  /// Returns the next item, which may have expired, or null at the end. It is valid until the next call, or
  /// until the view is dropped. Precondition: !is_dropped().
  const item_table::entry* next(pass kind = pass::last);
  void rewind() { position_ = {}; }

  /// The database of the item that `next` has returned, and the number of items in it.
  std::size_t database_index() const { return parts_[position_.part].database; }
  std::size_t database_size() const { return sizes_[database_index()]; }

  /// Precondition: it is the view of a slot, and !is_dropped().
  const item_table::bucket& slot_items() const { return parts_.front().items; }

  /// Leaves its data to the lazy-free queue. Precondition: it has an owner.
  void drop();
  bool is_dropped() const { return is_dropped_; }

  /// Records memory that is no longer part of the data but has not been freed; a negative amount has been.
  void add_retained(std::int64_t bytes);
  /// Drops the views that exceed their allowance, which shrinks as the process's memory runs short. At the
  /// level `critical`, no view survives a write.
  /// @param bytes  what the next write may copy; 0 if none is about to run. Otherwise the data of a dropped
  ///   view is unshared on return.
  static void make_room(db_context& owner, std::uint64_t bytes);
  /// Whether each view is well within its allowance, and the process could afford all of that.
  static bool has_room(const db_context& owner);

 private:
  struct part {
    std::size_t database;
    item_table::bucket items;
  };

  struct position {
    std::size_t part = 0;
    std::optional<item_table::bucket::iterator> item{};
  };

  void register_with_owner(std::size_t data_bytes);
  std::size_t allowance(memory_level level) const;
  void release(part& passed);
  void release_lazily();

  db_context* owner_;
  std::vector<part> parts_;
  std::vector<std::size_t> sizes_; ///< by database
  position position_;
  std::int64_t retained_bytes_ = 0;
  std::size_t data_bytes_ = 0; ///< when the view was opened
  bool is_dropped_ = false;
};

} // namespace troupe::store
