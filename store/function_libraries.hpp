#pragma once
// The libraries of functions that clients have loaded. They are part of the replicated state, as scripts are.

#include "store/lua/engine.hpp"
#include "store/types/text.hpp"
#include "store/types/tree.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {

struct function_library {
  text code;
  std::string id; ///< the engine knows the code by it
  std::vector<script::library_function> functions;
};

class function_libraries {
 public:
  using library_tree = tree<text, function_library>;

  /// By their names. To copy them takes no time.
  const library_tree& all() const { return libraries_; }
  /// How many functions all of them have.
  std::size_t functions() const { return functions_.size(); }
  /// Null: there is none.
  const function_library* find(std::string_view name) const;
  /// The name of the library that has this function. Null: there is none.
  const text* library_of(std::string_view function) const;

  /// Precondition: there is no library of this name, nor any of its functions.
  void add(std::string_view name, function_library l);
  /// Whether there was such a library.
  bool erase(std::string_view name);

  /// Of memory, more or less.
  std::size_t used_bytes() const { return bytes_; }

 private:
  library_tree libraries_;
  tree<text, text> functions_; ///< with the names of their libraries
  std::size_t bytes_ = 0;
};

struct databases;

/// Runs the code of a library, and keeps it. Returns its name; or a refusal.
std::string load_library(databases& all, std::string_view code, bool replaces);

} // namespace troupe::kv
