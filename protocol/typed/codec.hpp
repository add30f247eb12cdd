#pragma once
// Turns the values of one type into documents and back, for each version of the program.

#include "protocol/typed/values.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::typed {

/// It does not change after its construction, so threads can share it.
class codec {
 public:
  /// @param name  begins the paths of fields in messages
  /// @throws std::invalid_argument if the type cannot be stored
  codec(const type& root, std::string name, bool is_command = false);

  const layouts& arrangement() const { return layouts_; }
  const arranged_type& root() const { return layouts_.root(); }
  /// The highest version that has changed the type.
  std::uint32_t last_version() const { return layouts_.versions().back(); }

  /// Returns the lowest version from `version` on whose layout can hold the value.
  std::uint32_t version_for(const void* value, std::uint32_t version, new_fields policy) const;
  /// Returns the start of each document of a version: the mark and the schema.
  const std::string& head(std::uint32_t version) const { return heads_[layouts_.index_for(version)]; }
  /// Appends a document. Precondition: `version_for` returns this version.
  /// @throws unreadable if the value could not be read back, as does `version_for`
  void encode(const void* value, std::uint32_t version, byte_writer& out) const;
  std::string encode(const void* value, std::uint32_t version) const;

  /// Replaces a value by that of a document, and returns the first version with the document's layout.
  /// @param version  the only one whose layout is accepted; 0: any
  /// @throws unreadable, which names the fields that differ
  std::uint32_t decode(std::string_view document, void* value, std::uint32_t version = 0) const;

  /// Encodes the absent values of a command's fields that a version omits. Empty if there are none.
  const std::string& absent_values(std::uint32_t version) const {
    return absent_values_[layouts_.index_for(version)];
  }
  /// Checks that another program's `absent_values` agree with these, for the fields that both know.
  /// @throws unreadable
  void check_absent_values(std::string_view others, std::uint32_t version) const;

  /// Checks that each absent value can be loaded. It loads them in their place, so no other thread may use
  /// the description meanwhile.
  /// @throws std::invalid_argument
  void load_absent_values() const;
  /// Checks that the schema of a document is enough to decode it, without its version.
  /// @throws std::invalid_argument
  void check_layouts_differ() const;

 private:
  void encode_absent_fields();
  std::size_t find_layout(std::string_view stored, std::size_t first, std::size_t last) const;

  std::string name_;
  layouts layouts_;
  std::vector<std::string> heads_, absent_values_; ///< for each layout
};

} // namespace troupe::typed
