#pragma once
// Generates random commands from the syntax in the command table.

#include "protocol/random_source.hpp"
#include "server/store/dispatch/command_info.hpp"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace troupe::testkit {

inline bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::contains(names, name);
}

/// Expands the syntax in the command table: upper-case tokens are literals, others are placeholders.
/// `[a | b]` is an optional choice, `<a | b>` a required choice, and `[a ...]` a repetition.
class command_generator {
 public:
  /// Returns the argument for a placeholder, or nullopt to leave the choice to the generator.
  using argument_hook = std::function<std::optional<std::string>(
      const store::command_info&, std::string_view placeholder, random_source&)>;

  explicit command_generator(std::uint64_t seed, argument_hook hook = nullptr)
      : rng_(seed, 0), hook_(std::move(hook)) {}

  /// Returns the command name and arguments. A few percent of the commands are deliberately malformed.
  std::vector<std::string> generate(const store::command_info& info);
  random_source& rng() { return rng_; }

 private:
  void expand(std::string_view syntax);
  void add_arg(std::string_view name);
  std::string generate_arg(std::string_view name);
  std::string generate_stream_arg(std::string_view name);
  std::string generate_geo_arg(std::string_view name);
  std::string new_stream_id();
  std::string existing_stream_id(std::string_view name);
  std::string random_key();
  std::string random_integer();
  std::string random_number();
  std::string random_bound();

  random_source rng_;
  argument_hook hook_;
  const store::command_info* info_ = nullptr;
  std::vector<std::string> args_;
  std::size_t numkeys_position_ = 0;   ///< position of `numkeys` in args_; 0 if absent
  std::size_t numfields_position_ = 0; ///< the same for `numfields`
  std::int64_t expiry_count_ = 0;      ///< expiry times generated so far
  std::uint64_t last_id_ = 1;          ///< last generated stream entry id
};

} // namespace troupe::testkit
