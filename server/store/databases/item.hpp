#pragma once
// The value of a key, with its expiry time and version.

#include "protocol/types.hpp"
#include "server/store/types/boxed.hpp"
#include "server/store/types/byte_string.hpp"
#include "server/store/types/collections.hpp"
#include "server/store/types/stream.hpp"

#include <algorithm>
#include <optional>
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

/// What a lookup gives for a value of type T: something like a pointer, which may be null.
template <class T>
using found_value = std::conditional_t<std::is_same_v<T, byte_string>, std::optional<byte_view>, const T*>;

/// Reads a `value`, or a short string that is stored with its key. Any write to the key ends it.
class value_view {
 public:
  value_view(const value& owner) : owner_(&owner) {} // NOLINT(google-explicit-constructor): a view
  explicit value_view(std::string_view text) : text_(text) {}

  value copy() const { return owner_ ? *owner_ : value(byte_string(text_)); }
  /// Returns null if the value has another type.
  template <class T>
  found_value<T> as() const {
    const auto* const typed = owner_ ? owner_->as<T>() : nullptr;
    if constexpr (std::is_same_v<T, byte_string>)
      return !owner_ ? byte_view(text_) : typed ? byte_view(*typed) : std::optional<byte_view>();
    else
      return typed;
  }
  /// A string is passed as a `byte_view`.
  template <class F>
  auto visit(F callback) const {
    if (!owner_)
      return callback(byte_view(text_));
    return owner_->visit([&callback]<class T>(const T& typed) {
      return callback(
          static_cast<std::conditional_t<std::is_same_v<T, byte_string>, byte_view, const T&>>(typed));
    });
  }

 private:
  const value* owner_ = nullptr;
  std::string_view text_;
};

/// The name that TYPE returns.
std::string_view type_name(value_view val);
/// Returns an empty value of the named type, or nullopt for an unknown type.
std::optional<value> make_value(std::string_view type);
/// Estimated heap usage, excluding the `value` object itself.
std::size_t value_bytes(value_view val);
/// Whether the key must be deleted because its value is empty. Never true for strings and streams.
bool is_empty(value_view val);
/// The number of elements in a collection; 0 for a string.
std::size_t element_count(value_view val);
/// The number of elements, or of a long string's pages, that `free_step` has yet to free.
std::size_t parts_to_free(value_view val);
/// Frees some of them; see tree::free_step.
std::size_t free_step(value& val);
/// The listpack of a packed hash, set or sorted set, and otherwise null. For the undo log.
listpack* packed_elements(value& val);

/// What a key has. Valid until the key is next written.
struct item_view {
  const item_view* operator->() const { return this; } ///< for item_record::operator->

  value_view value;
  wall_time expires_at;  ///< in log time; `max_wall_time` if there is no TTL
  std::uint64_t version; ///< unique within the keyspace
};

/// The same, on its way into a database.
struct item {
  operator item_view() const { return {value, expires_at, version}; } // NOLINT(google-explicit-constructor)

  store::value value;
  wall_time expires_at = max_wall_time;
  std::uint64_t version = 0;
};

inline bool has_field_expiries(const item_view& data) {
  const auto* const fields = data.value.as<hash>();
  return fields && fields->has_expiries();
}
/// When the key disappears: at its own expiry time, or with the last field of its hash.
inline wall_time deadline(const item_view& data) {
  return has_field_expiries(data) ? std::min(data.expires_at, data.value.as<hash>()->last_expiry())
                                  : data.expires_at;
}

} // namespace troupe::store
