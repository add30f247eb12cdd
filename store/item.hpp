#pragma once
// The value of a key, with its expiry time and version.

#include "protocol/types.hpp"
#include "store/types/stream.hpp"
#include "store/types/types.hpp"

#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

namespace troupe::kv {

/// A heap-allocated T with value semantics. Keeps large types from inflating every item.
template <class T>
class apart {
 public:
  explicit apart(T v) : it_(new T(std::move(v))) {}
  apart(const apart& other) : it_(new T(*other.it_)) {}
  apart(apart&&) noexcept = default;
  apart& operator=(apart other) noexcept {
    std::swap(it_, other.it_);
    return *this;
  }
  ~apart() = default;

  const T& operator*() const { return *it_; }
  T& operator*() { return *it_; }

 private:
  std::unique_ptr<T> it_; ///< null only after a move
};

/// A string or a collection. A key is deleted when its collection becomes empty, except for streams.
class value {
 public:
  value() = default; ///< an empty string
  template <class T>
  value(T v) : held_(place<T>(std::move(v))) {} // NOLINT(google-explicit-constructor): implicit by design

  /// Returns null if the value has another type.
  template <class T>
  const T* as() const {
    return whole(std::get_if<place<T>>(&held_));
  }
  template <class T>
  T* as() {
    return whole(std::get_if<place<T>>(&held_));
  }
  template <class F>
  auto visit(F f) const {
    return std::visit([&f](const auto& v) { return f(*whole(&v)); }, held_);
  }
  template <class F>
  auto visit(F f) {
    return std::visit([&f](auto& v) { return f(*whole(&v)); }, held_);
  }

 private:
  template <class T>
  using place = std::conditional_t<(sizeof(T) <= sizeof(std::string)), T, apart<T>>;

  template <class T>
  static T* whole(T* v) {
    return v;
  }
  template <class T>
  static T* whole(apart<T>* v) {
    return v ? &**v : nullptr;
  }
  template <class T>
  static const T* whole(const apart<T>* v) {
    return v ? &**v : nullptr;
  }

  std::variant<std::string, list, hash, set, place<sorted_set>, place<stream>> held_;
};

/// The name that TYPE returns.
std::string_view type_name(const value& v);
/// The OBJECT ENCODING that Redis would use with its default configuration. Depends only on the current
/// value, whereas Redis never converts a collection back to its compact encoding.
std::string_view encoding_of(const value& v);
/// Returns an empty value of the named type, or nullopt for an unknown type.
std::optional<value> make_value(std::string_view type);
/// Estimated heap usage, excluding the `value` object itself.
std::size_t bytes_of(const value& v);
/// Whether the key must be deleted because its value is empty. Never true for strings and streams.
bool is_empty(const value& v);
/// The number of elements in a collection; 0 for a string.
std::size_t elements_of(const value& v);
/// Frees some elements; see tree::free_step.
std::size_t shed(value& v);

struct item {
  kv::value value;
  wall_time ends = end_of_time; ///< in log time; `end_of_time` if there is no TTL
  std::uint64_t version = 0;    ///< unique within the keyspace
  std::uint32_t owners = 1;     ///< see shared_item
};

/// A reference-counted, copy-on-write item, which can be shared with a snapshot in progress. Not thread-safe.
class shared_item {
 public:
  explicit shared_item(item i) : item_(new item(std::move(i))) {}
  shared_item(const shared_item& other) noexcept : item_(other.item_) { ++item_->owners; }
  shared_item(shared_item&& other) noexcept : item_(std::exchange(other.item_, nullptr)) {}
  shared_item& operator=(shared_item other) noexcept {
    std::swap(item_, other.item_);
    return *this;
  }
  ~shared_item() {
    if (item_ && --item_->owners == 0)
      delete item_;
  }

  const item& operator*() const { return *item_; }
  const item* operator->() const { return item_; }
  bool is_shared() const { return item_->owners > 1; }
  item& change() {
    if (is_shared()) {
      item copy = *item_;
      copy.owners = 1;
      *this = shared_item(std::move(copy));
    }
    return *item_;
  }

 private:
  item* item_;
};

} // namespace troupe::kv
