#include "server/app/security/saved_users.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace troupe::app {

namespace {

struct users_file {
  std::string table; ///< see `user_table::encode`
  TROUPE_FIELDS("users", table);
};

} // namespace

store::user_table_ptr load_users(const std::string& directory) {
  try {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    const auto saved = disk::read_metadata<users_file>(files);
    return saved ? store::user_table::decode(saved->table) : nullptr;
  } catch (const disk::disk_error&) {
    return nullptr;
  }
}

void save_users(const std::string& directory, const store::user_table& users, const actors::host& host) {
  try {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    disk::write_metadata(files, users_file{users.encode()});
  } catch (const disk::disk_full& full) {
    // After a restart, stale users could admit a revoked password. Unknown ones admit nobody until a quorum
    // answers.
    std::error_code error;
    std::filesystem::remove(std::filesystem::path(directory) / users_file::type_name, error);
    if (error)
      host.fatal(fmt::format("cannot save the users: {}", full.what()));
    host.log(actors::log_level::warning, fmt::format("cannot save the users: {}", full.what()));
  } catch (const disk::disk_error& error) {
    host.fatal(fmt::format("cannot save the users: {}", error.what()));
  }
}

} // namespace troupe::app
