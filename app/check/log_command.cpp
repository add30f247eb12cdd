// troupe-check log: summarizes a data directory and checks it for corruption.

#include "actors/log_store/disk/real_files.hpp"
#include "actors/log_store/disk/rejoin.hpp"
#include "app/check/command.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::check {

namespace {

void tell(const disk::real_files& files, const disk::owner& o, const disk::recovered& r) {
  const bool runs = files.is_owned_by_another();
  fmt::print("log of replica {} of {}{}\n", to_string(o.self), disk::names_of(o.cluster),
             runs ? " (in use, contents may change)" : "");
  fmt::print("term {}, voted for {}\n", r.state.hard_state.term.value,
             r.state.hard_state.voted_for == nobody ? "none" : to_string(r.state.hard_state.voted_for));
  if (r.state.snapshot)
    fmt::print("snapshot up to entry {} of term {}: {} bytes\n", r.base.index.value, r.base.term.value,
               r.state.snapshot->data.size());
  if (r.state.entries.empty())
    fmt::print("no entries{}\n", r.state.snapshot ? " after the snapshot" : "");
  else
    fmt::print("entries {} to {}, terms {} to {}\n", r.state.entries.front()->index.value,
               r.state.entries.back()->index.value, r.state.entries.front()->term.value,
               r.state.entries.back()->term.value);
  if (r.state.commit > r.base.index)
    fmt::print("commit index at least {}\n", r.state.commit.value);
  for (const auto& s : r.segments)
    fmt::print("  {}: {}, {}, {}, {} of them entries{}\n", disk::segment_name(s.number),
               app::counted(s.bytes, "byte"), app::counted(s.batches, "batch"),
               app::counted(s.records, "record"), s.entries,
               s.entries > 0 ? fmt::format(" up to {}", s.last_entry.value) : "");
  for (const auto& name : r.leftovers)
    fmt::print("  {}: {}\n", name, runs ? "incomplete or obsolete" : "obsolete");
  if (r.torn_at)
    fmt::print("{}: at byte {}: incomplete batch of {} bytes: {}\n",
               files.path_of(disk::segment_name(r.segments.back().number)), *r.torn_at, r.torn_bytes,
               runs ? "write in progress" : "torn write from a crash; recovery will truncate it");
}

void require_log(disk::real_files& files, const std::string& directory) {
  const auto names = files.list();
  if (std::find(names.begin(), names.end(), disk::identity_name) != names.end())
    return;
  if (!disk::recover(files, nobody).is_unused())
    disk::refuse_missing(files, disk::identity_name, "although a log exists");
  throw usage_error(fmt::format("{}: not a data directory: missing file {}", directory, disk::identity_name));
}

exit_status judge(const std::string& directory) {
  try {
    disk::real_files files(directory, disk::real_files::access::look);
    if (const auto marker = disk::read_metadata<disk::rejoin_marker>(files)) {
      fmt::print("{}: the node has lost data and has not rejoined yet: {}\n", directory, marker->evidence);
      return not_right;
    }
    require_log(files, directory);
    const auto o = disk::read_identity(files);
    const auto r = disk::recover_used(files, o.self);
    tell(files, o, r);
    return all_right;
  } catch (const disk::log_damaged& damage) {
    fmt::print("{}\n", damage.what());
    return not_right;
  } catch (const disk::disk_error& error) {
    throw usage_error(error.what());
  }
}

} // namespace

void add_log_command(CLI::App& app, exit_status& status) {
  auto directory = std::make_shared<std::string>();
  auto* command = app.add_subcommand("log", "Inspects a data directory and reports corruption");
  command->footer(
      "Read-only, so it can be used on a running node.\nExit status: 0 if the log is intact, 1 if data is "
      "corrupt or missing, 3 if the directory is unreadable, has an unsupported format or contains no log.");
  command->add_option("directory", *directory, "Data directory (--data) of a server or replica")->required();
  command->callback([directory, &status] { status = judge(*directory); });
}

} // namespace troupe::check
