#pragma once
// Generates random commands from the syntax in the command table.

#include "store/command_info.hpp"
#include "store/random_source.hpp"

#include <string>
#include <vector>

namespace troupe::kv {

/// The commands used in chaos runs. Replaying the log must reproduce their replies, so this excludes reads
/// that are random or depend on the time. It also excludes blocking commands and those that access keys other
/// than their arguments.
const std::vector<const command_info*>& judged_commands();

/// Expands the syntax in the command table: upper-case tokens are literals, others are placeholders. `[a |
/// b]` is an optional choice, `<a | b>` a required choice, and `[a ...]` a repetition.
class command_maker {
 public:
  explicit command_maker(std::uint64_t seed) : chance_(seed, 0) {}

  /// Returns the command name and arguments. A few percent of the commands are deliberately malformed.
  std::vector<std::string> make(const command_info& row);
  random_source& chance() { return chance_; }

 private:
  void follow(std::string_view syntax);
  void add_word(std::string_view name);
  std::string word_for(std::string_view name);
  std::string word_for_stream(std::string_view name);
  std::string new_id();
  std::string old_id(std::string_view name);
  std::string key();
  std::string integer();
  std::string number();
  std::string bound();

  random_source chance_;
  const command_info* row_ = nullptr;
  std::vector<std::string> words_;
  std::size_t number_of_keys_ = 0; ///< position of `numkeys` in args_; 0 if absent
  std::int64_t times_ = 0;         ///< expiry times generated so far
  std::uint64_t last_id_ = 1;      ///< last generated stream entry id
};

} // namespace troupe::kv
