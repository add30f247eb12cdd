#include "server/app/admin_commands.hpp"

#include "app/command_line.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

namespace troupe::app {

namespace {

/// A path, or the bare name, which execvp() looks up in PATH.
std::string admin_program() {
  constexpr auto name = "troupe-admin";
  std::error_code error;
  const auto beside = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename(name);
  return std::filesystem::exists(beside, error) ? beside.string() : name;
}

} // namespace

void forward_admin_command(int argc, char** argv) {
  const std::string_view command = argc > 1 ? argv[1] : "";
  if (std::ranges::find(admin_commands, command) == admin_commands.end())
    return;
  // Unlike fmt::print(), this does not throw if standard error is full or closed.
  std::fputs(fmt::format("troupe-server: {0} has moved: use `troupe-admin {0}`\n", command).c_str(), stderr);
  auto program = admin_program();
  argv[0] = program.data();
  ::execvp(program.c_str(), argv);
  if (errno != ENOENT)
    throw usage_error(fmt::format("cannot run {}: {}", program, std::strerror(errno)));
  throw usage_error("troupe-admin is neither in this program's directory nor in PATH. The package and the "
                    "tarball contain it; in a source tree, `scripts/run admin` builds it");
}

} // namespace troupe::app
