#include "actors/disk/posix_file_system.hpp"
#include "app/print.hpp"
#include "protocol/quote_syntax.hpp"
#include "server/admin/backup.hpp"
#include "server/admin/backup_directory.hpp"
#include "server/admin/entry_summary.hpp"
#include "server/admin/subcommands.hpp"
#include "server/disk/log_history.hpp"
#include "server/disk/rejoin.hpp"

#include <fmt/format.h>
#include <sys/resource.h>

namespace troupe::admin {

namespace {

constexpr std::size_t max_listed_writes = 20;

struct recover_arguments {
  std::string from, to;
  std::optional<write_position> before;
  std::string before_time;
  term_number term; ///< of the entry `before`; 0: unknown
  bool force = false;
  bool is_dry_run = false;
  bool is_listing = false;
};

using history_span = disk::log_history::span;

/// Unix time minus log time, as of the snapshot. Parses only its beginning.
std::chrono::milliseconds unix_offset_of(const raft::snapshot_ptr& snapshot) {
  constexpr std::size_t max_metadata_bytes = 1 << 20;
  cluster::cluster_state::parser parser;
  if (!snapshot || parser.read(snapshot->data->read(0, max_metadata_bytes), false) || !parser.is_complete())
    return {};
  cluster::cluster_state metadata({replica_id{1}});
  metadata.load_snapshot(parser);
  return metadata.unix_offset();
}

/// Calls `visit(entry, unix_offset)` for each entry of the span.
template <class Visit>
void read_with_offset(disk::log_history& history, const history_span& range, Visit visit) {
  auto unix_offset = unix_offset_of(range.base);
  history.read(range.first, range.last, [&](const raft::entry& entry) {
    if (const auto payload = cluster::decode_payload(entry))
      if (const auto* const change = std::get_if<cluster::set_clock_offset>(&payload->operation))
        unix_offset = std::chrono::milliseconds(change->offset_ms);
    visit(entry, unix_offset);
  });
}

std::string format_write_line(write_position position, std::string_view time, const write_summary& summary) {
  return fmt::format("  {}  {}  {}\n", format_position(position), time, summary.text);
}

void list_history(disk::log_history& history) {
  if (history.spans().empty())
    app::print("The log has no entries that can be undone.\n");
  for (const auto& range : history.spans()) {
    app::print("Entries {} to {}. Times are UTC.\n", range.first.value, range.last.value);
    read_with_offset(history, range, [](const raft::entry& entry, std::chrono::milliseconds unix_offset) {
      write_position position{entry.index};
      for (const auto& summary : summarize_entry(entry, false)) {
        app::print("{}",
                   app::lines{format_write_line(position, format_utc(entry.time, unix_offset), summary)});
        ++position.offset;
      }
    });
  }
}

[[noreturn]] void reject_position(const recover_arguments& arguments, const std::string& reason) {
  throw app::usage_error(
      fmt::format("{}: {}. See --list, or use another node's directory", arguments.from, reason));
}

/// The first entry at or after `--before-time`.
log_index find_by_time(disk::log_history& history, const recover_arguments& arguments) {
  const auto limit = parse_time(arguments.before_time);
  if (!limit)
    throw app::usage_error(
        fmt::format("--before-time {}: expected a time such as \"2026-01-31 12:00:00\" (UTC) or "
                    "2026-01-31T13:00:00.250+01:00",
                    arguments.before_time));
  for (const auto& range : history.spans()) {
    std::optional<log_index> found;
    bool has_earlier_state =
        range.base && range.base->time.ms + unix_offset_of(range.base).count() < limit->ms;
    read_with_offset(history, range, [&](const raft::entry& entry, std::chrono::milliseconds unix_offset) {
      if (found || entry.time.ms == 0) // the founding entries have no time
        return;
      if (entry.time.ms + unix_offset.count() < limit->ms)
        has_earlier_state = true;
      else
        found = entry.index;
    });
    if (found && !has_earlier_state)
      reject_position(arguments, fmt::format("the state at {} is not retained", arguments.before_time));
    if (found)
      return *found;
  }
  reject_position(arguments, fmt::format("the log has no entry at or after {}", arguments.before_time));
}

const history_span& find_span(disk::log_history& history, write_position position,
                              const recover_arguments& arguments) {
  const auto before = position.index;
  const auto& spans = history.spans();
  const auto range = std::ranges::find_if(spans, [=](const auto& next) { return before <= next.last; });
  if (spans.empty())
    reject_position(arguments, "the log has no entries that can be undone");
  if (range == spans.end())
    reject_position(arguments, fmt::format("entry {} is beyond the log, which ends at index {}", before.value,
                                           spans.back().last.value));
  if (before < range->first)
    reject_position(arguments, fmt::format("entry {} is already covered by the snapshot at index {}, and the "
                                           "state before it is not retained",
                                           before.value, range->first.value - 1));
  // If the term matches, so do all earlier entries (section 5.3), whatever commit index this node has stored.
  history.read(before, before, [&](const raft::entry& entry) {
    if (arguments.term != term_number{} && entry.term != arguments.term)
      reject_position(arguments,
                      fmt::format("entry {} has term {}, not {}: this log may end in uncommitted entries",
                                  before.value, entry.term.value, arguments.term.value));
    if (position.offset > 0 && position.offset >= cluster::decode_writes(entry).size())
      reject_position(arguments,
                      fmt::format("entry {} has no write {}", before.value, format_position(position)));
  });
  return *range;
}

void print_left_out(disk::log_history& history, write_position before, bool is_abridged) {
  std::uint64_t entries = 0, writes = 0, operations = 0;
  std::string lines;
  for (const auto& range : history.spans())
    read_with_offset(history, range, [&](const raft::entry& entry, std::chrono::milliseconds unix_offset) {
      if (entry.index < before.index)
        return;
      ++entries;
      const auto summaries = summarize_entry(entry, is_abridged);
      for (auto offset = entry.index == before.index ? before.offset : 0; offset < summaries.size();
           ++offset) {
        operations += summaries[offset].is_keyspace_operation ? 1U : 0U;
        if (++writes <= max_listed_writes || !is_abridged)
          lines += format_write_line({entry.index, offset}, format_utc(entry.time, unix_offset),
                                     summaries[offset]);
      }
    });
  app::print("Left out: {} to {} ({} {}, {}). Times are UTC.\n{}", format_position(before),
             history.spans().back().last.value, entries, entries == 1 ? "entry" : "entries",
             app::pluralize(operations, "keyspace operation"), app::lines{lines});
  if (is_abridged && writes > max_listed_writes)
    app::print("  and {} more: add --dry-run to list all\n", writes - max_listed_writes);
  app::print("Some of these may be uncommitted, and another node's log may be longer.\n");
}

void recover_before(disk::log_history& history, const disk::log_identity& owner, write_position before,
                    const recover_arguments& arguments) {
  const bool splits_entry = before.offset > 0;
  const auto last = splits_entry ? before.index : before.index - 1;
  recovery::replayed_state state(history, find_span(history, before, arguments), owner, before.index,
                                 before.offset, report_crashes(arguments.from));
  const auto view = state.take_backup();
  if (!arguments.is_dry_run)
    write_backup(view.header, *view.data, arguments.to);
  app::print("{} the state up to {}{}.\n", arguments.is_dry_run ? "Would recover" : "Recovered",
             describe_end(view.header),
             splits_entry
                 ? fmt::format(", with only {} of that entry", app::pluralize(before.offset, "write"))
                 : "");
  // A deposed leader may hold entries that the cluster has replaced.
  if (const auto next = std::max(history.commit(), state.base()) + 1;
      next <= last && arguments.term == term_number{})
    app::print("Warning: the state includes entries {} to {}, which this node does not know to be committed. "
               "Add --term to verify them.\n",
               next.value, last.value);
}

void validate_recover_arguments(const recover_arguments& arguments) {
  if (arguments.is_listing)
    return;
  if (!arguments.before && arguments.before_time.empty())
    throw app::usage_error("--before is required, unless --before-time or --list is given");
  if (arguments.before && arguments.before->index.value <= 1)
    throw app::usage_error("--before must be at least 2: no state precedes entry 1");
  if (arguments.is_dry_run)
    return;
  if (arguments.to.empty())
    throw app::usage_error("TO is required, unless --dry-run is given");
  require_safe_target(arguments.to, arguments.from);
}

/// A long history has more segments than the usual soft limit of 1,024.
void allow_many_open_files() {
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
  }
}

int run_recover(const recover_arguments& arguments) {
  validate_recover_arguments(arguments);
  disk::posix_file_system files(arguments.from, disk::posix_file_system::access::unlocked);
  const auto owner = disk::salvage_identity(files);
  if (!arguments.force)
    recovery::read_log(files, recovery::if_incomplete::refuse);
  allow_many_open_files();
  disk::log_history history(arguments.from);
  if (arguments.is_listing) {
    list_history(history);
    return 0;
  }
  const auto before = arguments.before ? *arguments.before : write_position{find_by_time(history, arguments)};
  recover_before(history, owner, before, arguments);
  std::fflush(stdout); // even decoding the offending entry might crash
  print_left_out(history, before, !arguments.is_dry_run);
  if (!arguments.is_dry_run)
    app::print("To use it: troupe-admin restore {} DATA_DIR\n", shell_word(arguments.to));
  return 0;
}

write_position parse_before(const std::string& text) {
  if (const auto position = parse_position(text))
    return *position;
  throw CLI::ValidationError("--before", text + " is not a position such as 1207 or 1207.3");
}

} // namespace

