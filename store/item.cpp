#include "store/item.hpp"

#include "store/numbers.hpp"

#include <xxhash.h>

#include <algorithm>
#include <iterator>

namespace troupe::kv {

std::uint64_t hash_of(std::string_view bytes) { return XXH3_64bits(bytes.data(), bytes.size()) >> 1; }

namespace {

constexpr std::string_view string_name = "string";

/// Applies `callback` to a collection. Returns 0 for a string.
template <class F>
std::size_t of_collection(const value& v, F f) {
  return v.visit([&f](const auto& x) -> std::size_t {
    if constexpr (std::is_same_v<decltype(x), const std::string&>)
      return 0;
    else
      return f(x);
  });
}

/// Default-constructs the type among T whose `type_name` matches.
template <class... T>
std::optional<value> make_one_of(std::string_view type) {
  std::optional<value> made;
  static_cast<void>(((type == T::type_name && (made = T(), true)) || ...));
  return made;
}

} // namespace

std::string_view type_name(const value& v) {
  return v.visit([]<class T>(const T&) -> std::string_view {
    if constexpr (std::is_same_v<T, std::string>)
      return string_name;
    else
      return T::type_name;
  });
}

std::string_view encoding_of(const value& v) {
  return v.visit([](const auto& x) -> std::string_view {
    if constexpr (std::is_same_v<decltype(x), const std::string&>)
      return x.size() <= 20 && parse_integer(x) ? "int" : x.size() <= 44 ? "embstr" : "raw";
    else
      return x.encoding();
  });
}

std::optional<value> make_value(std::string_view type) {
  if (type == string_name)
    return value();
  return make_one_of<list, hash, set, sorted_set, stream>(type);
}

std::size_t bytes_of(const value& v) {
  // Use the size, not the capacity: capacity differs between nodes, and scripts can observe this number.
  if (const auto* const s = v.as<std::string>())
    return s->size() > std::string().capacity() ? s->size() + allocation_overhead : 0;
  return of_collection(v, [](const auto& c) { return c.bytes(); });
}

bool is_empty(const value& v) { return !v.as<std::string>() && !v.as<stream>() && elements_of(v) == 0; }

std::size_t elements_of(const value& v) {
  return of_collection(v, [](const auto& c) { return c.size(); });
}

std::size_t shed(value& v) {
  return v.visit([](auto& x) -> std::size_t {
    if constexpr (std::is_same_v<decltype(x), std::string&>)
      return 0;
    else
      return x.shed();
  });
}

} // namespace troupe::kv
