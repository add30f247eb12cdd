#pragma once
// The string-keyed map underlying large hashes, sets and sorted sets.

#include "server/store/types/hashed_key.hpp"
#include "server/store/types/tree.hpp"

namespace troupe::store {

inline std::size_t heap_bytes_of(const compact_string& str) { return str.heap_bytes(); }
template <class Plain>
std::size_t heap_bytes_of(Plain) {
  return 0;
}

/// Maps members to values, in hash order.
template <class Value>
class member_map {
 public:
  using member_tree = tree<hashed_key, Value>;

  std::size_t size() const { return entries_.size(); }
  const member_tree& entries() const { return entries_; }
  /// Returns null if not found.
  const Value* find(std::string_view member) const {
    const auto* const found = entries_.find(hashed_key_view(member));
    return found ? &found->value : nullptr;
  }
  bool contains(std::string_view member) const { return find(member); }

  /// Inserts or overwrites. Returns whether the member is new.
  bool put(std::string_view member, Value value = {}) {
    const hashed_key_view view(member);
    if (auto* const old = entries_.find_mutable(view)) {
      heap_bytes_ += heap_bytes_of(value);
      heap_bytes_ -= heap_bytes_of(old->value);
      old->value = std::move(value);
      return false;
    }
    insert(hashed_key(view), std::move(value));
    return true;
  }
  /// Precondition: the member does not exist.
  void insert(hashed_key member, Value value) {
    heap_bytes_ += member.bytes.heap_bytes() + heap_bytes_of(value);
    entries_.insert(std::move(member), std::move(value));
  }
  /// Returns whether the member existed.
  bool erase(std::string_view member) {
    const hashed_key_view view(member);
    const bool exists = entries_.find(view) != nullptr;
    if (exists)
      extract(view);
    return exists;
  }
  /// Erases the member, and returns its value. Precondition: it exists.
  Value extract(const hashed_key_view& member) {
    auto erased = entries_.erase(member);
    heap_bytes_ -= erased.key.bytes.heap_bytes() + heap_bytes_of(erased.value);
    return std::move(erased.value);
  }
  /// Returns false, and changes nothing, unless the member sorts after all others.
  bool append(std::string_view member, Value value = {}) {
    hashed_key last(hashed_key_view{member});
    if (size() > 0 && entries_.at(size() - 1).key >= last)
      return false;
    heap_bytes_ += last.bytes.heap_bytes() + heap_bytes_of(value);
    entries_.insert_at(size(), {std::move(last), std::move(value)});
    return true;
  }

  /// Estimated heap usage.
  std::size_t bytes() const { return heap_bytes_ + entries_.bytes(); }
  std::size_t free_step() {
    return entries_.free_step([](Value&) {});
  }

 private:
  member_tree entries_;
  std::size_t heap_bytes_ = 0;
};

} // namespace troupe::store
