#pragma once
// Generates requests that try to use far more memory or time than their size suggests.

#include "protocol/random_source.hpp"
#include "server/store/dispatch/command_info.hpp"

#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::testkit {

/// Draws from the whole table of store commands, and combines long keys and names, repeated options and keys,
/// huge counts and offsets, long transactions and looping scripts. Equal seeds yield equal requests.
class amplifying_requests {
 public:
  using arguments = std::vector<std::string>;

  /// The approximate limit for the encoded size of one result of `next()`.
  static constexpr std::size_t max_request_bytes = 1 << 20;

  explicit amplifying_requests(std::uint64_t seed);
  /// Takes its choices from a fuzzer's input, and from a fixed seed once that is used up.
  explicit amplifying_requests(std::span<const std::uint8_t> choices);

  /// Leaves out the commands that flush, or that change anything outside the selected database, so that the
  /// requests can share a server with other clients.
  void stay_in_database();
  /// Whether some of the fuzzer's input is unused.
  bool has_choices() const { return !choices_.empty(); }

  /// Commands that create a few megabytes of data of every type, under the keys that `next()` uses. They do
  /// not depend on the seed.
  std::vector<arguments> population();
  /// One command, or several that the caller sends between MULTI and EXEC. Some are malformed on purpose.
  std::vector<arguments> next();

 private:
  std::uint64_t choose(std::uint64_t bound);
  std::string choose_from(std::initializer_list<std::string_view> texts);
  std::size_t choose_repetitions();

  arguments command();
  arguments expand(const store::command_info& info, std::string_view syntax);
  arguments with_repeated_option(const store::command_info& info, std::string_view syntax);
  arguments looping_script();
  std::vector<arguments> repeated_command();
  std::vector<arguments> mixed_transaction();

  std::optional<std::string> argument(const store::command_info& info, std::string_view placeholder);
  std::optional<std::string> stream_argument(const store::command_info& info, std::string_view placeholder);
  std::optional<std::string> number(const store::command_info& info, std::string_view placeholder);
  std::string key(const store::command_info& info);
  std::string element();

  random_source rng_;
  std::vector<std::uint8_t> choices_; ///< The unused input of the fuzzer, with the next byte last.
  std::vector<const store::command_info*> commands_;
  bool stays_in_database_ = false;
  std::size_t command_bytes_ = 0; ///< The size of the arguments chosen so far for the current command.
};

} // namespace troupe::testkit
