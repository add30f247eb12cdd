// Prints a command. It is apart from command.cpp, because the printer of typed commands depends on that.

#include "protocol/command.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"

#include <algorithm>

namespace troupe {

std::string to_string(const command& cmd) {
  if (auto named = typed::print(cmd))
    return std::move(*named);
  const auto is_plain = [](char ch) { return ch > ' ' && ch <= '~' && ch != '"' && ch != '\\'; };
  std::string line;
  for (std::size_t n = 0; n < cmd.size(); ++n) {
    const auto arg = cmd[n];
    if (n > 0)
      line += ' ';
    if (!arg.empty() && std::all_of(arg.begin(), arg.end(), is_plain))
      line += arg;
    else
      line += '"' + escape(arg) + '"';
  }
  return line;
}

} // namespace troupe
