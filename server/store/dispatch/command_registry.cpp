#include "server/store/dispatch/command_registry.hpp"

#include "server/store/text/ascii.hpp"

#include <algorithm>
#include <bit>

namespace troupe::store {

command_registry::command_registry(std::vector<const command_info*> rows)
    : top_level_(std::bit_ceil(2 * rows.size() + 1), free_slot) {
  std::ranges::sort(rows, {}, &command_info::name);
  for (const auto* const row : rows) {
    const auto top_level_name = row->name.substr(0, row->name.find(' '));
    const bool is_subcommand = top_level_name != row->name;
    auto& top_level = top_level_[slot_of(top_level_name)];
    const bool is_new = top_level == free_slot;
    if (is_new)
      top_level = commands_.size();
    if (is_subcommand && is_new)
      commands_.push_back(&added_containers_.emplace_back(top_level_name, -2, nullptr,
                                                          command_flag::container, no_keys, row->group,
                                                          "subcommand", "A container for subcommands."));
    commands_.push_back(row);
    subcommand_counts_.resize(commands_.size());
    if (is_subcommand)
      ++subcommand_counts_[top_level];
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
  const bool has_subcommand = found && subcommand_counts_[*found] > 0 && args.size() > 1;
  return has_subcommand ? find_subcommand(*found, args[1]).value_or(*found) : found;
}

std::optional<std::size_t> command_registry::find_top_level(std::string_view name) const {
  const auto index = top_level_[slot_of(name)];
  return index == free_slot ? std::nullopt : std::optional(index);
}

std::optional<std::size_t> command_registry::find_subcommand(std::size_t container,
                                                             std::string_view name) const {
  for (auto index = container + 1; index <= container + subcommand_counts_[container]; ++index)
    if (equals_ignore_case(commands_[index]->name.substr(commands_[container]->name.size() + 1), name))
      return index;
  return std::nullopt;
}

std::size_t command_registry::slot_of(std::string_view name) const {
  constexpr std::size_t max_hashed_bytes = 32; // longer than any name; it bounds the work for an unknown one
  constexpr unsigned case_bit = 'a' - 'A';
  constexpr std::uint64_t golden_ratio = 0x9E37'79B9'7F4A'7C15;
  std::uint64_t hash = 0;
  for (const char ch : name.substr(0, max_hashed_bytes))
    hash = (hash + (static_cast<unsigned char>(ch) | case_bit)) * golden_ratio;
  const auto mask = top_level_.size() - 1;
  auto slot = (hash >> 40U) & mask;
  while (top_level_[slot] != free_slot && !equals_ignore_case(commands_[top_level_[slot]]->name, name))
    slot = (slot + 1) & mask;
  return slot;
}

} // namespace troupe::store
