#pragma once
// How Troupe finds the fields of a struct and the enumerators of an enum: in their lists, or by reflection.

#include "troupe/protocol/fields.hpp"
#include "troupe/protocol/typed/local.hpp"
#include "troupe/protocol/types.hpp"

#include <chrono>
#include <string_view>
#include <type_traits>

#if __cpp_impl_reflection
#include <meta>
#endif

/// Lists all enumerators of an enum, as in `TROUPE_ENUM(colour, red, green);`. It must stand in the namespace
/// of that enum, outside of any class. They are stored by name, so their order and their numbers may change.
// clang-format off
#define TROUPE_ENUM(type, ...)                                                                               \
  _Pragma("GCC diagnostic push") _Pragma("GCC diagnostic error \"-Wswitch\"")                                \
  [[maybe_unused]] constexpr void add_the_missing_enumerator_to_TROUPE_ENUM(type troupe_value) {             \
    using troupe_enum = type;                                                                                \
    switch (troupe_value) { TROUPE_FOR_MANY(TROUPE_ENUM_CASE, __VA_ARGS__) break; }                          \
  }                                                                                                          \
  _Pragma("GCC diagnostic pop")                                                                              \
  template <class Visit>                                                                                     \
  constexpr ::std::string_view troupe_enumerators(type*, Visit&& visit) {                                    \
    using troupe_enum = type;                                                                                \
    TROUPE_FOR_MANY(TROUPE_VISIT_ENUMERATOR, __VA_ARGS__)                                                    \
    return #type;                                                                                            \
  }                                                                                                          \
  static_assert(::std::is_enum_v<type>)
// clang-format on

#define TROUPE_ENUM_CASE(enumerator) case troupe_enum::enumerator:
#define TROUPE_VISIT_ENUMERATOR(enumerator) visit(#enumerator, troupe_enum::enumerator);
#define TROUPE_FOR_MANY(macro, ...)                                                                          \
  TROUPE_RESCAN(TROUPE_RESCAN(TROUPE_RESCAN(TROUPE_FOR_EACH(macro, __VA_ARGS__))))

namespace troupe {

/// Specialize this to teach Troupe a type, by way of one that it can store:
///
///   template <>
///   struct troupe::stored_as<std::filesystem::path> {
///     static std::string save(const std::filesystem::path& path) { return path.string(); }
///     static std::filesystem::path load(std::string text) { return text; }
///   };
///
/// `load` may throw to refuse a value. Both must be deterministic.
template <class T>
struct stored_as {};

template <class Tag>
struct stored_as<strong_uint<Tag>> {
  static std::uint64_t save(strong_uint<Tag> counter) { return counter.value; }
  static strong_uint<Tag> load(std::uint64_t value) { return {value}; }
};
template <>
struct stored_as<wall_time> {
  static std::int64_t save(wall_time time) { return time.ms; }
  static wall_time load(std::int64_t ms) { return {ms}; }
};
template <class Duration>
struct stored_as<std::chrono::sys_time<Duration>> {
  static Duration save(std::chrono::sys_time<Duration> time) { return time.time_since_epoch(); }
  static auto load(Duration since_1970) { return std::chrono::sys_time<Duration>(since_1970); }
};

namespace typed {

template <class T>
inline constexpr bool is_local = false;
template <class T>
inline constexpr bool is_local<local<T>> = true;

struct ignore_all {
  constexpr void operator()(std::string_view, auto) const {}
};

template <class T>
concept has_listed_enumerators = requires(T* tag) {
  troupe_enumerators(tag, ignore_all{});
};

#if __cpp_impl_reflection
consteval bool is_from_standard_library(std::meta::info entity) {
  while (entity != ^^std && has_parent(entity))
    entity = parent_of(entity);
  return entity == ^^std;
}

consteval std::vector<std::meta::info> all_fields_of(std::meta::info record) {
  std::vector<std::meta::info> fields;
  for (const auto base : bases_of(record, std::meta::access_context::unchecked()))
    fields.append_range(all_fields_of(type_of(base)));
  fields.append_range(nonstatic_data_members_of(record, std::meta::access_context::unchecked()));
  return fields;
}

template <class T>
concept is_reflected_enum = std::is_enum_v<T>;
/// The members of the standard's classes are their own affair, and change between releases.
template <class T>
concept is_reflected_record = std::is_class_v<T> && !is_from_standard_library(^^T);
#else
template <class T>
concept is_reflected_enum = false;
template <class T>
concept is_reflected_record = false;
#endif

template <class T>
concept is_record = has_fields<T> || is_reflected_record<T>;
template <class T>
concept is_enumeration = has_listed_enumerators<T> || is_reflected_enum<T>;

/// Calls `visit(name, pointer_to_member)` for each field, or `visit(name, value)` for each enumerator.
/// Returns the name of the type.
template <class T, class Visit>
constexpr std::string_view list_members(Visit&& visit) {
  if constexpr (has_fields<T>) {
    T::template fields<T>(visit);
    return T::type_name;
  } else if constexpr (has_listed_enumerators<T>) {
    const std::string_view name = troupe_enumerators(static_cast<T*>(nullptr), visit);
    return name.substr(name.rfind(':') + 1);
  } else {
#if __cpp_impl_reflection
    if constexpr (std::is_enum_v<T>) {
      template for (constexpr auto enumerator : std::define_static_array(enumerators_of(^^T)))
          visit(identifier_of(enumerator), [:enumerator:]);
    } else {
      template for (constexpr auto field : std::define_static_array(all_fields_of(^^T)))
          visit(identifier_of(field), &[:field:]);
    }
    constexpr auto named = has_template_arguments(^^T) ? template_of(^^T) : ^^T;
    return has_identifier(named) ? identifier_of(named) : "unnamed";
#endif
  }
}

} // namespace typed
} // namespace troupe
