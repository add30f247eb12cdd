#include "server/admin/backup.hpp"

#include "actors/disk/durable_paths.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "app/print.hpp"
#include "protocol/quote_syntax.hpp"
#include "server/admin/backup_directory.hpp"
#include "server/admin/backup_download.hpp"
#include "server/admin/backup_set.hpp"
#include "server/admin/login_options.hpp"
#include "server/admin/subcommands.hpp"
#include "server/common/crash_report.hpp"
#include "server/disk/rejoin.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace troupe::admin {

namespace {

struct backup_arguments {
  location_arguments from;
  std::string to;
  bool force = false;
};

void print_set(const std::vector<backup_manifest>& manifests) {
  for (std::size_t n = 0; n < manifests.size(); ++n)
    app::print("{}: up to {}\n", shard_directory_name(n), describe_backup(manifests[n]));
}

void print_backup(const backup_manifest& manifest, const std::string& directory) {
  app::print("Backup complete and verified up to {}. Later writes are not included.\n"
             "To use it: troupe-admin restore {} DATA_DIR\n",
             describe_backup(manifest), shell_word(directory));
}

void back_up_node(const backup_arguments& arguments) {
  if (arguments.force)
    throw app::usage_error("--force needs a data directory, not HOST:PORT");
  const auto node = arguments.from.server();
  if (backup_download download(node); slots_of_backup(download.header()) == nullptr || node.is_one_shard) {
    app::print(stderr, "Backing up {} from {}\n", app::pluralize(download.header().keys, "key"),
               node.address);
    const auto manifest = write_backup(download.header(), download, arguments.to);
    download.confirm();
    return print_backup(manifest, arguments.to);
  }
  print_set(back_up_shards(node, arguments.to));
  app::print("Backup complete and verified: it has every slot once. Later writes are not included.\n"
             "To use it: troupe-admin restore {} DIR\n",
             shell_word(arguments.to));
}

void back_up_directory(const backup_arguments& arguments) {
  disk::posix_file_system files(arguments.from.name, disk::posix_file_system::access::unlocked);
  const auto policy = arguments.force ? recovery::if_incomplete::salvage : recovery::if_incomplete::refuse;
  const auto log = recovery::read_log(files, policy);
  recovery::replayed_state state(log, policy, report_crashes(arguments.from.name));
  const auto view = state.take_backup();
  print_backup(write_backup(view.header, *view.data, arguments.to), arguments.to);
  if (!log.damage.empty())
    app::print("Warning: the backup may lack writes, because of this damage: {}\n", log.damage);
  if (disk::has_peers(files, log.owner))
    app::print(
        "Its last entry has term {}. Among the backups of several nodes, restore the one with the highest "
        "term, and among those the one with the highest index.\n",
        view.header.term.value);
}

void run_backup(const backup_arguments& arguments) {
  require_safe_target(arguments.to, arguments.from.is_path() ? arguments.from.name : "");
  if (arguments.from.is_path())
    back_up_directory(arguments);
  else
    back_up_node(arguments);
}

int run_verify(const std::string& directory) {
  // An unreadable directory says nothing about the backup.
  const disk::posix_file_system readable(directory, disk::posix_file_system::access::unlocked);
  try {
    if (is_backup_set(directory)) {
      print_set(verify_backup_set(directory));
      app::print("{} is an intact set of backups: it has every slot once.\n", directory);
      return 0;
    }
    app::print("{} is an intact backup up to {}.\n", directory,
               describe_backup(verify_backup(directory).manifest));
    return 0;
  } catch (const disk::disk_error& error) {
    app::print("{}\n", error.what());
    return 1;
  }
}

void print_start_advice(const std::string& directory, const cluster::backup_header& header) {
  const auto* const slots = slots_of_backup(header);
  app::print("To use it: troupe-server --data {}{}\nFor a cluster, add --initial-cluster, and start the "
             "other nodes with empty directories.\n",
             shell_word(directory), slots != nullptr ? " --topology sharded" : "");
  if (slots != nullptr)
    app::print(
        "It is a new shard with {}, and knows no other shard until CLUSTER MEET. If it replaces a shard, "
        "first remove that one with CLUSTER FORGET NAME FORCE.\n",
        describe_slots(*slots));
}

void run_restore(const std::string& from, const std::string& to) {
  require_safe_target(to, from);
  if (is_backup_set(from)) {
    print_set(restore_backup_set(from, to));
    app::print("Restored. Start the first node of each shard with --topology sharded --data {}/shard-N, and "
               "its other "
               "nodes with empty directories. Then introduce each shard to the first with CLUSTER MEET.\n",
               shell_word(to));
    return;
  }
  const auto source = verify_backup(from);
  app::print("Restored the state up to {}.\n", describe_backup(restore_backup(source, to)));
  print_start_advice(to, source.manifest.header);
}

constexpr const char* target_help = "an empty directory, or one that does not exist yet";

void add_backup(CLI::App& app) {
  const auto arguments = std::make_shared<backup_arguments>();
  auto* command =
      app::add_subcommand(app, "backup", "Backs up a running cluster, or a node's data directory");
  command
      ->add_option("FROM", arguments->from.name,
                   "HOST:PORT of any node's client port, or a data directory, which is opened read-only")
      ->required();
  command->add_option("TO", arguments->to, target_help)->required();
  add_one_shard_option(*command, arguments->from, "back up only the node's own shard");
  add_login_options(*command, arguments->from, "", "the node");
  command->add_flag(
      "--force", arguments->force,
      "copy a damaged directory up to its first missing entry; acknowledged writes may be lost");
  command->footer(
      "A backup from HOST:PORT needs a quorum, and contains every write that was acknowledged before "
      "it began. A backup of a directory also recovers a cluster that has lost its majority. With shards, TO "
      "gets a set: the backups shard-0, shard-1 and so on, which together have every slot once.");
  command->callback([arguments] { run_backup(*arguments); });
}

void add_verify(CLI::App& app, int& status) {
  const auto directory = std::make_shared<std::string>();
  auto* command = app::add_subcommand(
      app, "verify", "Checks that a backup or a set of backups is complete, intact and loadable");
  command->add_option("BACKUP", *directory, "the directory of a backup or a set of backups; opened read-only")
      ->required();
  command->footer("Exit status: 0 if the backup is intact, 1 if not, 2 if the directory cannot be opened.");
  command->callback([directory, &status] { status = run_verify(*directory); });
}

void add_restore(CLI::App& app) {
  const auto paths = std::make_shared<std::pair<std::string, std::string>>();
  auto* command =
      app::add_subcommand(app, "restore", "Creates the first node of a new cluster from a backup");
  command
      ->add_option("BACKUP", paths->first, "the directory of a backup or a set of backups; opened read-only")
      ->required();
  command->add_option("DATA_DIR", paths->second, target_help)->required();
  command->footer(
      "Restore on one node only. The others start with empty directories, and join it. For a set, DATA_DIR "
      "gets one data directory for each shard; BACKUP/shard-N restores one of them.");
  command->callback([paths] { run_restore(paths->first, paths->second); });
}

/// Whether it is a data directory or a backup.
bool holds_log(const std::filesystem::path& directory) {
  std::error_code ignored;
  if (!std::filesystem::exists(directory / disk::identity_name, ignored))
    return false;
  const std::filesystem::directory_iterator entries(directory, ignored);
  return std::any_of(begin(entries), end(entries), [](const auto& entry) {
    return disk::segment_number(entry.path().filename().string()).has_value();
  });
}

} // namespace

