#include "server/common/option_advice.hpp"

#include "server/store/text/ascii.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <numeric>

namespace troupe::common {

namespace {

std::vector<std::string> option_names(const CLI::App& command, bool is_for_file) {
  std::vector<std::string> names;
  for (const auto* option : command.get_options())
    if (!is_for_file || option->get_configurable())
      names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
  return names;
}

std::string help_command(const CLI::App& command) {
  const auto* const program = command.get_parent();
  return program == nullptr ? fmt::format("`{} --help`", command.get_name())
                            : fmt::format("`{} {} --help`", program->get_name(), command.get_name());
}

} // namespace

std::string in_option_style(std::string_view name) {
  std::string result;
  for (const char letter : name)
    result += letter == '_' ? '-' : static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  return result;
}

std::size_t edit_distance(std::string_view from, std::string_view to) {
  std::vector<std::size_t> row(to.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (const char letter : from) {
    auto diagonal = row.at(0)++;
    for (std::size_t n = 1; n < row.size(); ++n) {
      const auto substitution = diagonal + (letter == to[n - 1] ? 0U : 1U);
      diagonal = row[n];
      row[n] = std::min({substitution, row[n] + 1, row[n - 1] + 1});
    }
  }
  return row.back();
}

std::string closest_word(std::string_view word, const std::vector<std::string>& candidates) {
  constexpr std::size_t max_distance = 2, min_letters = 3;
  if (word.size() < min_letters || candidates.empty())
    return {};
  const auto distance = [word](const std::string& known) {
    return std::min(edit_distance(word, known), known.starts_with(word) ? max_distance : max_distance + 1);
  };
  const auto closest = std::ranges::min_element(candidates, {}, distance);
  return distance(*closest) <= max_distance ? *closest : std::string();
}

const redis_habit* find_habit(std::span<const redis_habit> habits, std::string_view name) {
  for (const auto& habit : habits)
    for (auto names = habit.names; !names.empty();)
      if (const auto known = store::take_until(names, ' ');
          known.ends_with('-') ? name.starts_with(known) : name == known)
        return &habit;
  return nullptr;
}

std::string advise_on_option(const CLI::App& command, std::span<const redis_habit> habits,
                             std::string_view name, std::string_view dashes) {
  auto wanted = in_option_style(name);
  if (constexpr std::string_view variable_prefix = "troupe-"; wanted.starts_with(variable_prefix))
    wanted.erase(0, variable_prefix.size());
  if (const auto* const habit = find_habit(habits, wanted))
    return fmt::format(fmt::runtime(habit->advice), dashes);
  if (const auto known = closest_word(wanted, option_names(command, dashes.empty())); !known.empty())
    return fmt::format("did you mean {}{}?", dashes, known);
  return "see " + help_command(command);
}

std::optional<std::string> find_unknown_word(const CLI::App& command, std::span<const redis_habit> habits) {
  auto unknown = command.remaining();
  std::erase(unknown, "--");
  if (unknown.empty())
    return std::nullopt;
  const auto& first = unknown.front();
  const auto begin = first.find_first_not_of('-');
  if (begin == 0 || begin == first.npos)
    return first;
  // The value may be a password, and a short option needs no separator before it.
  auto option = first.substr(0, first.find('='));
  const auto advice = advise_on_option(command, habits, option.substr(begin), "--");
  if (begin == 1 && option.starts_with("-a"))
    option.resize(2);
  throw app::usage_error(fmt::format("unknown option {}: {}", option, advice));
}

app::usage_error unexpected_argument_error(const CLI::App& command, std::string_view word) {
  return app::usage_error(fmt::format("unexpected argument {}: see {}", word, help_command(command)));
}

} // namespace troupe::common
