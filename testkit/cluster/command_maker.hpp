#pragma once
// Makes commands out of what the table says about them.

#include "store/command_info.hpp"
#include "store/random_source.hpp"

#include <string>
#include <vector>

namespace troupe::kv {

/// Those for chaos: whoever replays the log has to come to the same answers, so neither chance nor the time
/// of reading may decide them; and they leave alone what has other names than the keys that are made up here.
/// Whoever says them expects an answer, so none of them waits.
const std::vector<const command_info*>& judged_commands();

/// Follows the syntax in `command_info::arguments`: words in capitals stand for themselves, others for
/// something of that name; `[a | b]` is left out or one of these, `<a | b>` is one of these, and `[a ...]`
/// comes any number of times.
class command_maker {
 public:
  explicit command_maker(std::uint64_t seed) : chance_(seed, 0) {}

  /// Now and then with a mistake in it.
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
  std::size_t number_of_keys_ = 0; ///< the place of `numkeys`; 0: there is none
  std::int64_t times_ = 0;         ///< that were made
  std::uint64_t last_id_ = 1;      ///< of an entry of a stream
};

} // namespace troupe::kv
