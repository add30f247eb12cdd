#include "testkit/trace/notices.hpp"

#include "protocol/quote.hpp"

#include <fmt/ranges.h>

#include <ranges>

namespace troupe::trace {

std::vector<std::string> warnings_about(const recording& file) {
  std::vector<std::string> warnings;
  if (!file.gap.empty())
    warnings.push_back(file.gap);
  if (!file.complete)
    warnings.push_back(
        file.parse_error.empty()
            ? "no end record: the process was killed or is still running, or its tracing has stopped"
            : file.parse_error);
  return warnings;
}

std::string warning_of_missing_files(const timeline& run) {
  std::vector<std::string> names;
  for (const auto part : std::views::split(missing_members(run.files()), std::string_view(", "))) {
    const std::string id(part.begin(), part.end());
    const auto name = run.member_names().find(id);
    names.push_back(printable(name == run.member_names().end() ? id : name->second));
  }
  return names.empty() ? ""
                       : fmt::format("there is no file of {0}, so {1} state and {1} replies are missing",
                                     fmt::join(names, ", "), names.size() == 1 ? "its" : "their");
}

std::string describe_members(const timeline& run) {
  std::string line;
  for (const auto& [id, name] : run.member_names())
    line += fmt::format("{}{} is {}", line.empty() ? "members: " : ", ", printable(id), printable(name));
  return line;
}

} // namespace troupe::trace
