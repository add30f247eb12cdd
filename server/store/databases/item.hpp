#pragma once
// The value of a key, with its expiry time and version.

#include "protocol/types.hpp"
#include "server/store/types/boxed.hpp"
#include "server/store/types/byte_string.hpp"
#include "server/store/types/collections.hpp"
#include "server/store/types/stream.hpp"

#include <algorithm>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

namespace troupe::store {

/// A string or a collection. A key is deleted when its collection becomes empty, except for streams.
class value {
 public:
  value() = default; ///< an empty string
  template <class T>
  value(T val)
      : storage_(storage_for<T>(std::move(val))) {} // NOLINT(google-explicit-constructor): implicit by design
  // These are not inline, because they would instantiate every collection in every file that sees a value.
  value(const value& other);
  value(value&& other) noexcept;
  value& operator=(const value& other);
  value& operator=(value&& other) noexcept;
  ~value();

  /// Returns null if the value has another type.
  template <class T>
  const T* as() const {
    return unbox(std::get_if<storage_for<T>>(&storage_));
  }
  template <class T>
  T* as() {
    return unbox(std::get_if<storage_for<T>>(&storage_));
  }
  /// The heap usage of a type that is too large to be stored inline, excluding its elements.
  template <class T>
  static constexpr std::size_t box_bytes() {
    return std::is_same_v<storage_for<T>, T> ? 0 : boxed<T>::heap_bytes;
  }
  template <class F>
  auto visit(F callback) const {
    return std::visit([&callback](const auto& val) { return callback(*unbox(&val)); }, storage_);
  }
  template <class F>
  auto visit(F callback) {
    return std::visit([&callback](auto& val) { return callback(*unbox(&val)); }, storage_);
  }

 private:
  template <class T>
  using storage_for = std::conditional_t<(sizeof(T) <= sizeof(byte_string)), T, boxed<T>>;

  template <class T>
  static T* unbox(T* val) {
    return val;
  }
  template <class T>
  static T* unbox(boxed<T>* val) {
    return val ? &**val : nullptr;
  }
  template <class T>
  static const T* unbox(const boxed<T>* val) {
    return val ? &**val : nullptr;
  }

  [[no_unique_address]] std::variant<byte_string, storage_for<list>, storage_for<hash>, storage_for<set>,
                                     storage_for<sorted_set>, storage_for<stream>>
      storage_;
};

/// The name that TYPE returns.
std::string_view type_name(const value& val);
/// Returns an empty value of the named type, or nullopt for an unknown type.
std::optional<value> make_value(std::string_view type);
/// Estimated heap usage, excluding the `value` object itself.
std::size_t value_bytes(const value& val);
/// Whether the key must be deleted because its value is empty. Never true for strings and streams.
bool is_empty(const value& val);
/// The number of elements in a collection; 0 for a string.
std::size_t element_count(const value& val);
/// The number of elements, or of a long string's pages, that `free_step` has yet to free.
std::size_t parts_to_free(const value& val);
/// Frees some of them; see tree::free_step.
std::size_t free_step(value& val);
/// The listpack of a packed hash, set or sorted set, and otherwise null. For the undo log.
listpack* packed_elements(value& val);

struct item {
  [[no_unique_address]] store::value value; ///< its padding holds the next member
  std::uint32_t ref_count = 1;              ///< see shared_item
  wall_time expires_at = max_wall_time;     ///< in log time; `max_wall_time` if there is no TTL
  std::uint64_t version = 0;                ///< unique within the keyspace
};

inline bool has_field_expiries(const item& data) {
  const auto* const fields = data.value.as<hash>();
  return fields && fields->has_expiries();
}
/// When the key disappears: at its own expiry time, or with the last field of its hash.
inline wall_time deadline(const item& data) {
  return has_field_expiries(data) ? std::min(data.expires_at, data.value.as<hash>()->last_expiry())
                                  : data.expires_at;
}

/// The size of an item with libstdc++. A constant keeps the accounting equal with other standard libraries.
inline constexpr std::size_t item_bytes = 48;

/// A reference-counted, copy-on-write item, which can be shared with a snapshot in progress. Not thread-safe.
class shared_item {
 public:
  explicit shared_item(item stored) : item_(new item(std::move(stored))) {}
  shared_item(const shared_item& other) noexcept : item_(other.item_) { ++item_->ref_count; }
  shared_item(shared_item&& other) noexcept : item_(std::exchange(other.item_, nullptr)) {}
  shared_item& operator=(shared_item other) noexcept {
    std::swap(item_, other.item_);
    return *this;
  }
  ~shared_item() {
    if (item_ && --item_->ref_count == 0)
      delete item_;
  }

  const item& operator*() const { return *item_; }
  const item* operator->() const { return item_; }
  bool is_shared() const { return item_->ref_count > 1; }
  item& mutate() {
    if (is_shared()) {
      item copy = *item_;
      copy.ref_count = 1;
      *this = shared_item(std::move(copy));
    }
    return *item_;
  }

 private:
  item* item_;
};

} // namespace troupe::store
