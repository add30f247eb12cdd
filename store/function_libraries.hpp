#pragma once
// Libraries loaded with FUNCTION LOAD. Like scripts, they are part of the replicated state.

#include "store/lua/engine.hpp"
#include "store/types/text.hpp"
#include "store/types/tree.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {

struct function_library {
  text code;
  std::string id; ///< identifies the compiled code in the Lua engine
  std::vector<script::library_function> functions;
};

class function_libraries {
 public:
  using library_tree = tree<text, function_library>;

  /// Sorted by name. Copying is O(1).
  const library_tree& all() const { return libraries_; }
  /// The total over all libraries.
  std::size_t functions() const { return functions_.size(); }
  /// Returns null if not found.
  const function_library* find(std::string_view name) const;
  /// Returns the name of the library that defines the function, or null.
  const text* library_of(std::string_view function) const;

  /// Precondition: neither the library name nor any of its function names is in use.
  void add(std::string_view name, function_library l);
  /// Returns whether the library existed.
  bool erase(std::string_view name);

  /// Estimated memory usage.
  std::size_t used_bytes() const { return bytes_; }

 private:
  library_tree libraries_;
  tree<text, text> functions_; ///< function name to library name
  std::size_t bytes_ = 0;
};

struct databases;

/// Runs a library's code, registers the library and returns its name. Throws `command_error` on failure.
std::string load_library(databases& all, std::string_view code, bool replaces);

} // namespace troupe::kv
