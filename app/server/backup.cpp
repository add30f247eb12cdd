#include "app/server/backup.hpp"

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/durable_paths.hpp"
#include "actors/log_store/disk/real_files.hpp"
#include "actors/log_store/disk/rejoin.hpp"
#include "actors/log_store/disk/salvage.hpp"
#include "actors/router/replicated_state.hpp"
#include "app/command_line.hpp"
#include "app/server/identity.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "store/keyspace.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>

namespace troupe::app {

namespace {

struct found_store {
  disk::owner owner;
  raft::hard_state hard_state;
  raft::snapshot state; ///< covers the whole log, since any entry may have been acknowledged
  wall_time time;       ///< of the last entry
};

/// A backup must not silently lack acknowledged writes.
raft::stored_state read_intact_log(disk::file_system& files, replica_id self) {
  try {
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files))
      throw disk::log_damaged("this node has lost data: " + marker->evidence);
    return disk::recover_used(files, self).state;
  } catch (const disk::log_damaged& damage) {
    throw usage_error(damage.evidence() +
                      ". Back up another node, or add --force to recover what is readable");
  }
}

found_store read(const std::string& directory, bool force) {
  disk::real_files files(directory, disk::real_files::access::look);
  auto owner = disk::salvage_identity(files);
  const auto found = force ? disk::salvage(files) : read_intact_log(files, owner.self);
  auto machine = std::make_unique<nodes::cluster_state>(std::make_unique<kv::keyspace>(), owner.cluster);
  auto& cluster = *machine;
  actors::replicated_state state(std::move(machine), {.snapshot_after_bytes = 0});
  if (found.snapshot)
    if (const auto fault = state.install({found.snapshot, nullptr}))
      throw usage_error(fmt::format("{}: cannot load snapshot: {}", directory, *fault));
  for (const auto& e : found.entries)
    state.apply(*e, false);
  if (cluster.find(owner.self) == nullptr) // the log ends before this node joined, or after it left
    owner.self = cluster.members().front().id;
  cluster.leave_alone(owner.self);
  found_store s{.owner = std::move(owner),
                .hard_state = found.hard_state,
                .state = {},
                .time = {cluster.time().ms + cluster.unix_offset().count()}};
  s.state = {state.applied(), state.applied_term(), {{s.owner.self}, {}}, {}};
  constexpr std::size_t piece = 1 << 20;
  cluster.begin_saving();
  while (!cluster.save_some(s.state.data, piece)) {
  }
  return s;
}

void write(found_store s, const std::string& directory) {
  disk::publish_data_directory(directory, [&s](const std::string& draft) {
    disk::real_files files(draft, disk::real_files::access::own);
    disk::disk_log log(files, {s.owner.self, {s.owner.self}, new_cluster_name()});
    raft::storage_write all;
    all.hard_state = raft::hard_state{s.hard_state.term, nobody};
    all.snapshot = std::make_shared<raft::snapshot>(std::move(s.state));
    log.apply(all);
    log.store(log.take_batch());
  });
}

struct backup_arguments {
  std::string from, to;
  bool force = false;
};

int back_up_store(backup_arguments arguments) {
  while (arguments.to.size() > 1 && arguments.to.ends_with('/'))
    arguments.to.pop_back();
  if (!disk::is_absent_or_empty(arguments.to))
    throw usage_error(fmt::format("{} already exists and is not empty", arguments.to));
  auto s = read(arguments.from, arguments.force);
  const auto last = s.state.last_index;
  const auto when = s.time.ms == 0 ? std::string()
                                   : fmt::format(" ({:%Y-%m-%d %H:%M:%S} UTC)",
                                                 fmt::gmtime(static_cast<std::time_t>(s.time.ms / 1'000)));
  write(std::move(s), arguments.to);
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
  command->callback([arguments, &status] { status = back_up_store(*arguments); });
}

} // namespace troupe::app
