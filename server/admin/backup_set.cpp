#include "server/admin/backup_set.hpp"

#include "actors/disk/durable_paths.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "actors/system/parallel.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "server/admin/backup_download.hpp"
#include "server/admin/import/server_group.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <thread>

namespace troupe::admin {

namespace {

using download_list = std::vector<std::unique_ptr<backup_download>>;

std::string shard_directory(const std::string& set, std::size_t number) {
  return std::filesystem::path(set) / shard_directory_name(number);
}

/// Empty if the backups cover every slot once.
std::string find_set_flaw(const std::vector<cluster::backup_header>& headers) {
  slot_list covered;
  for (const auto& header : headers) {
    const auto* const slots = slots_of_backup(header);
    if (slots == nullptr)
      return "one of the backups is not that of a shard";
    covered.insert(covered.end(), slots->begin(), slots->end());
  }
  const auto coverage = find_coverage(covered);
  if (!coverage.missing.empty())
    return "no backup has " + describe_slots(coverage.missing);
  return coverage.repeated.empty() ? "" : "several backups have " + describe_slots(coverage.repeated);
}

/// A header arrives as soon as its node has taken a view, so an attempt that a move has spoilt copies no
/// data.
download_list open_covering_downloads(const endpoint& node) {
  constexpr int max_attempts = 40;
  for (int attempt = 1;; ++attempt) {
    const server_group shards(node);
    if (shards.kind != server_kind::troupe_shards)
      throw std::runtime_error(node.address +
                               " holds a shard, but INFO does not list the others: check that the user may "
                               "run it, and that the node has --topology sharded");
    auto downloads = run_concurrently(shards.owners.size(), [&shards](std::size_t n) {
      return std::make_unique<backup_download>(shards.owners[n].node);
    });
    std::vector<cluster::backup_header> headers;
    headers.reserve(downloads.size());
    for (const auto& download : downloads)
      headers.push_back(download->header());
    const auto flaw = find_set_flaw(headers);
    if (flaw.empty())
      return downloads;
    if (attempt == max_attempts)
      throw std::runtime_error(fmt::format("{}: {}, after {} attempts. Back up when no slot is moving: see "
                                           "troupe-admin status",
                                           node.address, flaw, attempt));
    if (attempt == 1)
      app::print(stderr, "A slot is moving: {}. Trying again.\n", flaw);
    downloads.clear();
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
}

/// An absent directory gets its name only when it is complete. An existing one may be a mount point, so it is
/// filled in place: if the process is killed, it lacks slots, and fails the verification.
void publish_set(std::string directory, std::size_t count,
                 const std::function<void(const std::string&)>& populate) {
  while (directory.size() > 1 && directory.ends_with('/'))
    directory.pop_back();
  if (!std::filesystem::exists(directory))
    return disk::publish_data_directory(directory, [&populate](const std::string& staging_dir) {
      disk::create_private_directories(staging_dir);
      const disk::posix_file_system locked(staging_dir, disk::posix_file_system::access::exclusive);
      populate(staging_dir);
    });
  const disk::posix_file_system locked(directory, disk::posix_file_system::access::exclusive);
  try {
    populate(directory);
  } catch (...) {
    std::error_code ignored;
    for (std::size_t n = 0; n < count; ++n)
      std::filesystem::remove_all(shard_directory(directory, n), ignored);
    throw;
  }
}

/// The highest number of a backup in the directory, plus one.
std::size_t count_backups(const std::string& directory) {
  constexpr std::string_view prefix = "shard-";
  std::size_t count = 0;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(directory, ignored))
    if (const auto name = entry.path().filename().string(); name.starts_with(prefix))
      if (const auto number = parse_unsigned(name.substr(prefix.size())))
        count = std::max<std::size_t>(count, *number + 1);
  return count;
}

std::vector<verified_backup> open_backup_set(const std::string& directory) {
  std::vector<verified_backup> backups;
  std::vector<cluster::backup_header> headers;
  for (std::size_t n = 0, count = count_backups(directory); n < count; ++n) {
    backups.push_back(verify_backup(shard_directory(directory, n)));
    headers.push_back(backups.back().manifest.header);
  }
  if (const auto flaw = find_set_flaw(headers); !flaw.empty())
    throw disk::disk_error(fmt::format("{}: is not a valid set of backups: {}", directory, flaw));
  return backups;
}

} // namespace

std::string shard_directory_name(std::size_t number) { return fmt::format("shard-{}", number); }

/// The copies run side by side, because a node gives up on a download that stands still.
std::vector<backup_manifest> back_up_shards(const endpoint& node, const std::string& directory) {
  const auto downloads = open_covering_downloads(node);
  std::uint64_t keys = 0;
  for (const auto& download : downloads)
    keys += download->header().keys;
  app::print(stderr, "Backing up {} from {} of {}\n", app::pluralize(keys, "key"),
             app::pluralize(downloads.size(), "shard"), node.address);
  std::vector<backup_manifest> manifests;
  publish_set(directory, downloads.size(), [&](const std::string& set) {
    manifests = run_concurrently(downloads.size(), [&](std::size_t n) {
      return write_backup(downloads[n]->header(), *downloads[n], shard_directory(set, n));
    });
  });
  for (const auto& download : downloads)
    download->confirm();
  return manifests;
}

bool is_backup_set(const std::string& directory) {
  return count_backups(directory) > 0 &&
         !std::filesystem::exists(std::filesystem::path(directory) / disk::identity_name);
}

std::vector<backup_manifest> verify_backup_set(const std::string& directory) {
  std::vector<backup_manifest> manifests;
  for (const auto& backup : open_backup_set(directory))
    manifests.push_back(backup.manifest);
  return manifests;
}

std::vector<backup_manifest> restore_backup_set(const std::string& from, const std::string& to) {
  const auto backups = open_backup_set(from);
  std::vector<backup_manifest> manifests;
  publish_set(to, backups.size(), [&](const std::string& set) {
    for (const auto& backup : backups)
      manifests.push_back(restore_backup(backup, shard_directory(set, manifests.size())));
  });
  return manifests;
}

} // namespace troupe::admin
