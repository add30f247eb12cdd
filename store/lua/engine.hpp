#pragma once
// Runs scripts in Lua 5.1, as Redis does.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {
class reply;
}

namespace troupe::kv::script {

using word_span = std::span<const std::string_view>;

/// Carries out a command, and adds its answer. Returns what it has cost, in steps; see meter.
using command_runner = std::function<std::uint64_t(word_span words, reply& answer)>;

/// A function that a library offers.
struct library_function {
  std::string name;
  std::optional<std::string> description;
  std::vector<std::string> flags;
};

/// Of a library or a function: letters, digits and underscores.
bool is_library_name(std::string_view name);

/// One run of a script.
struct job {
  std::string_view name; ///< of the body: never the same for another one
  std::string_view body;
  word_span keys;
  word_span arguments;
  std::uint64_t seed = 0; ///< what math.random yields follows from it
  command_runner call;
  std::string_view function = {}; ///< of a library, which the body is then; empty: the body itself runs
};

/// The same for all nodes of a cluster: a script that needs more is stopped.
struct limits {
  std::int64_t steps = 200'000'000; ///< some seconds
  std::size_t bytes = std::size_t{128} << 20;
};

/// What a script does and answers follows from its job alone. It finds nothing that another script has left,
/// and sees no clock, address or file. It holds no state of its own but compiled scripts.
class engine {
 public:
  explicit engine(const limits& l = {});
  ~engine();
  engine(const engine&) = delete;
  engine& operator=(const engine&) = delete;

  /// What is wrong with a script, as the line of an error. Empty: nothing.
  std::string complaint(std::string_view name, std::string_view body);

  /// Runs the body of a library, which says what it offers. Returns what is wrong with it, or nothing.
  std::string load_library(std::string_view name, std::string_view body,
                           std::vector<library_function>& functions);

  enum class ending {
    finished, ///< or ended by an error of its own
    stopped,  ///< because of its limits; what it has written should be undone
  };
  /// Adds the script's answer, or an error.
  ending run(const job& j, reply& answer);

  /// The steps of all runs and loads so far. What a call adds does not depend on the cache of compiled
  /// scripts.
  std::uint64_t steps_used() const;

 private:
  class machine;
  machine& get();

  limits limits_;
  std::unique_ptr<machine> machine_; ///< made when it is first needed
};

} // namespace troupe::kv::script
