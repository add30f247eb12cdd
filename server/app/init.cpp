#include "server/app/init.hpp"

#include "actors/disk/disk_log.hpp"
#include "actors/disk/durable_paths.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "app/command_line.hpp"
#include "server/app/identity.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

struct init_arguments {
  std::string directory;
};

int run_init(const init_arguments& arguments) {
  if (!disk::is_absent_or_empty(arguments.directory))
    throw usage_error(fmt::format("{} is not empty", arguments.directory));
  disk::posix_file_system files(arguments.directory, disk::posix_file_system::access::exclusive);
  const disk::disk_log log(files, bootstrap_identity());
  fmt::print("To use it: troupe-server --data {}\n", arguments.directory);
  return 0;
}

} // namespace

void add_init_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<init_arguments>();
  auto* command = app.add_subcommand("init", "Initializes the data directory of a new cluster and exits");
  command->add_option("DIR", arguments->directory, "an empty directory, or one that does not exist yet")
      ->required();
  command->footer(
      "A service or container can then always start with the same arguments, without --bootstrap.");
  command->callback([arguments, &status] { status = run_init(*arguments); });
}

} // namespace troupe::app