void require_safe_target(const std::string& target, const std::string& source) {
  if (!disk::is_absent_or_empty(target))
    throw app::usage_error(fmt::format("{} already exists and is not empty", target));
  std::error_code ignored;
  // A node would take a subdirectory for one of its own files, such as the manifest `backup`.
  for (const auto& outer : disk::ancestors_of(target))
    if (holds_log(outer) || std::filesystem::equivalent(outer, source, ignored))
      throw app::usage_error(
          fmt::format("{} is inside {}, which is a data directory or a backup: choose a directory outside it",
                      target, outer.string()));
  if (source.empty())
    return;
  const auto leftover = disk::staging_path_of(target.substr(0, target.find_last_not_of('/') + 1));
  for (const auto& outer : disk::ancestors_of(source + "/file"))
    if (std::filesystem::equivalent(outer, leftover, ignored))
      throw app::usage_error(
          fmt::format("writing {} would delete {}: choose another name for one of them", target, source));
}

recovery::replayed_state::applying_hook report_crashes(const std::string& directory) {
  common::install_crash_report(directory);
  return [](const raft::entry* entry, std::size_t offset) { common::set_applying_entry(entry, offset); };
}

void add_backup_commands(CLI::App& app, int& status) {
  add_backup(app);
  add_verify(app, status);
  add_restore(app);
}

} // namespace troupe::admin
