#pragma once
// The string-keyed map underlying hashes, sets and sorted sets.

#include "store/types/name.hpp"
#include "store/types/tree.hpp"
namespace troupe::kv {

inline std::size_t outside_bytes_of(const text& t) { return t.outside_bytes(); }
template <class Plain>
std::size_t outside_bytes_of(Plain) {
  return 0;
}

/// Maps members to values, in hash order.
template <class Value>
class members {
 public:
  using member_tree = tree<name, Value>;

  std::size_t size() const { return all_.size(); }
  const member_tree& all() const { return all_; }
  /// Returns null if not found.
  const Value* find(std::string_view member) const {
    const auto* const found = all_.find(name_view(member));
    return found ? &found->value : nullptr;
  }
  bool contains(std::string_view member) const { return find(member); }

  /// Inserts or overwrites. Returns whether the member is new.
  bool put(std::string_view member, Value value = {}) {
    const name_view view(member);
    outside_bytes_ += outside_bytes_of(value);
    if (auto* const old = all_.change(view)) {
      outside_bytes_ -= outside_bytes_of(old->value);
      old->value = std::move(value);
      return false;
    }
    name stored(view);
    outside_bytes_ += stored.bytes.outside_bytes();
    all_.insert(std::move(stored), std::move(value));
    return true;
  }
  /// Returns whether the member existed.
  bool erase(std::string_view member) {
    const name_view view(member);
    const auto* const found = all_.find(view);
    if (!found)
      return false;
    outside_bytes_ -= found->key.bytes.outside_bytes() + outside_bytes_of(found->value);
    all_.erase(view);
    return true;
  }
  /// Returns false, and changes nothing, unless the member sorts after all others.
  bool append(std::string_view member, Value value = {}) {
    name last(name_view{member});
    if (size() > 0 && all_.at(size() - 1).key >= last)
      return false;
    outside_bytes_ += last.bytes.outside_bytes() + outside_bytes_of(value);
    all_.insert_at(size(), {std::move(last), std::move(value)});
    return true;
  }

  /// Estimated heap usage.
  std::size_t bytes() const { return outside_bytes_ + size() * sizeof(typename member_tree::entry) * 3 / 2; }
  std::size_t shed() {
    return all_.shed([](Value&) {});
  }

 private:
  member_tree all_;
  std::size_t outside_bytes_ = 0;
};

} // namespace troupe::kv
