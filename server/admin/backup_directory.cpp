#include "server/admin/backup_directory.hpp"

#include "actors/disk/durable_paths.hpp"
#include "actors/disk/metadata_file.hpp"
#include "actors/disk/record.hpp"
#include "app/command_line.hpp"
#include "server/admin/entry_summary.hpp"
#include "server/admin/import/progress.hpp"

#include <fmt/format.h>

namespace troupe::admin {

namespace {

recovery::progress_hooks report_to(progress& lines) {
  return {
      [&lines](std::uint64_t bytes) { lines.report([=] { return "Copying: " + format_megabytes(bytes); }); },
      [&lines](std::uint64_t percent) {
        lines.report([=] { return fmt::format("Verifying: {} %", percent); });
      }};
}

/// Writing a log needs more than a mounted bucket offers, which can only write a file once, from start to
/// end. The later errors would not tell why.
void check_can_hold_log(disk::file_system& files, const std::string& directory) {
  const std::string probe = "probe";
  try {
    files.create(probe, 1);
    files.write(probe, 0, "a");
    files.write(probe, 0, "b");
  } catch (const disk::disk_full&) {
    throw;
  } catch (const disk::disk_error& error) {
    throw disk::disk_error(
        fmt::format("{}: cannot resize and overwrite a file there ({}). Mount rclone with --vfs-cache-mode "
                    "writes, or write to a local disk and copy the result",
                    directory, error.what()));
  }
  files.remove(probe);
}

/// These files hold a few fields, and are read whole.
void check_metadata_sizes(const disk::file_system& files) {
  for (const std::string_view name : {backup_manifest::type_name, disk::shutdown_marker::type_name,
                                      std::string_view(disk::identity_name)}) {
    const auto path = files.path_of(std::string(name));
    if (std::error_code error; std::filesystem::file_size(path, error) > 1U << 20U && !error)
      throw disk::disk_error(path + ": is damaged: it exceeds 1 MiB");
  }
}

/// The log of a backup is empty, and each of its segments is read whole. Earlier releases reserved 16 MiB.
void check_log_size(disk::file_system& files) {
  constexpr std::uintmax_t max_bytes = 16U << 20U;
  if (!disk::file_exists(files, backup_manifest::type_name)) // it may be a data directory
    return;
  std::uintmax_t total = 0;
  for (const auto& name : files.list()) {
    std::error_code error;
    if (const auto bytes = std::filesystem::file_size(files.path_of(name), error);
        !error && disk::segment_number(name))
      total += bytes;
    if (total > max_bytes)
      throw disk::disk_error(files.path_of(name) + ": is damaged: the log of the backup exceeds 16 MiB");
  }
}

enum class copy_purpose : unsigned char { backup, restore };

backup_manifest publish_copy(const cluster::backup_header& header, snapshot_writer& data,
                             std::string directory, copy_purpose purpose) {
  while (directory.size() > 1 && directory.ends_with('/'))
    directory.pop_back();
  backup_manifest manifest;
  disk::publish_data_directory(directory, [&](const std::string& staging_dir) {
    disk::output_directory files(staging_dir, disk::posix_file_system::access::exclusive);
    check_can_hold_log(files, directory);
    progress lines;
    manifest = recovery::write_backup(files, header, data, report_to(lines));
    if (purpose == copy_purpose::restore)
      disk::mark_restored(files);
  });
  return manifest;
}

} // namespace

const slot_list* slots_of_backup(const cluster::backup_header& header) {
  return header.shard.value.name.empty() ? nullptr : &header.shard.value.slots;
}

std::string describe_end(const cluster::backup_header& header) {
  const auto index = fmt::format("index {}", header.index.value);
  const std::chrono::milliseconds offset(header.unix_offset_ms);
  return header.time.ms == 0 ? index : fmt::format("{} ({} UTC)", index, format_utc(header.time, offset));
}

std::string describe_backup(const backup_manifest& manifest) {
  const auto* const slots = slots_of_backup(manifest.header);
  return fmt::format("{}: {}, {}checksum {:016x}", describe_end(manifest.header),
                     app::pluralize(manifest.header.keys, "key"),
                     slots != nullptr ? describe_slots(*slots) + ", " : "", manifest.checksum);
}

backup_manifest write_backup(const cluster::backup_header& header, snapshot_writer& data,
                             std::string directory) {
  return publish_copy(header, data, std::move(directory), copy_purpose::backup);
}

backup_manifest restore_backup(const verified_backup& source, std::string directory) {
  return publish_copy(source.manifest.header, *source.data, std::move(directory), copy_purpose::restore);
}

verified_backup verify_backup(const std::string& directory) {
  disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
  check_metadata_sizes(files);
  check_log_size(files);
  progress lines;
  return recovery::verify_backup(files, report_to(lines));
}

} // namespace troupe::admin
