#include "app/server/new_store.hpp"

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/durable_paths.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "app/command_line.hpp"
#include "app/server/identity.hpp"

#include <fmt/format.h>

namespace troupe::app {

int make_store(int argc, char** argv) {
  std::string directory;
  CLI::App app("Makes an empty store, and ends. A service or a container can then start with the same "
               "arguments every time.",
               "troupe-server new");
  app.add_option("DIR", directory, "an empty directory, or one that does not exist yet")->required();
  if (!read_arguments(app, argc, argv))
    return 0;
  if (!disk::is_absent_or_empty(directory))
    throw usage_error(fmt::format("{} is not empty", directory));
  disk::real_files files(directory, disk::real_files::access::own);
  const disk::disk_log log(files, found_cluster());
  fmt::print("To use it: troupe-server --data {}\n", directory);
  return 0;
}

} // namespace troupe::app
