#include "app/server/backup.hpp"

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/durable_paths.hpp"
#include "actors/log_store/disk/posix_file_system.hpp"
#include "actors/log_store/disk/rejoin.hpp"
#include "actors/log_store/disk/salvage.hpp"
#include "actors/router/replicated_state.hpp"
#include "app/command_line.hpp"
#include "app/server/identity.hpp"
#include "store/replicated_store.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

namespace troupe::app {

namespace {

struct backup_image {
  disk::log_identity owner;
  raft::hard_state hard_state;
  raft::snapshot state; ///< covers the whole log, since any entry may have been acknowledged
  wall_time time;       ///< of the last entry
};

/// A backup must not silently lack acknowledged writes.
raft::stored_state read_intact_log(disk::file_system& files, replica_id self) {
  try {
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files))
      throw disk::log_damaged("this node has lost data: " + marker->evidence);
    return disk::recover_existing(files, self).state;
  } catch (const disk::log_damaged& damage) {
    throw usage_error(damage.evidence() +
                      ". Back up another node, or add --force to recover what is readable");
  }
}

backup_image read_backup_image(const std::string& directory, bool force) {
  disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
  auto owner = disk::salvage_identity(files);
  const auto stored = force ? disk::salvage(files) : read_intact_log(files, owner.self);
  store::replicated_store data(owner.cluster);
  const auto& cluster = data.cluster();
  actors::replicated_state state(data, {.snapshot_after_bytes = 0});
  if (stored.snapshot)
    if (const auto error = state.load_snapshot({stored.snapshot, nullptr}))
      throw usage_error(fmt::format("{}: cannot load snapshot: {}", directory, *error));
  for (const auto& entry : stored.entries) {
    data.apply(*entry, cluster::decode_payload(*entry), {.needs_reply = false});
    state.record_applied(*entry);
  }
  if (cluster.find(owner.self) == nullptr) // the log ends before this node joined, or after it left
    owner.self = cluster.members().front().id;
  data.force_new_cluster(owner.self);
  backup_image image{.owner = std::move(owner),
                     .hard_state = stored.hard_state,
                     .state = {},
                     .time = {cluster.time().ms + cluster.unix_offset().count()}};
  image.state = {state.applied(), state.applied_term(), {{image.owner.self}, {}}, serialize(data)};
  return image;
}

void write_backup_image(backup_image image, const std::string& directory) {
  disk::publish_data_directory(directory, [&image](const std::string& staging_dir) {
    disk::posix_file_system files(staging_dir, disk::posix_file_system::access::exclusive);
    disk::disk_log log(files, {image.owner.self, {image.owner.self}, new_cluster_name()});
    raft::storage_write update;
    update.hard_state = raft::hard_state{image.hard_state.term, no_replica};
    update.snapshot = std::make_shared<raft::snapshot>(std::move(image.state));
    log.apply(update);
    log.write_batch(log.take_batch());
  });
}

struct backup_arguments {
  std::string from, to;
  bool force = false;
};

int run_backup(backup_arguments arguments) {
  while (arguments.to.size() > 1 && arguments.to.ends_with('/'))
    arguments.to.pop_back();
  if (!disk::is_absent_or_empty(arguments.to))
    throw usage_error(fmt::format("{} already exists and is not empty", arguments.to));
  auto image = read_backup_image(arguments.from, arguments.force);
  const auto last = image.state.last_index;
  const auto when = image.time.ms == 0
                        ? std::string()
                        : fmt::format(" ({:%Y-%m-%d %H:%M:%S} UTC)",
                                      fmt::gmtime(static_cast<std::time_t>(image.time.ms / 1'000)));
  write_backup_image(std::move(image), arguments.to);
  fmt::print("Backup complete up to index {}{}. Later writes are not included.\nTo use it: troupe-server "
             "--data {}\n",
             last.value, when, arguments.to);
  return 0;
}

} // namespace

void add_backup_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<backup_arguments>();
  auto* command = app.add_subcommand("backup", "Copies the data directory of a running or stopped server");
  command->add_option("FROM", arguments->from, "source data directory; opened read-only")->required();
  command->add_option("TO", arguments->to, "an empty directory, or one that does not exist yet")->required();
  command->add_flag(
      "--force", arguments->force,
      "copy a damaged directory up to its first missing entry; acknowledged writes may be lost");
  command->footer("The backup is a new single-node cluster that other servers can join. It also recovers a "
                  "cluster that has permanently lost its majority.");
  command->callback([arguments, &status] { status = run_backup(*arguments); });
}

} // namespace troupe::app
