#include "store/commands.hpp"

#include "store/ascii.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <optional>
#include <unordered_map>

namespace troupe::store {

namespace {

constexpr std::size_t max_name_length = 32;

struct case_insensitive_hash {
  std::size_t operator()(std::string_view name) const {
    std::array<char, max_name_length> upper{};
    const auto size = std::min(name.size(), upper.size());
    std::ranges::transform(name.substr(0, size), upper.begin(), ascii_upper);
    return std::hash<std::string_view>{}({upper.data(), size});
  }
};

struct case_insensitive_equal {
  bool operator()(std::string_view left, std::string_view right) const {
    return equals_ignore_case(left, right);
  }
};

class command_registry {
 public:
  struct registration {
    const command_info* info;
    bool has_subcommands;
  };

  command_registry() {
    for (const auto definitions :
         {internal_commands(), key_commands(), expiry_commands(), string_commands(), bitmap_commands(),
          hyperloglog_commands(), list_commands(), hash_commands(), set_commands(), sorted_set_commands(),
          set_operation_commands(), sort_commands(), stream_commands(), stream_read_commands(),
          stream_group_commands(), stream_info_commands(), scripting_commands(), function_commands(),
          pubsub_commands()})
      for (const auto& info : definitions)
        commands_.push_back(&info);
    std::sort(commands_.begin(), commands_.end(), [](auto* a, auto* b) { return a->name < b->name; });
    for (std::size_t n = 0; n < commands_.size(); ++n) {
      const auto name = commands_[n]->name;
      const auto next = n + 1 < commands_.size() ? commands_[n + 1]->name : std::string_view();
      by_name_.emplace(name, registration{commands_[n], next.starts_with(name) && next[name.size()] == ' '});
    }
  }

  /// Sorted by name.
  const std::vector<const command_info*>& commands() const { return commands_; }

  /// Returns null if not found.
  const registration* find(std::string_view name) const {
    if (name.size() > max_name_length)
      return nullptr;
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? nullptr : &found->second;
  }
  const registration* find(std::string_view name, std::string_view subcommand) const {
    if (name.size() + subcommand.size() >= max_name_length)
      return nullptr;
    return find(std::string(name).append(1, ' ').append(subcommand));
  }

 private:
  std::vector<const command_info*> commands_;
  std::unordered_map<std::string_view, registration, case_insensitive_hash, case_insensitive_equal> by_name_;
};

const command_registry& registry() {
  static const command_registry instance;
  return instance;
}

} // namespace

const std::vector<const command_info*>& all_commands() { return registry().commands(); }

const command_info* find_command(std::string_view name) {
  const auto* const found = registry().find(name);
  return found ? found->info : nullptr;
}

const command_info* find_command(std::span<const std::string_view> args) {
  const auto* const found = args.empty() ? nullptr : registry().find(args[0]);
  if (!found)
    return nullptr;
  const auto* const subcommand =
      found->has_subcommands && args.size() > 1 ? registry().find(args[0], args[1]) : nullptr;
  return subcommand ? subcommand->info : found->info;
}

namespace {

std::vector<std::size_t> stream_key_positions(std::span<const std::string_view> args) {
  const auto first = locate_stream_options(args).first_key;
  std::vector<std::size_t> positions(first == 0 ? 0 : (args.size() - first) / 2);
  std::iota(positions.begin(), positions.end(), first);
  return positions;
}

/// The position of the value of SORT's last STORE option.
std::optional<std::size_t> sort_destination(std::span<const std::string_view> args) {
  std::optional<std::size_t> destination;
  for (std::size_t n = 2; n + 1 < args.size(); ++n) {
    if (equals_ignore_case(args[n], "STORE"))
      destination = ++n;
    else if (equals_ignore_case(args[n], "BY") || equals_ignore_case(args[n], "GET"))
      ++n;
    else if (equals_ignore_case(args[n], "LIMIT"))
      n += 2;
  }
  return destination;
}

} // namespace

std::vector<std::size_t> key_positions(const command_info& info, std::span<const std::string_view> args) {
  const auto [first, last, step, has_destination] = info.keys;
  std::vector<std::size_t> positions;
  if (first == 0)
    return positions;
  auto begin = static_cast<std::size_t>(first);
  if (info.has_stream_keys)
    return stream_key_positions(args);
  auto end =
      last < 0 ? args.size() - static_cast<std::size_t>(-last) + 1 : static_cast<std::size_t>(last) + 1;
  if (info.has_numkeys) {
    const auto count = begin < args.size() ? parse_integer(args[begin]) : std::nullopt;
    ++begin;
    if (!count || *count < 1 || static_cast<std::size_t>(*count) > args.size() - begin)
      return positions;
    end = begin + static_cast<std::size_t>(*count);
  }
  if (has_destination)
    positions.push_back(1);
  for (auto n = begin; n < std::min(end, args.size()); n += static_cast<std::size_t>(step))
    positions.push_back(n);
  if (const auto destination = info.name == "SORT" ? sort_destination(args) : std::nullopt)
    positions.push_back(*destination);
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
  for (const auto* const info : all_commands())
    if (info->name.starts_with(container) && info->name.substr(container.size()).starts_with(' ')) {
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
                       info->name == "HELP" ? display_name(fmt::format("{} HELP", args[0]))
                                            : display_name(*info));
  return {};
}

} // namespace troupe::store
