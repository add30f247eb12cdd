#include "server/store/databases/item.hpp"

#include <xxhash.h>

#include <algorithm>
#include <iterator>

namespace troupe::store {

std::uint64_t hash_of(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()) >> 1; }

namespace {

/// Applies `callback` to a collection. Returns 0 for a string.
template <class F>
std::size_t visit_collection(value_view val, F callback) {
  return val.visit([&callback](const auto& typed) -> std::size_t {
    if constexpr (std::is_same_v<decltype(typed), const byte_view&>)
      return 0;
    else
      return callback(typed);
  });
}

/// Default-constructs the type among T whose `type_name` matches.
template <class... T>
std::optional<value> make_by_type_name(std::string_view type) {
  std::optional<value> result;
  static_cast<void>(((type == T::type_name && (result = T(), true)) || ...));
  return result;
}

} // namespace

value::value(const value& other) = default;
value::value(value&& other) noexcept = default;
value& value::operator=(const value& other) = default;
value& value::operator=(value&& other) noexcept = default;
value::~value() = default;

std::string_view type_name(value_view val) {
  return val.visit([]<class T>(const T&) { return T::type_name; });
}

std::optional<value> make_value(std::string_view type) {
  if (type == byte_string::type_name)
    return value();
  return make_by_type_name<list, hash, set, sorted_set, stream>(type);
}

std::size_t value_bytes(value_view val) {
  if (const auto str = val.as<byte_string>())
    return byte_string::heap_bytes_for(str->size());
  return visit_collection(
      val, []<class T>(const T& collection) { return value::box_bytes<T>() + collection.bytes(); });
}

bool is_empty(value_view val) {
  return !val.as<byte_string>() && !val.as<stream>() && element_count(val) == 0;
}

std::size_t element_count(value_view val) {
  return visit_collection(val, [](const auto& collection) { return collection.size(); });
}

std::size_t parts_to_free(value_view val) {
  const auto str = val.as<byte_string>();
  return str ? str->page_count() : element_count(val);
}

std::size_t free_step(value& val) {
  return val.visit([](auto& typed) { return typed.free_step(); });
}

listpack* packed_elements(value& val) {
  return val.visit([](auto& typed) -> listpack* {
    if constexpr (requires { typed.packed_elements(); })
      return typed.packed_elements();
    else
      return nullptr;
  });
}

} // namespace troupe::store
