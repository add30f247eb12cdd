#include "server/store/dispatch/commands.hpp"

#include "server/store/dispatch/command_registry.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <optional>

namespace troupe::store {

namespace {

std::vector<const command_info*> store_rows() {
  std::vector<const command_info*> rows;
  for (const auto table :
       {key_commands(),         expiry_commands(),    string_commands(),      bitmap_commands(),
        hyperloglog_commands(), list_commands(),      hash_commands(),        hash_expiry_commands(),
        geo_commands(),         set_commands(),       sorted_set_commands(),  set_operation_commands(),
        sort_commands(),        stream_commands(),    stream_read_commands(), stream_group_commands(),
        stream_info_commands(), scripting_commands(), function_commands(),    pubsub_commands(),
        dump_commands(),        acl_user_commands()})
    for (const auto& info : table)
      rows.push_back(&info);
  return rows;
}

const command_registry& registry() {
  static const command_registry instance(store_rows());
  return instance;
}

const command_info* command_at(std::optional<std::size_t> index) {
  return index ? registry().commands()[*index] : nullptr;
}

} // namespace

const std::vector<const command_info*>& all_commands() { return registry().commands(); }

const command_info* find_command(std::string_view name) { return command_at(registry().find(name)); }

const command_info* find_command(std::span<const std::string_view> args) {
  return command_at(registry().find(args));
}

std::vector<key_reference> find_keys(const command_info& info, std::span<const std::string_view> args) {
  return info.custom_key_finder ? info.custom_key_finder(args) : match_key_specs(info.keys, args);
}

std::vector<std::size_t> key_positions(const command_info& info, std::span<const std::string_view> args) {
  std::vector<std::size_t> positions;
  for (const auto& key : find_keys(info, args))
    positions.push_back(key.position);
  return positions;
}

namespace {

std::string display_name(std::string name) {
  for (char& ch : name)
    ch = ch == ' ' ? '|' : ch >= 'A' && ch <= 'Z' ? static_cast<char>(ch - 'A' + 'a') : ch;
  return name;
}

} // namespace

std::string display_name(const command_info& info) { return display_name(std::string(info.name)); }

std::vector<std::string> help_lines(std::string_view container) {
  std::vector<std::string> lines{fmt::format("{} <subcommand> [<arg> ...]. Subcommands are:", container)};
  for (const auto* const info : registry().subcommands(registry().find(container).value())) {
    lines.push_back(fmt::format("{} {}", info->name.substr(container.size() + 1), info->arguments));
    lines.push_back(fmt::format("    {}", info->summary));
  }
  return lines;
}

std::string validate_command(const command_info* info, std::span<const std::string_view> args) {
  if (!info) {
    constexpr std::size_t max_quoted_bytes = 128;
    std::string arguments;
    for (std::size_t n = 1; n < args.size() && arguments.size() < max_quoted_bytes; ++n)
      arguments += fmt::format("'{}' ", args[n].substr(0, max_quoted_bytes - arguments.size()));
    return fmt::format("ERR unknown command '{}', with args beginning with: {}",
                       args.empty() ? "" : args[0].substr(0, max_quoted_bytes), arguments);
  }
  const auto required = static_cast<std::size_t>(std::abs(info->arity));
  if (info->arity > 0 ? args.size() != required : args.size() < required)
    // All containers share one HELP entry, so take the container name from the request.
    return fmt::format("ERR wrong number of arguments for '{}' command",
                       info->has(command_flag::shared_row) ? display_name(fmt::format("{} HELP", args[0]))
                                                           : display_name(*info));
  return {};
}

} // namespace troupe::store
