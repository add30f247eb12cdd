#pragma once
// One list of fields for each struct, from which the binary encoding, the JSON codec and the trace are
// derived.
//
//   struct example {
//     term_number term;
//     log_index commit;
//     TROUPE_FIELDS("example", term, commit);
//   };

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>

/// Declares the struct's `type_name`, and `fields<Self>(visit)`, which calls `visit("term", &Self::term)` for
/// each listed member. In Troupe's own messages, their order is part of the encoding, and a struct whose
/// fields have other names than its members defines both itself. The types of a state machine are stored by
/// name.
///
/// `fields` is a template so that only the code that encodes a struct has to compile it.
#define TROUPE_FIELDS(name, ...)                                                                             \
  static_assert(std::string_view(#name).find_first_of("\":(") != std::string_view::npos,                     \
                "troupe: the first argument of TROUPE_FIELDS is the name of the struct, in quotes");         \
  template <class Self, class Visit>                                                                         \
  static constexpr void fields([[maybe_unused]] Visit&& visit) {                                             \
    TROUPE_FOR_EACH(TROUPE_VISIT_FIELD, __VA_ARGS__)                                                         \
  }                                                                                                          \
  template <class Self>                                                                                      \
  static constexpr std::size_t troupe_member_count() {                                                       \
    if constexpr (requires { __builtin_structured_binding_size(Self); })                                     \
      return __builtin_structured_binding_size(Self);                                                        \
    return 0;                                                                                                \
  }                                                                                                          \
  static constexpr std::string_view type_name = name

/// The same for an alternative of an encoded variant. `number` becomes its `code`: the byte that identifies
/// it within the variant.
#define TROUPE_CODED_FIELDS(name, number, ...)                                                               \
  static constexpr std::uint8_t code = number;                                                               \
  TROUPE_FIELDS(name, __VA_ARGS__)

#define TROUPE_VISIT_FIELD(member) visit(#member, &Self::member);

/// Expands `macro(item)` for each of up to 128 items. A macro cannot call itself, so the eighth step defers
/// its call of the first, which the next scan of the text then expands.
#define TROUPE_FOR_EACH(macro, ...) __VA_OPT__(TROUPE_RESCAN(TROUPE_STEP_1(macro, __VA_ARGS__)))
#define TROUPE_STEP_1(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_2(macro, __VA_ARGS__))
#define TROUPE_STEP_2(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_3(macro, __VA_ARGS__))
#define TROUPE_STEP_3(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_4(macro, __VA_ARGS__))
#define TROUPE_STEP_4(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_5(macro, __VA_ARGS__))
#define TROUPE_STEP_5(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_6(macro, __VA_ARGS__))
#define TROUPE_STEP_6(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_7(macro, __VA_ARGS__))
#define TROUPE_STEP_7(macro, item, ...) macro(item) __VA_OPT__(TROUPE_STEP_8(macro, __VA_ARGS__))
#define TROUPE_STEP_8(macro, item, ...)                                                                      \
  macro(item) __VA_OPT__(TROUPE_AGAIN TROUPE_PARENTHESES(macro, __VA_ARGS__))
#define TROUPE_AGAIN() TROUPE_STEP_1
#define TROUPE_PARENTHESES ()
#define TROUPE_RESCAN(...) TROUPE_SCAN_4(TROUPE_SCAN_4(TROUPE_SCAN_4(__VA_ARGS__)))
#define TROUPE_SCAN_4(...) TROUPE_SCAN(TROUPE_SCAN(TROUPE_SCAN(TROUPE_SCAN(__VA_ARGS__))))
#define TROUPE_SCAN(...) __VA_ARGS__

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