void add_recover_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<recover_arguments>();
  auto* command = app::add_subcommand(
      app, "recover", "Restores the state before a write or a time, such as before an accidental FLUSHALL");
  command
      ->add_option("FROM", arguments->from, "data directory of a running or stopped node; opened read-only")
      ->required();
  auto* to = command->add_option("TO", arguments->to, "an empty directory, or one that does not exist yet");
  auto* before =
      command
          ->add_option_function<std::string>(
              "--before", [arguments](const std::string& text) { arguments->before = parse_before(text); },
              "the first write to leave out, from --list or from a crashed server's last log line")
          ->type_name("INDEX[.N]");
  auto* before_time =
      command
          ->add_option("--before-time", arguments->before_time,
                       "leave out the entries from this time on: \"2026-01-31 12:00:00\" (UTC)")
          ->type_name("TIME")
          ->excludes(before);
  command
      ->add_option("--term", arguments->term.value,
                   "the term of the first entry to leave out; verifies that FROM holds the same entry")
      ->type_name("TERM")
      ->check(app::uint64_validator());
  command
      ->add_flag("--list", arguments->is_listing, "list the writes that can be undone, without their values")
      ->excludes(to)
      ->excludes(before)
      ->excludes(before_time);
  command->add_flag("--dry-run", arguments->is_dry_run,
                    "list all writes that would be left out, and write nothing");
  command->add_flag("--force", arguments->force, "use what is readable of a damaged directory");
  command->footer("TO lacks that write and all later ones. It is a backup: use it with troupe-admin restore. "
                  "--retention decides how far back FROM reaches.");
  command->callback([arguments, &status] { status = run_recover(*arguments); });
}

} // namespace troupe::admin
