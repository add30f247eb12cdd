#pragma once
// Declares how a struct or an enum has changed between the versions of a program; see docs/changing-types.md.
//
//   struct deposit {
//     std::string account;
//     std::uint64_t amount, fee;
//     TROUPE_FIELDS("deposit", account, amount, fee);
//     TROUPE_CHANGES(added(2, &deposit::fee, 0));
//   };

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// Lists the changes of the struct in which it stands. It must be public.
#define TROUPE_CHANGES(...)                                                                                  \
  static auto troupe_changes() { TROUPE_LIST_CHANGES(__VA_ARGS__) }                                          \
  static_assert(true)

/// Lists the changes of an enum. It must stand in the namespace of that enum.
#define TROUPE_ENUM_CHANGES(type, ...)                                                                       \
  [[maybe_unused]] inline auto troupe_changes(type*) { TROUPE_LIST_CHANGES(__VA_ARGS__) }                    \
  static_assert(true)

#define TROUPE_LIST_CHANGES(...)                                                                             \
  using ::troupe::typed::added, ::troupe::typed::removed, ::troupe::typed::renamed;                          \
  return ::std::vector<::troupe::typed::change>{__VA_ARGS__};

namespace troupe::typed {

/// Its address identifies a type, also without RTTI.
template <class T>
inline char type_tag = 0;

/// Identifies a field or an enumerator. The default is the type itself.
struct member_id {
  const void* owner = nullptr; ///< the `type_tag` of the class or the enum that declares it
  std::uint64_t position = 0;  ///< its offset in that class, or its bits
  bool operator==(const member_id&) const = default;
};

template <class Class, class Member>
member_id id_of(Member Class::*member) {
  return {&type_tag<Class>, std::bit_cast<std::uint64_t>(member)}; // the Itanium ABI stores the offset
}
template <class Enum>
requires std::is_enum_v<Enum> member_id id_of(Enum enumerator) {
  std::uint64_t bits = 0;
  __builtin_memcpy(&bits, &enumerator, sizeof enumerator);
  return {&type_tag<Enum>, bits};
}

struct change {
  enum class kind { added, removed, renamed } what;
  member_id member{};
  std::uint32_t version = 1;
  std::string_view stored_name{};
  const void* absent = nullptr; ///< never freed, like the description that gets it
};

/// This command or alternative exists since `version`.
inline change added(std::uint32_t version) { return {change::kind::added, {}, version}; }

/// This field exists since `version`. In data of earlier versions it has the value `absent`, which must never
/// change. A field of the state has that value until the first write of its version.
template <class Class, class Member>
change added(std::uint32_t version, Member Class::*field, std::type_identity_t<Member> absent) {
  return {change::kind::added, id_of(field), version, {}, new Member(std::move(absent))};
}
template <class Class, class Member>
change added(std::uint32_t, Member Class::*) {
  static_assert(false,
                "troupe: an added field needs its value for old data, as in added(2, &type::field, {})");
  return {};
}

/// This enumerator exists since `version`.
template <class Enum>
requires std::is_enum_v<Enum> change added(std::uint32_t version, Enum enumerator) {
  return {change::kind::added, id_of(enumerator), version};
}

/// From `version` on, the state and the replies no longer store this field. Commands still do.
template <class Class, class Member>
change removed(std::uint32_t version, Member Class::*field) {
  return {change::kind::removed, id_of(field), version, {}, new Member()};
}

/// This field or enumerator is stored under another name: the one that it had first.
template <class Member>
change renamed(Member member, const char* stored_name) {
  return {change::kind::renamed, id_of(member), 1, stored_name};
}
/// The same for this command or alternative.
inline change renamed(const char* stored_name) { return {change::kind::renamed, {}, 1, stored_name}; }

} // namespace troupe::typed
