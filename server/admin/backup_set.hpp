#pragma once
// The backups of all shards of a cluster: a directory with one backup for each, named shard-0, shard-1 and so
// on. It is valid if they cover every slot exactly once. All functions throw a std::runtime_error.

#include "server/admin/admin_client.hpp"
#include "server/admin/backup_directory.hpp"

namespace troupe::admin {

/// Every slot has all writes that were acknowledged before the call. If that fails, nothing is kept.
/// @param directory  absent or empty
/// @return  the manifests, in the order of the backups' numbers
std::vector<backup_manifest> back_up_shards(const endpoint& node, const std::string& directory);

/// Whether the directory has the backup of a shard in it, and is not a backup itself.
bool is_backup_set(const std::string& directory);
/// Verifies each backup, and that they cover the slots. Throws disk_error.
std::vector<backup_manifest> verify_backup_set(const std::string& directory);
/// Creates a data directory for each shard, under the name of its backup.
/// @param to  absent or empty
std::vector<backup_manifest> restore_backup_set(const std::string& from, const std::string& to);

/// `shard-3`
std::string shard_directory_name(std::size_t number);

} // namespace troupe::admin
