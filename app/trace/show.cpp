// troupe-trace show: prints a trace as a human-readable log.

#include "actors/json/directory.hpp"
#include "app/command_line.hpp"
#include "app/print.hpp"
#include "app/trace/command.hpp"
#include "app/trace/filter.hpp"
#include "app/trace_file.hpp"
#include "app/trace_options.hpp"
#include "testkit/trace/actor_records.hpp"
#include "testkit/trace/blank_line.hpp"

#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fmt/color.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <memory>
#include <optional>
#include <poll.h>
#include <set>
#include <tuple>
#include <unistd.h>

#include <utility>

namespace troupe::trace_app {

namespace {

struct show_options {
  app::trace_input input;
  trace_app::filter filter;
  bool follow = false;
  bool no_truncate = false;
};

/// Lines are truncated to this length unless --whole is given.
constexpr std::size_t max_line_bytes = 220;
constexpr auto poll_interval = std::chrono::milliseconds(200);

constexpr std::array<std::string_view, 8> troupe_actors{"network",   "peer_network", "router",     "raft",
                                                        "log_store", "applier",      "supervisor", "net"};

bool use_color() {
  const char* no_color = std::getenv("NO_COLOR");
  return isatty(STDOUT_FILENO) == 1 && !(no_color && *no_color);
}

/// Highlights violations, undelivered messages, notes and role changes.
fmt::text_style style_of(const trace::trace_record& record) {
  if (record.event == "violation" || (record.kind == trace::event_kind::network && record.outcome != "sent"))
    return fg(fmt::terminal_color::red);
  if ((record.kind == trace::event_kind::note && record.event != "output") || record.outcome == "exit" ||
      record.outcome == "late")
    return fg(fmt::terminal_color::yellow);
  if (record.raft.contains("\"role\""))
    return fg(fmt::terminal_color::green) | fmt::emphasis::bold;
  return {};
}

class printer {
 public:
  printer(const show_options& options, std::int64_t start_time, trace::replica_namer namer = nullptr)
      : options_(options), filter_(options.filter), namer_(std::move(namer)), start_time_(start_time),
        color_(use_color()) {}

  /// Returns false if the record was filtered out.
  bool print(const trace::trace_record& record) {
    if (!filter_.matches(record, start_time_))
      return false;
    const auto prefix = fmt::format("{} #{:<6} ", format_seconds(record.begin - start_time_), record.id);
    if (options_.filter.why && record.kind != trace::event_kind::note) {
      const auto sentences = trace::describe_decisions(record, namer_);
      for (std::size_t i = 0; i < sentences.size(); ++i)
        if (!is_routine(record.decisions[i]))
          app::print("{}{}\n", prefix, sentences[i]);
      return true;
    }
    const auto self = parse_replica_id(record.replica);
    auto line = fmt::format("{}{:<14} {}", prefix,
                            self && namer_ && options_.filter.why ? namer_(*self) : location_of(record),
                            describe(record));
    if (!options_.no_truncate)
      line = ellipsize(std::move(line), max_line_bytes);
    line = app::shown(line) + format_decisions(record, prefix.size());
    if (color_)
      line = fmt::format(style_of(record), "{}", line);
    app::print("{}\n", app::lines{line, color_});
    return true;
  }

