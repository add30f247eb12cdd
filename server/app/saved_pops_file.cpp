#include "server/app/saved_pops_file.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"

#include <fmt/format.h>

namespace troupe::app {

std::optional<router::saved_pops> load_pops(const std::string& directory, const actors::host& host) {
  try {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    return disk::read_metadata<router::saved_pops>(files);
  } catch (const disk::disk_error& error) {
    host.log(actors::log_level::warning, fmt::format("cannot read the undelivered pops: {}", error.what()));
    return std::nullopt;
  }
}

void save_pops(const std::string& directory, const std::optional<router::saved_pops>& pops,
               const actors::host& host) {
  try {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    if (pops)
      disk::write_metadata(files, *pops);
    else if (const std::string name(router::saved_pops::type_name); disk::file_exists(files, name))
      files.remove(name);
  } catch (const disk::disk_error& error) {
    host.log(actors::log_level::warning, fmt::format("cannot save the undelivered pops: {}", error.what()));
  }
}

} // namespace troupe::app
