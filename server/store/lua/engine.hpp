#pragma once
// The Lua 5.1 sandbox behind EVAL and FCALL.

#include "server/cluster/script_effects.hpp"

#include <chrono>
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

/// The levels of redis.log.
enum class log_level { debug, verbose, notice, warning };

/// What a running script needs from its caller. No function may throw or use the engine.
class environment {
 public:
  /// Executes a command for redis.call, and appends its reply or error.
  virtual void call(arg_span args, reply& out) = 0;
  /// For redis.acl_check_cmd. Returns nullopt if the command is unknown.
  virtual std::optional<bool> is_permitted(arg_span args) const = 0;
  /// Polled after each `call`, and at least every few thousand steps.
  /// @param steps  the work since the last poll; a step is about one Lua instruction
  virtual bool should_abort(std::uint64_t steps) = 0;
  /// The running time of the request at the last poll.
  virtual std::chrono::duration<double> elapsed() const = 0;
  virtual void log(log_level level, std::string_view message) = 0;
  /// The Lua heap memory that a script may allocate, in bytes.
  virtual std::size_t memory_limit() const = 0;
  /// Seeds math.random for this run.
  virtual std::uint64_t random_seed() = 0;

 protected:
  ~environment() = default;
};

using cluster::library_function;

/// Whether `name` is a valid library or function name: letters, digits and underscores.
bool is_library_name(std::string_view name);

/// The source code of a script or library, without its shebang.
struct source {
  std::string_view name; ///< the key in the cache of compiled code; must identify `body` uniquely
  std::string_view body;
};

/// The inputs of one script execution.
struct invocation {
  lua::source source;
  std::string_view function = {}; ///< FCALL: a function of the library in `source`; empty for EVAL
  arg_span keys = {};
  arg_span arguments = {};
};

enum class run_status {
  finished,      ///< returned, or raised an error
  interrupted,   ///< `environment::should_abort` returned true
  out_of_memory, ///< exceeded `environment::memory_limit`
};

struct load_result {
  run_status status = run_status::finished;
  std::string error;                       ///< an error reply if `finished` and the code is invalid
  std::vector<library_function> functions; ///< what a library has registered
};

/// Compiles code on first use, and keeps a bounded cache of the results. A script cannot change what later
/// scripts see, except through its library's own local variables, and has no access to files.
class engine {
 public:
  engine();
  ~engine();
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  load_result check_syntax(const source& script, environment& env);
  /// Runs a library's body, which cannot call commands, and collects the functions that it registers.
  load_result load_library(const source& library, environment& env);
  /// Runs a script and appends its reply or error. Appends nothing unless the script has `finished`.
  run_status run(const invocation& request, environment& env, reply& out);
  /// The size of the Lua heap, with the compiled code. 0 before the first script.
  std::size_t used_bytes() const;

 private:
  class interpreter;
  std::unique_ptr<interpreter> interpreter_; ///< created on first use
};

} // namespace troupe::store::lua
