#pragma once
// The deterministic Lua 5.1 engine behind EVAL and FCALL.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {
class reply;
}

namespace troupe::store::lua {

using arg_span = std::span<const std::string_view>;

/// Executes a command for redis.call and appends its reply. Returns the cost in steps; see step_budget.
using command_runner = std::function<std::uint64_t(arg_span args, reply& out)>;

/// A function that a library registers with redis.register_function.
struct library_function {
  std::string name;
  std::optional<std::string> description;
  std::vector<std::string> flags;
};

/// Whether `name` is a valid library or function name: letters, digits and underscores.
bool is_library_name(std::string_view name);

/// The inputs of one script execution.
struct invocation {
  std::string_view name; ///< the cache key; must identify `body` uniquely
  std::string_view body;
  arg_span keys;
  arg_span arguments;
  std::uint64_t seed = 0; ///< seeds math.random
  command_runner call;
  std::string_view function = {}; ///< FCALL: a function of the library in `body`; empty for EVAL
};

/// A script that exceeds a limit is aborted. Must be the same on all nodes of a cluster.
struct limits {
  std::int64_t steps = 200'000'000; ///< a few seconds
  /// The maximum size of the Lua heap.
  std::size_t bytes = std::size_t{128} << 20;
};

/// A script's effects and reply depend only on its invocation: it cannot observe earlier scripts, clocks,
/// real addresses or files. Between runs the engine keeps only a cache of compiled scripts.
class engine {
 public:
  explicit engine(const limits& script_limits = {});
  ~engine();
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  /// Compiles a script. Returns the error message, or an empty string.
  std::string check_syntax(std::string_view name, std::string_view body);

  /// Runs a library's body and collects the functions that it registers. Returns the error message, or an
  /// empty string.
  std::string load_library(std::string_view name, std::string_view body,
                           std::vector<library_function>& functions);

  enum class run_status {
    finished, ///< returned, or raised an error
    aborted,  ///< exceeded a limit; the caller should roll back its writes
  };
  /// Runs a script and appends its reply or error.
  run_status run(const invocation& request, reply& out);

  /// The total steps of all runs and loads. Independent of the cache of compiled scripts.
  std::uint64_t steps_used() const;

 private:
  class interpreter;
  interpreter& get_interpreter();

  limits limits_;
  std::unique_ptr<interpreter> interpreter_; ///< created on first use
};

} // namespace troupe::store::lua
