#pragma once
// One list of fields for each struct, from which the binary encoding, the JSON codec and the trace are
// derived.
//
//   struct example {
//     term_number term;
//     log_index commit;
//     TROUPE_FIELDS("example", term, commit);
//   };

#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/stringize.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>

#include <cstdint>
#include <string_view>
#include <type_traits>

/// Declares the struct's `type_name`, and `fields<Self>(visit)`, which calls `visit("term", &Self::term)` for
/// each listed member. Their order is part of the encoding. A struct whose fields have other names than its
/// members defines both by hand.
///
/// `fields` is a template so that only the code that encodes a struct has to compile it.
#define TROUPE_FIELDS(name, ...)                                                                             \
  template <class Self, class Visit>                                                                         \
  static constexpr void fields([[maybe_unused]] Visit&& visit) {                                             \
    __VA_OPT__(BOOST_PP_SEQ_FOR_EACH(TROUPE_VISIT_FIELD, , BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__)))           \
  }                                                                                                          \
  static constexpr std::string_view type_name = name

/// The same for an alternative of an encoded variant. `number` becomes its `code`: the byte that identifies
/// it within the variant.
#define TROUPE_CODED_FIELDS(name, number, ...)                                                               \
  static constexpr std::uint8_t code = number;                                                               \
  TROUPE_FIELDS(name, __VA_ARGS__)

#define TROUPE_VISIT_FIELD(depth, unused, member) visit(BOOST_PP_STRINGIZE(member), &Self::member);

namespace troupe {

/// True for structs that list their fields.
template <class T>
concept has_fields = requires {
  T::type_name;
  T::template fields<T>(nullptr);
};

/// Calls `visit(name, pointer_to_member)` for each field of `T`, in the order of the list.
template <class T, class Visit>
constexpr void for_each_member(Visit&& visit) {
  T::template fields<T>(visit);
}

/// Calls `visit(name, member)` for each field of `object`, in the order of the list.
template <class T, class Visit>
constexpr void for_each_field(T& object, Visit&& visit) {
  for_each_member<std::remove_const_t<T>>(
      [&](std::string_view name, auto member) { visit(name, object.*member); });
}

} // namespace troupe
