#pragma once

#include <string>
#include <string_view>

namespace troupe::store {

/// The dispatcher turns it into an error reply. A handler throws it before it modifies anything, unless a
/// limit is exceeded: then the trial reverts the whole request.
struct command_error {
  std::string message; ///< starts with an error code, such as ERR
  bool is_over_limit = false;

  static command_error wrong_type() {
    return {"WRONGTYPE Operation against a key holding the wrong kind of value"};
  }
  static command_error syntax() { return {"ERR syntax error"}; }
  static command_error not_an_integer() { return {"ERR value is not an integer or out of range"}; }
  static command_error not_a_float() { return {"ERR value is not a valid float"}; }
  static command_error out_of_range() { return {"ERR index out of range"}; }
  static command_error no_such_key() { return {"ERR no such key"}; }
  static command_error wrong_arity(std::string_view name);
  static command_error unknown_subcommand(std::string_view container, std::string_view subcommand);
};

} // namespace troupe::store
