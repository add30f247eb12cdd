#pragma once
// Lets doctest print typed commands, replies and results with the names of their fields. Include it before
// the first check of such a type. A type's own `operator<<` or `StringMaker` takes precedence.

#include "troupe/actors/node/format.hpp"
#include "troupe/testkit/cluster/api/doctest_printing.hpp"

namespace troupe::testkit {

/// True for a struct or an enum that lists its members, for a container or a wrapper of one, and for
/// `std::expected`. Other types are none of Troupe's business.
template <class T>
inline constexpr bool has_named_parts = has_fields<T> || typed::has_listed_enumerators<T>;
template <template <class...> class Holder, class... Part>
inline constexpr bool has_named_parts<Holder<Part...>> = has_fields<Holder<Part...>> ||
                                                         (has_named_parts<Part> || ...);
template <class Value, class Error>
inline constexpr bool has_named_parts<std::expected<Value, Error>> = true;
template <class Item, std::size_t Size>
inline constexpr bool has_named_parts<std::array<Item, Size>> = has_named_parts<Item>;

template <class T>
concept is_shown_by_name = has_named_parts<T> && !doctest::detail::has_insertion_operator<T>::value &&
                           !static_cast<bool>(typed::mistake_in_value<T>);

template <class T>
concept is_named_enum =
    typed::has_listed_enumerators<T> || std::is_same_v<T, node_phase> || std::is_same_v<T, node_role>;

/// The base of the specializations for what a node returns.
struct doctest_node_printer {
  template <class T>
  static doctest::String convert(const T& value) {
    return formatting::text_of(value).c_str();
  }
};

} // namespace troupe::testkit

template <troupe::testkit::is_shown_by_name T>
struct doctest::StringMaker<T> {
  static String convert(const T& value) { return troupe::show(value).c_str(); }
};

// doctest prints an enum as a number without asking its `StringMaker`, unless this trait denies that it is
// one.
#ifndef DOCTEST_CONFIG_INCLUDE_TYPE_TRAITS // or else the trait is the standard's
template <troupe::testkit::is_named_enum T>
struct doctest::detail::types::is_enum<T> : std::false_type {};
#endif

template <>
struct doctest::StringMaker<troupe::reply> : troupe::testkit::doctest_node_printer {};
template <>
struct doctest::StringMaker<troupe::member_status> : troupe::testkit::doctest_node_printer {};
template <>
struct doctest::StringMaker<troupe::node_status> : troupe::testkit::doctest_node_printer {};
