#include "app/server_tools.hpp"

#include "app/command_line.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fstream>
#include <unistd.h>

namespace troupe::app {

namespace {

constexpr std::string_view server_tools = "troupe-server-tools";

/// A pipe cannot be inspected without consuming it.
bool may_be_server_trace(const std::string& path) {
  std::error_code error;
  if (path == "-" || std::filesystem::is_other(path, error))
    return true;
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);)
    if (line.find(R"("peer_network")") != line.npos || line.find(R"("request_batch")") != line.npos)
      return true;
  return false;
}

} // namespace

void hand_over_to_server_tools() {
  std::error_code error;
  const auto self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (error || self.filename() == server_tools)
    return;
  const auto tools = self.parent_path() / server_tools;
  std::vector<std::string> arguments;
  std::ifstream command_line("/proc/self/cmdline");
  for (std::string argument; std::getline(command_line, argument, '\0');)
    arguments.push_back(argument);
  if (arguments.empty())
    return;
  arguments.front() = program_name(); // selects the program
  std::vector<char*> argv;
  for (auto& argument : arguments)
    argv.push_back(argument.data());
  argv.push_back(nullptr);
  ::execv(tools.c_str(), argv.data());
}

void require_server_tools(std::string_view feature) {
  hand_over_to_server_tools();
  throw usage_error(
      fmt::format("{} needs {} in the directory of this program; `scripts/run chaos --server` builds it",
                  feature, server_tools));
}

void hand_over_server_traces(const std::vector<std::string>& paths) {
  if (std::ranges::any_of(paths, may_be_server_trace))
    hand_over_to_server_tools();
}

} // namespace troupe::app
