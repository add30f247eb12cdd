// troupe-check trace: checks a trace for Raft invariant violations and for linearizability.

#include "app/check/command.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/history_of.hpp"
#include "testkit/check/trace/judge.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <fmt/format.h>
#include <memory>

namespace troupe::check {

namespace {

struct trace_options {
  std::vector<std::string> files;
  double time_limit_s = 10;
};

trace::recording read_recording(const std::string& path) {
  try {
    return trace::read(app::read_file(path), path);
  } catch (const trace::read_error& error) {
    throw usage_error(fmt::format("{}: {}", path, error.what()));
  }
}

/// Prints the time relative to `start_time`, like the other trace tools.
std::string describe(const trace::record& r, std::int64_t began) {
  const auto place = r.kind == trace::event_kind::message ? fmt::format("{}/{}", r.replica, r.to) : r.replica;
  auto text = fmt::format("{:.6f} #{} {} {}", static_cast<double>(r.begin - began) / 1e9, r.id, place,
                          r.kind == trace::event_kind::message ? r.type : r.event);
  if (!r.content.empty())
    text += " " + trace::parse(r.content).print();
  if (!r.raft.empty())
    text += fmt::format("  => {}", trace::parse(r.raft).print());
  return text;
}

/// Log replay also covers commands that the register model does not.
exit_status judge_by_log(const trace::client_history& told) {
  if (told.lacks_entries) {
    fmt::print("replies: unknown: an installed snapshot contains entries that are in no trace\n");
    return undecided;
  }
  const auto wrong = trace::replay_log(told);
  fmt::print("{} client operations: {}\n", told.seen.size(),
             wrong.empty() ? "linearizable in log order" : "not linearizable");
  for (const auto& problem : wrong)
    fmt::print("{}\n", problem);
  return wrong.empty() ? all_right : not_right;
}

exit_status judge_history(const trace::story& s, double limit_s) {
  const auto told = trace::history_of(s);
  if (told.seen.empty()) {
    fmt::print("no client operations in the trace\n");
    return all_right;
  }
  if (told.is_cut) {
    fmt::print("linearizability: unknown: the trace truncates long values, but appends need them in full\n");
    return undecided;
  }
  if (const auto* late = trace::find_late_beginning(s)) {
    fmt::print("linearizability: unknown: {} is missing the start of the run\n", late->path);
    return undecided;
  }
  if (const auto missing = trace::missing_members(s.files()); !missing.empty()) {
    fmt::print("linearizability: unknown: missing traces of {}\n", missing);
    return undecided;
  }
  if (told.has_others)
    return judge_by_log(told);
  if (!history::find_misfit(told.operations, told.writes_in_log)) {
    fmt::print("{} client operations: linearizable in log order\n", told.operations.size());
    return all_right;
  }
  history::check_limits limits;
  limits.time = std::chrono::nanoseconds(static_cast<std::int64_t>(limit_s * 1e9));
  const auto result = history::check(told.operations, limits);
  if (result.verdict == history::verdict::not_linearizable && told.lacks_entries) {
    fmt::print("linearizability: unknown: an installed snapshot contains entries that are in no trace\n");
    return undecided;
  }
  fmt::print("{} client operations: {}\n", told.operations.size(), to_string(result.verdict));
  if (result.explanation)
    fmt::print("{}\n", result.explanation->why);
  if (!result.undecided.empty())
    fmt::print("{}; try a higher --time-limit\n", result.undecided);
  return result.verdict == history::verdict::linearizable ? all_right
         : result.verdict == history::verdict::unknown    ? undecided
                                                          : not_right;
}

exit_status judge(const trace_options& o) {
  app::refuse_repeated(o.files);
  std::vector<trace::recording> files;
  bool damaged = false;
  for (const auto& path : o.files) {
    files.push_back(read_recording(path));
    if (!files.back().damage.empty())
      fmt::print("{}: {}\n", path, files.back().damage);
    else if (!files.back().complete)
      fmt::print("{}: no end record: the process was killed or is still running\n", path);
    damaged = damaged || !files.back().damage.empty();
  }
  if (const auto why = trace::why_not_one_run(files); !why.empty())
    throw usage_error(why);
  const trace::story s(std::move(files));
  if (std::none_of(s.records().begin(), s.records().end(),
                   [](const auto& r) { return r.kind == trace::event_kind::message; })) {
    fmt::print("unknown: the trace has no actor messages; each process writes its own file\n");
    return undecided;
  }
  if (const auto broken = trace::find_violation(s)) {
    fmt::print("violation: {}\n", broken->what);
    for (const auto* r : broken->events)
      if (r)
        fmt::print("  {}\n", describe(*r, s.began()));
    return not_right;
  }
  fmt::print("{} events: no Raft invariant violated{}\n", s.records().size(),
             damaged ? " before the corrupt record" : "");
  const auto status = judge_history(s, o.time_limit_s);
  return damaged ? std::max(status, status == not_right ? not_right : undecided) : status;
}

} // namespace

void add_trace_command(CLI::App& app, exit_status& status) {
  auto o = std::make_shared<trace_options>();
  auto* command = app.add_subcommand("trace", "Checks the traces of a run against the Raft invariants");
  command->footer("Exit status: 0 if all invariants hold, 1 for a violation, 2 if the verdict is unknown, 3 "
                  "for unreadable input or a usage error.");
  command
      ->add_option("files", o->files,
                   "Traces of one run (one per process, or one for the cluster); - reads standard input")
      ->required();
  command
      ->add_option("--time-limit", o->time_limit_s,
                   "Time limit of the linearizability check in seconds; if exceeded, the verdict is unknown")
      ->check(app::seconds_check(0.001, app::longest_seconds))
      ->capture_default_str();
  command->callback([o, &status] { status = judge(*o); });
}

} // namespace troupe::check