 private:
  const show_options& options_;
  trace_app::filter filter_;
  trace::replica_namer namer_;
  std::int64_t start_time_;
  bool color_;
};

/// Sleeps for one poll interval. Returns false if the reader of stdout has exited.
bool wait_for_more() {
  std::fflush(stdout);
  pollfd out{STDOUT_FILENO, 0, 0}; // no events requested, so only errors such as a broken pipe are reported
  return ::poll(&out, 1, static_cast<int>(poll_interval.count())) != 1;
}

/// The first line, which is the header, creates the printer. Returns false after the last record.
bool print_line(const std::string& line, const show_options& options, std::optional<printer>& out) {
  if (!out) {
    out.emplace(options, trace::read(line).start_time);
    return true;
  }
  const auto record = trace::read_line(line);
  out->print(record);
  return record.event != "end";
}

/// Like tail -f, but stops at the `end` record.
exit_status follow(const show_options& options) {
  if (options.input.files.size() != 1 || options.input.files.front() == "-")
    throw usage_error("--follow requires exactly one file");
  const auto& path = options.input.files.front();
  disk::input_file file(path, app::trace_text);
  std::optional<printer> out;
  std::string line;
  for (std::size_t number = 1;;) {
    const auto part = file.read_line();
    if (part.empty()) {
      std::error_code size_error; // an unlinked file may still be written to
      if (const auto size = std::filesystem::file_size(path, size_error); !size_error && size < file.offset())
        throw usage_error(fmt::format("{}: file truncated", path));
      if (!wait_for_more())
        return success;
      continue;
    }
    line += part;
    try {
      if (!trace::is_blank(line) && !print_line(line, options, out))
        return success;
      line.clear();
    } catch (const trace::read_error& error) {
      if (part.ends_with('\n')) // or else the rest may still come
        throw usage_error(fmt::format("{}: line {} {}", path, number, error.what()));
    }
    number += part.ends_with('\n') ? 1 : 0;
  }
}

/// Ids must be uppercase, as they are in traces.
bool is_replica_id(const std::string& text) {
  const auto id = parse_replica_id(text);
  return id && to_string(*id) == text;
}

/// Replaces each name by the ids that it has had.
void resolve_replicas(std::vector<std::string>& given, const std::map<std::string, std::string>& names) {
  for (const auto& text : std::exchange(given, {})) {
    const auto count = given.size();
    for (const auto& [id, name] : names)
      if (name == text)
        given.push_back(id);
    if (is_replica_id(text))
      given.push_back(text);
    if (given.size() == count)
      throw usage_error("--replica: must be four hexadecimal digits, such as 0001 or C000, or the name of a "
                        "member in the trace");
  }
}

/// Spells the name of one of Troupe's actors in lower case, and leaves any other as it is.
std::string normalize_actor(const std::string& name) {
  auto lower = name;
  for (auto& ch : lower)
    ch = static_cast<char>(std::tolower(static_cast<unsigned char>(ch)));
  return std::ranges::contains(troupe_actors, lower) ? lower : name;
}

/// Throws usage_error for a name that is neither of Troupe's actors, nor of a user's in this trace.
void check_actors(const std::vector<std::string>& given, const trace::timeline& timeline) {
  for (const auto& name : given) {
    if (std::ranges::contains(troupe_actors, name))
      continue;
    std::set<std::string_view> known(troupe_actors.begin(), troupe_actors.end());
    bool is_found = false;
    for (const auto& record : timeline.records())
      if (record.kind == trace::event_kind::actor) {
        known.insert(trace::without_number(record.to));
        is_found = is_found || record.to == name;
      }
    if (!is_found && !known.contains(name))
      throw usage_error(fmt::format("--actor: {} is not one of {}", name, fmt::join(known, ", ")));
  }
}

exit_status show(show_options options) {
  const auto& [from, to] = std::tie(options.filter.from_s, options.filter.to_s);
  if (from && to && *from > *to)
    throw usage_error(fmt::format("--from {} is later than --until {}", *from, *to));
  if (options.follow) {
    for (const auto& text : options.filter.replicas)
      if (!is_replica_id(text))
        throw usage_error("--replica: must be four hexadecimal digits, such as 0001 or C000; --follow does "
                          "not know the names of members");
    return follow(options);
  }
  const auto& timeline = options.input.read();
  resolve_replicas(options.filter.replicas, timeline.member_names());
  check_actors(options.filter.actors, timeline);
  for (const auto& file : timeline.files())
    app::print("{}: {} {}{}\n", file.path, file.mode, file.scenario.empty() ? file.replica : file.scenario,
               file.command.empty() ? "" : fmt::format(", seed {}, replay: {}", file.seed, file.command));
  print_member_names(timeline);
  printer out(options, timeline.start_time(), namer_of_nodes(timeline));
  bool any_matched = false;
  for (const auto& record : timeline.records())
    any_matched = out.print(record) || any_matched;
  if (!any_matched)
    app::print(stderr, "troupe-trace: none of the {} events matches\n", timeline.records().size());
  return any_matched ? success : not_found;
}

} // namespace

void add_show(CLI::App& app, exit_status& status) {
  auto options = std::make_shared<show_options>();
  auto* command = app::add_subcommand(app, "show", "Print a trace, one line per event");
  app::add_trace_options(*command, options->input);
  command->add_option("--replica", options->filter.replicas,
                      "Filter by a member's name, or by a replica's or client's id, such as 0001");
  command
      ->add_option("--actor", options->filter.actors,
                   "Filter by actor: network, peer_network, router, raft, log_store, applier, supervisor, "
                   "net, or one of your own, such as gateway or gateway#7")
      ->transform(normalize_actor);
  command->add_option("--type", options->filter.types,
                      "Filter by message type, including wrapped messages, by command name, by decision, or "
                      "by `output` or `actor`");
  command->add_option("--term", options->filter.terms, "Filter by Raft term")->check(app::uint64_validator());
  command->add_option("--key", options->filter.keys,
                      "Show only requests that have this argument or field value, and their replies");
  command->add_option("--client", options->filter.clients, "Filter by client id");
  command->add_option("--mid", options->filter.mids, "Filter by request MID");
  command->add_option("--from", options->filter.from_s, "Start time, in seconds since the start of the run")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->add_option("--to,--until", options->filter.to_s, "End time, in seconds")
      ->check(app::seconds_validator(-app::max_run_seconds, app::max_run_seconds));
  command->add_flag("--changes", options->filter.changes,
                    "Show only crashes, starts, pauses and Raft state changes other than lease extensions");
  command->add_flag("--why", options->filter.why,
                    "Show only faults and Raft's decisions, without those for every request");
  command->add_flag("--whole", options->no_truncate, "Do not truncate long lines");
  command->add_flag("--follow", options->follow, "Keep printing as the file grows");
  for (auto* option : command->get_options())
    if (option->nonpositional()) // or a filter would take all but the last file as further values
      option->allow_extra_args(false);
  command->footer("Repeat a filter to give it several values.");
  command->callback([options, &status] { status = show(*options); });
}

} // namespace troupe::trace_app
