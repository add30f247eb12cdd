#include "app/server/recover.hpp"

#include "actors/log_store/disk/posix_file_system.hpp"
#include "app/server/backup.hpp"
#include "app/server/entry_summary.hpp"

#include <fmt/format.h>

#include <span>

namespace troupe::app {

namespace {

constexpr std::size_t max_listed_entries = 20;

struct recover_arguments {
  std::string from, to;
  log_index before;
  term_number term; ///< of the entry `before`; 0: unknown
  bool force = false;
  bool is_dry_run = false;
};

void require_stopped(const std::string& directory) {
  if (disk::posix_file_system(directory, disk::posix_file_system::access::unlocked)
          .is_locked_by_other_process())
    throw usage_error(fmt::format("{} is in use: stop the server first", directory));
}

/// Removes the entries from `arguments.before` on, and returns them. There is at least one.
std::vector<raft::entry_ptr> split_log(raft::stored_state& stored, const recover_arguments& arguments) {
  const auto reject = [&](const std::string& reason) {
    throw usage_error(
        fmt::format("{}: {}. Check --before, or use another node's directory", arguments.from, reason));
  };
  const auto before = arguments.before;
  const auto base = stored.snapshot ? stored.snapshot->last_index : log_index{};
  const auto last = base + stored.entries.size();
  if (before <= base)
    reject(fmt::format("entry {} is already covered by the snapshot at index {}", before.value, base.value));
  if (before > last)
    reject(fmt::format("entry {} is beyond the log, which ends at index {}", before.value, last.value));
  const auto first = stored.entries.begin() + static_cast<std::ptrdiff_t>(before - base - 1);
  // If the term matches, so do all earlier entries (section 5.3), whatever commit index this node has stored.
  if (arguments.term != term_number{} && (*first)->term != arguments.term)
    reject(fmt::format("entry {} has term {}, not {}: this log may end in uncommitted entries", before.value,
                       (*first)->term.value, arguments.term.value));
  std::vector<raft::entry_ptr> left_out(first, stored.entries.end());
  stored.entries.erase(first, stored.entries.end());
  return left_out;
}

/// A deposed leader may hold entries that the cluster has replaced.
void warn_if_uncommitted(const raft::stored_state& kept) {
  if (kept.entries.empty() || kept.entries.back()->index <= kept.commit)
    return;
  fmt::print("Warning: the state includes entries {} to {}, which this node does not know to be committed. "
             "Add --term to verify them.\n",
             std::max(kept.commit + 1, kept.entries.front()->index).value, kept.entries.back()->index.value);
}

void print_entries(std::span<const raft::entry_ptr> entries, std::chrono::milliseconds unix_offset,
                   bool is_abridged) {
  for (const auto& entry : entries) {
    if (const auto payload = cluster::decode_payload(*entry))
      if (const auto* const change = std::get_if<cluster::set_clock_offset>(&payload->operation))
        unix_offset = std::chrono::milliseconds(change->offset_ms);
    fmt::print("  {}  {}  {}\n", entry->index.value, format_utc(entry->time, unix_offset),
               summarize_entry(*entry, is_abridged));
  }
}

void print_left_out(std::span<const raft::entry_ptr> entries, std::chrono::milliseconds unix_offset,
                    bool is_abridged) {
  const auto operations = std::count_if(entries.begin(), entries.end(), [](const auto& entry) {
    const auto payload = cluster::decode_payload(*entry);
    return payload && is_keyspace_operation(*payload);
  });
  fmt::print("Left out: {} to {} ({} {}, {}). Times are UTC.\n", entries.front()->index.value,
             entries.back()->index.value, entries.size(), entries.size() == 1 ? "entry" : "entries",
             pluralize(static_cast<std::uint64_t>(operations), "keyspace operation"));
  const auto listed = is_abridged ? std::min(entries.size(), max_listed_entries) : entries.size();
  print_entries(entries.first(listed), unix_offset, is_abridged);
  if (listed < entries.size())
    fmt::print("  and {} more: add --dry-run to list all\n", entries.size() - listed);
  fmt::print("Some of these may be uncommitted, and another node's log may be longer.\n");
}

void validate_recover_arguments(const recover_arguments& arguments) {
  if (arguments.before <= log_index{1})
    throw usage_error("--before must be at least 2: no state precedes entry 1");
  if (arguments.is_dry_run)
    return;
  if (arguments.to.empty())
    throw usage_error("TO is required, unless --dry-run is given");
  require_empty_target(arguments.to);
}

int run_recover(const recover_arguments& arguments) {
  validate_recover_arguments(arguments);
  require_stopped(arguments.from);
  auto source = read_backup_source(arguments.from, arguments.force);
  const auto left_out = split_log(source.stored, arguments);
  auto image = make_backup_image(source);
  const auto end = describe_end(image);
  const auto unix_offset = image.unix_offset;
  if (!arguments.is_dry_run)
    write_backup_image(std::move(image), arguments.to);
  fmt::print("{} the state up to {}.\n", arguments.is_dry_run ? "Would recover" : "Recovered", end);
  if (arguments.term == term_number{})
    warn_if_uncommitted(source.stored);
  std::fflush(stdout); // even decoding the offending entry might crash
  print_left_out(left_out, unix_offset, !arguments.is_dry_run);
  if (!arguments.is_dry_run)
    fmt::print(
        "To use it: troupe-server --data {}\nStart the other nodes with empty directories and --join.\n",
        arguments.to);
  return 0;
}

} // namespace

void add_recover_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<recover_arguments>();
  auto* command =
      app.add_subcommand("recover", "Recovers the state before a log entry that crashes the server");
  command->add_option("FROM", arguments->from, "data directory of a stopped server; opened read-only")
      ->required();
  command->add_option("TO", arguments->to, "an empty directory, or one that does not exist yet");
  command
      ->add_option("--before", arguments->before.value,
                   "the first entry to leave out, from the server's last log line")
      ->type_name("INDEX")
      ->check(uint64_validator())
      ->required();
  command
      ->add_option("--term", arguments->term.value,
                   "that entry's term; verifies that FROM holds the same entry")
      ->type_name("TERM")
      ->check(uint64_validator());
  command->add_flag("--dry-run", arguments->is_dry_run,
                    "list all entries that would be left out, and write nothing");
  command->add_flag("--force", arguments->force, "read a damaged directory up to its first missing entry");
  command->footer(
      "A last resort: the entry and all later ones are lost. TO is a new single-node cluster, which the "
      "other servers join with empty directories.");
  command->callback([arguments, &status] { status = run_recover(*arguments); });
}

} // namespace troupe::app
