#pragma once
// The schema at the start of a document, which names and types all that follows. Code that lacks the user's
// types works from it. docs/internals/typed_format.md specifies it.

#include "protocol/typed/bytes.hpp"
#include "protocol/typed/type.hpp"

#include <deque>
#include <string>
#include <vector>

namespace troupe::typed {

/// Stands for a type that the schema has described earlier.
inline constexpr char type_reference = '#';
/// A parsed schema takes about a hundred times its bytes.
inline constexpr std::size_t max_schema_bytes = 256 << 10;

/// Whether the parts of this kind have names.
constexpr bool has_names(kind what) {
  return what == kind::record || what == kind::enumeration || what == kind::variant;
}
/// Whether the schema has the number of parts, which the other kinds imply.
constexpr bool has_part_count(kind what) { return has_names(what) || what == kind::tuple; }
/// Whether the schema has the number of bytes.
constexpr bool has_width(kind what) {
  return what == kind::signed_integer || what == kind::unsigned_integer || what == kind::floating;
}
constexpr bool is_map(kind what) { return what == kind::map || what == kind::multimap; }
constexpr bool has_keys(kind what) { return what == kind::set || what == kind::multiset || is_map(what); }
constexpr bool is_container(kind what) { return what == kind::list || has_keys(what); }
/// Whether a value holds one of the parts.
constexpr bool is_choice(kind what) {
  return what == kind::optional || what == kind::expected || what == kind::variant;
}

/// The two parts of a document.
struct document_view {
  std::string_view schema;
  std::string_view data;
};
/// @throws unreadable
document_view split_document(std::string_view document);

/// A parsed schema. Its types have no functions and no offsets, and their names point into the bytes.
class schema {
 public:
  /// @throws unreadable
  explicit schema(std::string_view bytes);
  schema(const schema&) = delete;
  schema& operator=(const schema&) = delete;

  const type& root() const { return types_.front(); }

 private:
  const type& parse(byte_reader& in, std::size_t& depth);

  std::deque<type> types_;
};

/// Names a type without its fields, such as "uint32" or "list<entry>". An alternative is stored by this name.
std::string label(const type& described);

/// Returns a sentence for each difference, which names the field by its path.
/// @param name  begins each path
std::vector<std::string> differences(const schema& stored, const schema& current, std::string_view name);
/// Returns how many of the stored names the current schema has in the same place.
std::size_t shared_names(const schema& stored, const schema& current);

} // namespace troupe::typed
