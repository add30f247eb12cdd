#include "server/store/command_registry.hpp"

#include "server/store/ascii.hpp"

#include <algorithm>

namespace troupe::store {

command_registry::command_registry(std::vector<const command_info*> rows) {
  std::ranges::sort(rows, {}, &command_info::name);
  for (const auto* const row : rows) {
    const auto top_level_name = row->name.substr(0, row->name.find(' '));
    const bool is_subcommand = top_level_name != row->name;
    const auto [entry, is_new] = top_level_.try_emplace(top_level_name, commands_.size());
    if (is_subcommand && is_new)
      commands_.push_back(&added_containers_.emplace_back(top_level_name, -2, nullptr,
                                                          command_flag::container, no_keys, row->group,
                                                          "subcommand", "A container for subcommands."));
    commands_.push_back(row);
    subcommand_counts_.resize(commands_.size());
    if (is_subcommand)
      ++subcommand_counts_[entry->second];
  }
}

std::span<const command_info* const> command_registry::subcommands(std::size_t index) const {
  return std::span(commands_).subspan(index + 1, subcommand_counts_[index]);
}

std::optional<std::size_t> command_registry::find(std::string_view name) const {
  const auto separator = name.find_first_of(" |");
  const auto found = find_top_level(name.substr(0, separator));
  return found && separator != name.npos ? find_subcommand(*found, name.substr(separator + 1)) : found;
}

std::optional<std::size_t> command_registry::find(std::span<const std::string_view> args) const {
  const auto found = args.empty() ? std::nullopt : find_top_level(args[0]);
  return found && args.size() > 1 ? find_subcommand(*found, args[1]).value_or(*found) : found;
}

std::optional<std::size_t> command_registry::find_top_level(std::string_view name) const {
  const auto found = top_level_.find(name);
  return found == top_level_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<std::size_t> command_registry::find_subcommand(std::size_t container,
                                                             std::string_view name) const {
  for (auto index = container + 1; index <= container + subcommand_counts_[container]; ++index)
    if (equals_ignore_case(commands_[index]->name.substr(commands_[container]->name.size() + 1), name))
      return index;
  return std::nullopt;
}

std::size_t command_registry::name_hash::operator()(std::string_view name) const {
  std::array<char, 32> upper{}; // longer than any name, and it bounds the work for an unknown one
  const auto prefix = name.substr(0, upper.size());
  std::ranges::transform(prefix, upper.begin(), ascii_upper);
  return std::hash<std::string_view>{}({upper.data(), prefix.size()});
}

bool command_registry::name_equal::operator()(std::string_view left, std::string_view right) const {
  return equals_ignore_case(left, right);
}

} // namespace troupe::store
