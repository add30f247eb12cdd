#pragma once
// Libraries loaded with FUNCTION LOAD. Like scripts, they are part of the replicated state.

#include "server/cluster/script_effects.hpp"
#include "server/store/types/compact_string.hpp"
#include "server/store/types/tree.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {

struct function_library {
  compact_string code;
  std::string sha1; ///< of the code
  std::vector<cluster::library_function> functions;
};

class function_libraries {
 public:
  using library_tree = tree<compact_string, function_library>;

  /// Sorted by name. Copying is O(1).
  const library_tree& all() const { return libraries_; }
  /// The total over all libraries.
  std::size_t function_count() const { return functions_.size(); }
  /// Returns null if not found.
  const function_library* find(std::string_view name) const;
  /// Returns the name of the library that defines the function, or null. Function names ignore case.
  const compact_string* library_of(std::string_view function) const;

  /// Adds or replaces a library. Returns false, and changes nothing, if a function name is a duplicate.
  bool put(std::string_view name, function_library library);
  /// Returns whether the library existed.
  bool erase(std::string_view name);

  /// Estimated memory usage.
  std::size_t used_bytes() const { return bytes_; }

 private:
  library_tree libraries_;
  tree<compact_string, compact_string> functions_; ///< lower-case function name to library name
  std::size_t bytes_ = 0;
};

} // namespace troupe::store
