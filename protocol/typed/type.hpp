#pragma once
// The description of a C++ type at run time. describe.hpp derives it from a user's types. All else works on
// descriptions, and is therefore compiled once, instead of for each type.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace troupe::typed {

/// What a type is. The letters are part of the stored format; see docs/internals/typed_format.md.
enum class kind : char {
  nothing = 'n', ///< `void` and `std::monostate`
  boolean = 'b',
  byte = 'c', ///< `char` and `std::byte`
  signed_integer = 'i',
  unsigned_integer = 'u',
  floating = 'f',
  string = 's',
  duration = 'd',
  enumeration = 'e',
  record = 'r',
  tuple = 't',
  array = 'a',
  list = 'l',
  set = 'k',
  multiset = 'K',
  map = 'm',
  multimap = 'M',
  optional = 'o',
  expected = 'x',
  variant = 'v',
  converted = '=' ///< a type with `stored_as`. Only its one part is stored
};

/// The version of what is never removed.
inline constexpr std::uint32_t never = UINT32_MAX;

struct type;

/// A field, an enumerator, an alternative, or the items of a container.
struct part {
  std::string_view name{};
  const type* of = nullptr;     ///< null for an enumerator
  std::uint64_t position = 0;   ///< a field's offset, or an enumerator's bits
  std::uint32_t since = 1;      ///< the first version that has it
  std::uint32_t until = never;  ///< the first version that no longer stores this field
  const void* absent = nullptr; ///< the value of a field in the versions that do not store it
};

/// Gets the objects within a value.
class part_visitor {
 public:
  /// @param part  the index in `type::parts`
  /// @param first  the first of `count` adjacent objects
  virtual void visit(std::size_t part, void* first, std::size_t count) = 0;

 protected:
  ~part_visitor() = default;
};

struct type {
  kind what = kind::nothing;
  std::size_t bytes = 0;     ///< its `sizeof`
  std::string_view name{};   ///< of a record or an enumeration
  std::uint32_t since = 1;   ///< as a command or an alternative
  std::uint64_t number = 0;  ///< an array's size, or the numerator of a duration's unit in seconds
  std::uint64_t divisor = 0; ///< the denominator of that unit
  std::vector<part> parts{};
  bool is_signed = false; ///< whether an enumeration can be negative

  // Containers, optional, expected, variant and converted types have these three functions.

  /// Returns the number of items, or the index of the part that the value holds.
  std::size_t (*size)(const void* value) = nullptr;
  /// Visits what the value holds.
  void (*for_each)(const void* value, part_visitor& visitor) = nullptr;
  /// Replaces the value by one of this `size`, whose parts the visitor fills. Returns false if a key repeats,
  /// or a list cannot hold so many items.
  bool (*build)(void* value, std::size_t size, part_visitor& visitor) = nullptr;
};

} // namespace troupe::typed
