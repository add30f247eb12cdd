#include "server/resp/monitoring/slow_log.hpp"

#include <fmt/format.h>

namespace troupe::resp {

std::vector<std::string> abbreviate_command(std::span<const std::string_view> args) {
  constexpr std::size_t max_count = 32;
  constexpr std::size_t max_bytes = 128;
  const auto shown = args.size() > max_count ? max_count - 1 : args.size();
  std::vector<std::string> result;
  for (const auto arg : args.first(shown))
    result.push_back(arg.size() > max_bytes ? fmt::format("{}... ({} more bytes)", arg.substr(0, max_bytes),
                                                          arg.size() - max_bytes)
                                            : std::string(arg));
  if (shown < args.size())
    result.push_back(fmt::format("... ({} more arguments)", args.size() - shown));
  return result;
}

} // namespace troupe::resp
