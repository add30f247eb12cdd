#include "server/admin/import/command_keys.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"

#include <algorithm>

namespace troupe::admin {

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> choices) {
  return std::ranges::any_of(choices,
                             [word](auto choice) { return store::equals_ignore_case(word, choice); });
}

bool is_rejection(std::string_view error) {
  return is_one_of(error.substr(0, error.find(' ')), {"ERR", "WRONGTYPE", "NOGROUP", "BUSYGROUP",
                                                      "INVALIDOBJ", "NOSCRIPT", "EXECABORT", "CROSSSLOT"});
}

std::optional<command_keys> keys_of(const replicated_command& command) {
  command_keys keys;
  if (auto destination = destination_of(command)) {
    (command.args[0] == "COPY" ? keys.read : keys.written).push_back({command.database, command.args[1]});
    keys.written.push_back(std::move(*destination));
    return keys;
  }
  const std::vector<std::string_view> views(command.args.begin(), command.args.end());
  const std::span<const std::string_view> args(views);
  const auto* const info = store::find_command(args);
  if (!store::validate_command(info, args).empty())
    return std::nullopt;
  for (const auto& key : store::find_keys(*info, args))
    if (!intersects(key.flags, store::key_flag::not_key))
      (intersects(key.flags, store::key_flag::RO) ? keys.read : keys.written)
          .push_back({command.database, command.args[key.position]});
  return keys;
}

/// PFCOUNT is replicated because it caches its result in the value.
bool is_write(const arg_list& args) {
  return !is_one_of(args[0],
                    {"PING", "REPLCONF", "MULTI", "EXEC", "PUBLISH", "SPUBLISH", "SCRIPT", "PFCOUNT"});
}

bool replaces_keys(const arg_list& args) {
  if (args[0] == "SET")
    return args.size() == 3 || (args.size() == 5 && args[3] == "PXAT");
  return is_one_of(args[0], {"DEL", "UNLINK"}) || (args[0] == "RESTORE" && args.size() > 3);
}

std::optional<key_name> destination_of(const replicated_command& command) {
  const auto& args = command.args;
  if (args.size() < 3 || !is_one_of(args[0], {"RENAME", "RENAMENX", "COPY", "MOVE"}))
    return std::nullopt;
  if (args[0] == "MOVE")
    return key_name{parse_unsigned(args[2]).value_or(0), args[1]};
  key_name destination{command.database, args[2]};
  for (std::size_t n = 3; n + 1 < args.size(); ++n)
    if (is_one_of(args[n], {"DB"}))
      destination.database = parse_unsigned(args[n + 1]).value_or(0);
  return destination;
}

std::optional<std::pair<std::uint64_t, std::uint64_t>> swapped_databases(const arg_list& args) {
  if (args[0] != "SWAPDB" || args.size() != 3)
    return std::nullopt;
  return std::pair(parse_unsigned(args[1]).value_or(0), parse_unsigned(args[2]).value_or(0));
}

} // namespace troupe::admin
