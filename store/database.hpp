#pragma once
// One of the numbered databases of a keyspace.

#include "store/garbage.hpp"
#include "store/listener.hpp"
#include "store/unix_offset.hpp"
#include "store/watch_table.hpp"

#include <cstdint>
#include <string_view>

namespace troupe::kv {

/// What the databases of a keyspace have in common.
struct surroundings {
  wall_time now{0};                     ///< the stamp of the last entry
  std::uint64_t last_version = 0;       ///< that an item was given
  wall_time first_ending = end_of_time; ///< no key ends before that
  watch_table watches;
  unix_offset offset;
  garbage discarded;
  kv::listener* listener = nullptr;          ///< null: nobody wants to know
  std::span<const std::string_view> command; ///< that is carried out, for the listener
  /// Bytes stored minus bytes of live keys removed; only differences are meaningful. Unlike `used_bytes`,
  /// these do not depend on which expired keys this node still holds.
  std::int64_t net_stored_bytes = 0;
};

/// A key whose time has come is gone for everybody, at once. Its memory is freed later.
class database {
 public:
  database(surroundings& s, std::size_t number) : around_(&s), number_(number) {}

  std::size_t size() const { return items_.size() - due(); }
  /// Null: there is no such key.
  const item* find(std::string_view key) const;
  /// How many keys have an end.
  std::size_t endings() const { return endings_.size() - due(); }
  /// When a key ends next. Later than now.
  wall_time next_ending() const;

  /// In place of what the key holds, if anything.
  void put(std::string_view key, value v, wall_time ends = end_of_time);
  /// The same for a string, which takes the memory of the old one if it fits.
  void put_string(std::string_view key, std::string_view bytes, wall_time ends = end_of_time);
  /// The same, but it will be changed at once.
  void begin_with(std::string_view key, value v) { store(key, std::move(v), end_of_time); }
  /// Whether there was such a key.
  bool erase(std::string_view key);
  /// Removes a key, and returns what it held. Precondition: there is such a key.
  item take(std::string_view key);
  void clear();
  /// Precondition: there is such a key.
  void set_ending(std::string_view key, wall_time ends);

  /// The item, to be changed; end_change has to follow. Precondition: there is such a key.
  item& begin_change(std::string_view key);
  /// Gives the item a new version, or removes a collection that has become empty.
  void end_change(std::string_view key, item& i);

  /// The version that WATCH and EXEC compare. 0 for an absent key that is not watched.
  std::uint64_t watch_version(std::string_view key) const;
  /// Like `watch_version`, but assigns a version to an absent key. This is a write.
  std::uint64_t watch(std::string_view key);
  /// After SWAPDB: changes the `watch_version` of every key that exists here now.
  void touch_all();
  /// The version assigned by the latest `touch_all`, or 0. For snapshots.
  std::uint64_t touched_version() const { return touched_version_; }
  void restore_touched_version(std::uint64_t version) { touched_version_ = version; }

  /// In their order, among them some that are due and not removed yet.
  const item_table& items() const { return items_; }
  bool is_due(const item& i) const { return i.ends <= around_->now; }
  /// Removes some of what is due, so many keys at most. Returns when the next one ends, which may be due,
  /// too.
  wall_time remove_due(std::size_t most);

  /// Of memory, more or less.
  std::size_t used_bytes() const { return bytes_; }
  /// Precondition: there is such a key.
  std::size_t used_bytes(std::string_view key) const;

  /// For snapshots. Precondition: the key comes after all others.
  void append(name key, item i);
  /// What they hold; each keeps its number.
  void swap(database& other) noexcept;
  /// Frees what only this copy of a database has: large values little by little. It is empty then.
  void let_go();

 private:
  std::size_t due() const;
  bool has_key_with_hash(std::uint64_t hash) const;
  void remove(const name_view& key);
  /// Its memory and its end. Before an item changes it is forgotten, and remembered after that.
  void remember(const name& key, const item& i);
  void forget(const name& key, const item& i);
  void store(std::string_view key, value v, wall_time ends);
  /// `fill` gets the old value, or an empty string, and puts the new one in its place.
  template <class Fill>
  void replace(std::string_view key, wall_time ends, Fill fill);
  void tell(std::string_view key, change what) const {
    if (around_->listener)
      around_->listener->key_changed(number_, key, what, around_->command);
  }

  surroundings* around_;
  std::size_t number_;
  item_table items_;
  ending_tree endings_; ///< of the keys that have an end
  std::size_t bytes_ = 0;
  std::uint64_t touched_version_ = 0;
};

} // namespace troupe::kv
