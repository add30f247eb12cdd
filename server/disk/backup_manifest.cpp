#include "server/disk/backup_manifest.hpp"

#include "actors/disk/metadata_file.hpp"

#include <fmt/format.h>

namespace troupe::disk {

std::optional<backup_manifest> read_manifest(file_system& files) {
  const auto manifest = without_advice([&] { return read_metadata<backup_manifest>(files); });
  if (manifest && !manifest->is_complete)
    throw disk_error(files.path_of("") + ": is an incomplete backup");
  return manifest;
}

void mark_restored(file_system& files) { replace_file(files, restored_file, ""); }

std::string new_cluster_name(file_system& files) { return fmt::format("{:016x}", files.random_key()); }

} // namespace troupe::disk
