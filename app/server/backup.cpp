#include "app/server/backup.hpp"

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/durable_paths.hpp"
#include "actors/log_store/disk/posix_file_system.hpp"
#include "actors/log_store/disk/rejoin.hpp"
#include "actors/log_store/disk/salvage.hpp"
#include "actors/router/replicated_state.hpp"
#include "app/command_line.hpp"
#include "app/server/crash_report.hpp"
#include "app/server/entry_summary.hpp"
#include "app/server/identity.hpp"
#include "store/replicated_store.hpp"

#include <fmt/format.h>

namespace troupe::app {

namespace {

/// A backup must not silently lack acknowledged writes.
raft::stored_state read_intact_log(disk::file_system& files, replica_id self) {
  try {
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files))
      throw disk::log_damaged("this node has lost data: " + marker->evidence);
    return disk::recover_existing(files, self).state;
  } catch (const disk::log_damaged& damage) {
    throw usage_error(damage.evidence() +
                      ". Use another node's directory, or add --force to recover what is readable");
  }
}

void replay_entry(store::replicated_store& data, const raft::entry& entry) {
  set_applying_entry(&entry);
  try {
    data.apply(entry, cluster::decode_payload(entry), {.needs_reply = false});
  } catch (const std::exception& error) {
    set_applying_entry(nullptr);
    throw usage_error(fmt::format("cannot apply entry {}: {}. See troupe-server recover --help",
                                  entry.index.value, error.what()));
  }
  set_applying_entry(nullptr);
}

raft::snapshot_data_ptr stage_state(snapshottable& state, disk::disk_log& log) {
  const auto writer = state.take_snapshot();
  for (raft::snapshot_part part;; part.offset += std::exchange(part.data, {}).size()) {
    part.is_last = writer->write_chunk(part.data, actors::snapshot_options{}.snapshot_chunk_bytes);
    if (auto staged = log.stage_snapshot(part); staged.data)
      return staged.data;
  }
}

struct backup_arguments {
  std::string from, to;
  bool force = false;
};

int run_backup(const backup_arguments& arguments) {
  require_empty_target(arguments.to);
  // The image covers the whole log, since any entry may have been acknowledged.
  auto image = make_backup_image(read_backup_source(arguments.from, arguments.force));
  const auto end = describe_end(image);
  write_backup_image(std::move(image), arguments.to);
  fmt::print("Backup complete up to {}. Later writes are not included.\nTo use it: troupe-server --data {}\n",
             end, arguments.to);
  return 0;
}

} // namespace

void require_empty_target(const std::string& directory) {
  if (!disk::is_absent_or_empty(directory))
    throw usage_error(fmt::format("{} already exists and is not empty", directory));
}

backup_source read_backup_source(const std::string& directory, bool force) {
  disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
  auto owner = disk::salvage_identity(files);
  auto stored = force ? disk::salvage(files) : read_intact_log(files, owner.self);
  stored.source = nullptr; // refers to `files`; no entry is evicted
  return {directory, std::move(owner), std::move(stored)};
}

backup_image make_backup_image(const backup_source& source) {
  const auto& [directory, owner, stored] = source;
  install_crash_report(directory);
  auto result = std::make_unique<store::replicated_store>(owner.cluster);
  auto& data = *result;
  const auto& cluster = data.cluster();
  actors::replicated_state state(data, {.snapshot_after_bytes = 0});
  if (stored.snapshot)
    if (const auto error = state.load_snapshot({stored.snapshot}))
      throw usage_error(fmt::format("{}: cannot load snapshot: {}", directory, *error));
  for (const auto& entry : stored.entries) {
    replay_entry(data, *entry);
    state.record_applied(*entry);
  }
  // The log may end before this node joined, or after it left.
  const auto self = cluster.find(owner.self) != nullptr ? owner.self : cluster.members().front().id;
  data.force_new_cluster(self);
  return {.self = self,
          .term = stored.hard_state.term,
          .header = {state.applied(), state.applied_term(), {{self}, {}}, nullptr, cluster.time()},
          .state = std::move(result),
          .unix_offset = cluster.unix_offset()};
}

std::string describe_end(const backup_image& image) {
  const auto index = fmt::format("index {}", image.header.last_index.value);
  return image.header.time.ms == 0
             ? index
             : fmt::format("{} ({} UTC)", index, format_utc(image.header.time, image.unix_offset));
}

void write_backup_image(backup_image image, std::string directory) {
  while (directory.size() > 1 && directory.ends_with('/'))
    directory.pop_back();
  disk::publish_data_directory(directory, [&image](const std::string& staging_dir) {
    disk::posix_file_system files(staging_dir, disk::posix_file_system::access::exclusive);
    disk::disk_log log(files, {image.self, {image.self}, new_cluster_name()});
    raft::storage_write update;
    update.hard_state = raft::hard_state{image.term, no_replica};
    image.header.data = stage_state(*image.state, log);
    update.snapshot = std::make_shared<raft::snapshot>(image.header);
    log.apply(update);
    log.write_batch(log.take_batch());
  });
}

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
