#pragma once
// Arranges the description of a type for the codec: which parts each version stores, and in which order.

#include "protocol/typed/type.hpp"

#include <deque>
#include <map>
#include <string>
#include <vector>

namespace troupe::typed {

struct arranged_type;

struct arranged_part {
  std::string name;
  const arranged_type* of = nullptr;
  std::uint64_t position = 0;
  std::uint32_t since = 1;
  std::uint32_t until = never;
  const void* absent = nullptr;
  /// The encoding of `absent`, with its version and that version's layout. The codec sets these.
  std::string absent_data{};
  std::uint32_t absent_version = 1;
  std::size_t absent_layout = 0;
};

/// The types that the codec handles without a call, if a value is one object.
enum class shortcut : std::uint8_t { none, string, uint32, uint64, int32, int64 };

struct arranged_type {
  /// A stored part, with all that the codec's inner loop needs in one place.
  struct step {
    shortcut plain;
    std::uint64_t position;
    const arranged_type* of;
    const arranged_part* part;
    std::size_t later_bytes = 0; ///< the least that the steps after this one take
  };
  /// What one layout stores of the type.
  struct selection {
    std::vector<const arranged_part*> stored; ///< in their stored order
    std::vector<step> steps;                  ///< likewise
    std::vector<const arranged_part*> omitted;
    /// For each of `parts`, its index in `stored`.
    std::vector<std::size_t> stored_index;
    std::size_t min_bytes = 0; ///< that a value takes; at least 1
    /// Whether the items of this set or map are sorted by their bytes. That is so if a reordering in the
    /// source could change the order of its keys.
    bool sorts_items = false;
  };

  kind what = kind::nothing;
  shortcut plain = shortcut::none;
  std::size_t bytes = 0;
  const type* source = nullptr;
  std::vector<arranged_part> parts; ///< in the order of `source`, but enumerators by their bits
  std::vector<selection> layouts;
  std::uint32_t last_change = 1; ///< the highest version that changes anything in it, at any depth
};

/// Returns a type, and all that a layout stores within it.
std::vector<const arranged_type*> types_within(const arranged_type& of, std::size_t layout);

/// Returns the encoded schema of a type. Its bytes depend only on what the layout stores, and not on which
/// parts have the same C++ type.
/// @throws std::invalid_argument if it is too large
std::string schema_of(const arranged_type& of, std::size_t layout);

/// A type with its *layouts*: one for version 1, and one for each version that changes it.
class layouts {
 public:
  /// @param is_command  a command keeps the fields that are removed, because its sender cannot know the
  /// version
  /// @throws std::invalid_argument if a name repeats, or the values of the type could not be read back
  layouts(const type& root, bool is_command);
  layouts(const layouts&) = delete;
  layouts& operator=(const layouts&) = delete;

  const arranged_type& root() const { return types_.front(); }
  std::deque<arranged_type>& types() { return types_; }
  const std::deque<arranged_type>& types() const { return types_; }
  /// The first version of each layout, in ascending order.
  const std::vector<std::uint32_t>& versions() const { return versions_; }
  /// Returns the index of the layout that a version uses.
  std::size_t index_for(std::uint32_t version) const;

 private:
  arranged_type& arrange(const type& source, std::map<const type*, arranged_type*>& known, bool is_command);
  void find_last_changes();
  void check_keys(std::size_t layout) const;

  std::deque<arranged_type> types_;
  std::vector<std::uint32_t> versions_{1};
};

} // namespace troupe::typed
