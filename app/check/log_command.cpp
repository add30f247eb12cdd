// troupe-check log: summarizes a data directory and checks it for corruption.

#include "actors/disk/posix_file_system.hpp"
#include "actors/disk/rejoin_marker.hpp"
#include "actors/node/directory/founding.hpp"
#include "actors/trace/content.hpp"
#include "actors/trace/traced_request.hpp"
#include "app/check/command.hpp"
#include "app/command_line.hpp"
#include "app/key_value_marker.hpp"
#include "app/print.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::check {

namespace {

void print_log_summary(const disk::posix_file_system& files, const disk::log_identity& identity,
                       const disk::recovery_result& recovered) {
  const bool in_use = files.is_locked_by_other_process();
  app::print("log of replica {} of {}{}\n", to_string(identity.self), disk::format_members(identity.cluster),
             in_use ? " (in use, contents may change)" : "");
  app::print("term {}, voted for {}\n", recovered.state.hard_state.term.value,
             recovered.state.hard_state.voted_for == no_replica
                 ? "none"
                 : to_string(recovered.state.hard_state.voted_for));
  if (recovered.state.snapshot)
    app::print("snapshot up to entry {} of term {}: {} bytes, {} compressed\n", recovered.base.index.value,
               recovered.base.term.value, recovered.state.snapshot->data->size(),
               recovered.state.snapshot->data->stored_size());
  if (recovered.state.entries.empty())
    app::print("no entries{}\n", recovered.state.snapshot ? " after the snapshot" : "");
  else
    app::print("entries {} to {}, terms {} to {}\n", recovered.state.entries.front()->index.value,
               recovered.state.entries.back()->index.value, recovered.state.entries.front()->term.value,
               recovered.state.entries.back()->term.value);
  if (recovered.state.commit > recovered.base.index)
    app::print("commit index at least {}\n", recovered.state.commit.value);
  for (const auto& segment : recovered.segments)
    app::print("  {}: {}, {}, {}, {} of them entries{}\n", disk::segment_name(segment.number),
               app::pluralize(segment.bytes, "byte"), app::pluralize(segment.batches, "batch"),
               app::pluralize(segment.records, "record"), segment.entries,
               segment.entries > 0 ? fmt::format(" up to {}", segment.last_entry.value) : "");
  for (const auto& name : recovered.obsolete_files)
    app::print("  {}: {}\n", name, in_use ? "incomplete or obsolete" : "obsolete");
  if (recovered.torn_at)
    app::print("{}: at byte {}: incomplete batch of {} bytes: {}\n",
               files.path_of(disk::segment_name(recovered.segments.back().number)), *recovered.torn_at,
               recovered.torn_bytes,
               in_use ? "write in progress" : "torn write from a crash; recovery will truncate it");
}

/// Prints one line of JSON, as in a trace.
void print_entry(const raft::entry& entry, trace::entry_packer pack_entry) {
  trace::packer packed(pack_entry);
  encoding::serializer<raft::entry>::write(packed, entry);
  trace::unpacker in(packed.bytes());
  std::string line;
  json::json_writer writer(line);
  trace::printer<raft::entry>::print(in, writer);
  std::puts(line.c_str());
}

void require_log(disk::posix_file_system& files, const std::string& directory) {
  const auto names = files.list();
  if (std::find(names.begin(), names.end(), disk::identity_name) != names.end())
    return;
  if (!disk::recover(files, no_replica).is_unused())
    disk::throw_missing(files, disk::identity_name, "although a log exists");
  throw usage_error(fmt::format("{}: not a data directory: missing file {}", directory, disk::identity_name));
}

exit_status check_data_directory(const std::string& directory, bool shows_entries,
                                 trace::entry_packer pack_entry) {
  try {
    disk::posix_file_system files(directory, disk::posix_file_system::access::unlocked);
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files)) {
      app::print("{}: the node has lost data and has not rejoined yet: {}\n", directory, marker->evidence);
      return check_failed;
    }
    require_log(files, directory);
    const auto identity = disk::read_identity(files);
    const auto recovered = disk::recover_existing(files, identity.self);
    if (disk::file_exists(files, app::key_value_marker::type_name) ||
        disk::file_exists(files, actors::node_file::type_name))
      pack_entry = trace::pack_request;
    if (shows_entries && !pack_entry)
      throw app::server_tools_error("--entries for a server's log", "log");
    print_log_summary(files, identity, recovered);
    if (shows_entries)
      for (const auto& entry : recovered.state.entries)
        print_entry(*entry, pack_entry);
    return check_passed;
  } catch (const disk::log_damaged& error) {
    app::print("{}\n", error.evidence());
    return check_failed;
  } catch (const disk::disk_error& error) {
    throw usage_error(error.what());
  }
}

} // namespace

void add_log_command(CLI::App& app, exit_status& status, trace::entry_packer pack_entry) {
  auto directory = std::make_shared<std::string>();
  auto* command = app::add_subcommand(app, "log", "Inspects a data directory and reports corruption");
  command->footer(
      "Read-only, so it can be used on a running node.\nExit status: 0 if the log is intact, 1 if data is "
      "corrupt or missing, 3 if the directory is unreadable, has an unsupported format or contains no log.");
  command->add_option("directory", *directory, "Data directory (--data) of a server or replica")->required();
  auto shows_entries = std::make_shared<bool>(false);
  command->add_flag("--entries", *shows_entries, "Also print each entry as a line of JSON");
  command->callback([directory, shows_entries, pack_entry, &status] {
    status = check_data_directory(*directory, *shows_entries, pack_entry);
  });
}

} // namespace troupe::check
