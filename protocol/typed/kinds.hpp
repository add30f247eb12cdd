#pragma once
// Decides what kind of type a C++ type is. Containers are recognized by their members, so their headers need
// not be included, and those of other libraries work too.

#include "troupe/protocol/typed/members.hpp"
#include "troupe/protocol/typed/type.hpp"

#include <array>
#include <expected>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <variant>

namespace troupe::typed {

template <class... T>
struct type_list {};

/// A kind, and the types of its parts. Records and enumerations list theirs with `list_members`.
template <kind Kind, class... Part>
struct is_a {
  static constexpr kind what = Kind;
  using parts = type_list<Part...>;
};
struct is_unsupported {};

template <class T>
struct standard_template : is_unsupported {};
template <class Count, class Unit>
struct standard_template<std::chrono::duration<Count, Unit>> : is_a<kind::duration, Count> {};
template <class First, class Second>
struct standard_template<std::pair<First, Second>> : is_a<kind::tuple, First, Second> {};
template <class... T>
struct standard_template<std::tuple<T...>> : is_a<kind::tuple, T...> {};
template <class T, std::size_t Size>
struct standard_template<std::array<T, Size>> : is_a<kind::array, T> {};
template <class T>
struct standard_template<std::optional<T>> : is_a<kind::optional, void, T> {};
template <class T, class Error>
struct standard_template<std::expected<T, Error>> : is_a<kind::expected, T, Error> {};
template <class... T>
struct standard_template<std::variant<T...>> : is_a<kind::variant, T...> {};

template <class T>
concept has_unique_keys = requires(T keys, typename T::value_type item) {
  keys.insert(std::move(item)).second;
};

template <class T>
consteval auto classify() {
  if constexpr (requires(const T& value) { stored_as<T>::save(value); })
    return is_a<kind::converted,
                std::remove_cvref_t<decltype(stored_as<T>::save(std::declval<const T&>()))>>{};
  else if constexpr (std::is_void_v<T> || std::is_same_v<T, std::monostate>)
    return is_a<kind::nothing>{};
  else if constexpr (std::is_const_v<T> || std::is_volatile_v<T>)
    return is_unsupported{}; // NOLINT(bugprone-branch-clone): the order of the conditions matters
  else if constexpr (std::is_same_v<T, bool>)
    return is_a<kind::boolean>{};
  else if constexpr (std::is_same_v<T, char> || std::is_same_v<T, std::byte>)
    return is_a<kind::byte>{};
  else if constexpr (requires { requires std::is_integral_v<T> && sizeof(T) <= sizeof(std::uint64_t); })
    return is_a < std::is_signed_v<T> ? kind::signed_integer : kind::unsigned_integer > {};
  else if constexpr (std::is_same_v<T, float> || std::is_same_v<T, double>)
    return is_a<kind::floating>{};
  else if constexpr (std::is_same_v<T, std::string>)
    return is_a<kind::string>{};
  else if constexpr (is_enumeration<T>)
    return is_a<kind::enumeration>{};
  else if constexpr (has_fields<T>)
    return is_a<kind::record>{};
  else if constexpr (requires { standard_template<T>::what; })
    return is_a(standard_template<T>{});
  else if constexpr (requires {
                       typename T::key_compare;
                       typename T::mapped_type;
                     })
    return is_a < has_unique_keys<T> ? kind::map : kind::multimap, typename T::key_type,
           typename T::mapped_type > {};
  else if constexpr (requires { typename T::key_compare; })
    return is_a < has_unique_keys<T> ? kind::set : kind::multiset, typename T::key_type > {};
  else if constexpr (requires(T items) {
                       items.resize(0), items.clear(), items.begin();
                       typename T::value_type;
                     })
    return is_a<kind::list, typename T::value_type>{};
  else if constexpr (is_record<T> && !is_local<T> && !requires { typename T::hasher; })
    return is_a<kind::record>{};
  else
    return is_unsupported{};
}

template <class T>
using kind_of = decltype(classify<T>());

template <class T>
concept is_supported = !std::is_same_v<kind_of<T>, is_unsupported>;

} // namespace troupe::typed
