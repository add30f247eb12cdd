#include "store/commands.hpp"

#include "store/numbers.hpp"
#include "store/words.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <optional>
#include <unordered_map>

namespace troupe::kv {

namespace {

constexpr std::size_t longest_name = 32;

struct case_insensitive_hash {
  std::size_t operator()(std::string_view name) const {
    std::array<char, longest_name> upper{};
    const auto size = std::min(name.size(), upper.size());
    std::ranges::transform(name.substr(0, size), upper.begin(), capital);
    return std::hash<std::string_view>{}({upper.data(), size});
  }
};

struct case_insensitive_equal {
  bool operator()(std::string_view left, std::string_view right) const { return is_same_word(left, right); }
};

class command_table {
 public:
  struct place {
    const command_info* row;
    bool has_subcommands;
  };

  command_table() {
    for (const auto rows :
         {internal_commands(), key_commands(), expiry_commands(), string_commands(), bitmap_commands(),
          hyperloglog_commands(), list_commands(), hash_commands(), set_commands(), sorted_set_commands(),
          combining_commands(), sorting_commands(), stream_commands(), stream_read_commands(),
          stream_group_commands(), stream_info_commands(), scripting_commands(), function_commands(),
          publishing_commands()})
      for (const auto& row : rows)
        rows_.push_back(&row);
    std::sort(rows_.begin(), rows_.end(), [](auto* a, auto* b) { return a->name < b->name; });
    for (std::size_t n = 0; n < rows_.size(); ++n) {
      const auto name = rows_[n]->name;
      const auto next = n + 1 < rows_.size() ? rows_[n + 1]->name : std::string_view();
      by_name_.emplace(name, place{rows_[n], next.starts_with(name) && next[name.size()] == ' '});
    }
  }

  /// Sorted by name.
  const std::vector<const command_info*>& rows() const { return rows_; }

  /// Returns null if not found.
  const place* find(std::string_view name) const {
    if (name.size() > longest_name)
      return nullptr;
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? nullptr : &found->second;
  }
  const place* find(std::string_view name, std::string_view subcommand) const {
    if (name.size() + subcommand.size() >= longest_name)
      return nullptr;
    return find(std::string(name).append(1, ' ').append(subcommand));
  }

 private:
  std::vector<const command_info*> rows_;
  std::unordered_map<std::string_view, place, case_insensitive_hash, case_insensitive_equal> by_name_;
};

const command_table& table() {
  static const command_table all;
  return all;
}

} // namespace

const std::vector<const command_info*>& all_commands() { return table().rows(); }

const command_info* find_command(std::string_view name) {
  const auto* const found = table().find(name);
  return found ? found->row : nullptr;
}

const command_info* find_command(std::span<const std::string_view> words) {
  const auto* const found = words.empty() ? nullptr : table().find(words[0]);
  if (!found)
    return nullptr;
  const auto* const inner =
      found->has_subcommands && words.size() > 1 ? table().find(words[0], words[1]) : nullptr;
  return inner ? inner->row : found->row;
}

namespace {

std::vector<std::size_t> keys_of_streams(std::span<const std::string_view> words) {
  const auto first = locate_stream_options(words).first_key;
  std::vector<std::size_t> places(first == 0 ? 0 : (words.size() - first) / 2);
  std::iota(places.begin(), places.end(), first);
  return places;
}

/// The position of the value of SORT's last STORE option.
std::optional<std::size_t> sort_destination(std::span<const std::string_view> args) {
  std::optional<std::size_t> destination;
  for (std::size_t n = 2; n + 1 < args.size(); ++n) {
    if (is_same_word(args[n], "STORE"))
      destination = ++n;
    else if (is_same_word(args[n], "BY") || is_same_word(args[n], "GET"))
      ++n;
    else if (is_same_word(args[n], "LIMIT"))
      n += 2;
  }
  return destination;
}

} // namespace

std::vector<std::size_t> keys_of(const command_info& row, std::span<const std::string_view> words) {
  const auto [first, last, step, has_destination] = row.keys;
  std::vector<std::size_t> places;
  if (first == 0)
    return places;
  auto begin = static_cast<std::size_t>(first);
  if (row.has_keys_behind_streams)
    return keys_of_streams(words);
  auto end =
      last < 0 ? words.size() - static_cast<std::size_t>(-last) + 1 : static_cast<std::size_t>(last) + 1;
  if (row.has_numbered_keys) {
    const auto count = begin < words.size() ? parse_integer(words[begin]) : std::nullopt;
    ++begin;
    if (!count || *count < 1 || static_cast<std::size_t>(*count) > words.size() - begin)
      return places;
    end = begin + static_cast<std::size_t>(*count);
  }
  if (has_destination)
    places.push_back(1);
  for (auto n = begin; n < std::min(end, words.size()); n += static_cast<std::size_t>(step))
    places.push_back(n);
  if (const auto destination = row.name == "SORT" ? sort_destination(words) : std::nullopt)
    places.push_back(*destination);
  return places;
}

namespace {

std::string shown_name(std::string name) {
  for (char& c : name)
    c = c == ' ' ? '|' : c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return name;
}

} // namespace

std::string shown_name(const command_info& row) { return shown_name(std::string(row.name)); }

std::vector<std::string> help(std::string_view container) {
  std::vector<std::string> lines{fmt::format("{} <subcommand> [<arg> ...]. Subcommands are:", container)};
  for (const auto* const row : all_commands())
    if (row->name.starts_with(container) && row->name.substr(container.size()).starts_with(' ')) {
      lines.push_back(fmt::format("{} {}", row->name.substr(container.size() + 1), row->arguments));
      lines.push_back(fmt::format("    {}", row->summary));
    }
  return lines;
}

std::string complaint(const command_info* row, std::span<const std::string_view> words) {
  if (!row) {
    constexpr std::size_t most_shown = 128;
    std::string arguments;
    for (std::size_t n = 1; n < words.size() && arguments.size() < most_shown; ++n)
      arguments += fmt::format("'{}' ", words[n].substr(0, most_shown - arguments.size()));
    return fmt::format("ERR unknown command '{}', with args beginning with: {}",
                       words.empty() ? "" : words[0].substr(0, most_shown), arguments);
  }
  const auto wanted = static_cast<std::size_t>(std::abs(row->arity));
  if (row->arity > 0 ? words.size() != wanted : words.size() < wanted)
    // All containers share one HELP entry, so take the container name from the request.
    return fmt::format("ERR wrong number of arguments for '{}' command",
                       row->name == "HELP" ? shown_name(fmt::format("{} HELP", words[0])) : shown_name(*row));
  return {};
}

} // namespace troupe::kv
