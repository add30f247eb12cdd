#include "app/sim/reports/failure_report.hpp"

#include "actors/trace/numbered_lines.hpp"
#include "actors/trace/real_clock.hpp"
#include "app/replication_argument.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/summary.hpp"
#include "app/trace_file.hpp"
#include "app/version.hpp"
#include "protocol/quote.hpp"
#include "protocol/quote_syntax.hpp"
#include "testkit/check/trace/explanation.hpp"
#include "testkit/course/client_pool.hpp"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdlib>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <unistd.h>

namespace troupe::sim {

namespace {

constexpr std::size_t last_output_lines = 5;
constexpr std::size_t last_error_lines = 20;
constexpr std::size_t max_stack_lines = 2'000;
constexpr std::size_t max_schedule_lines = 30;

/// The figures that the course grades, with their tiers, and then what explains them. The tiers of a failed
/// run are left out, because they are the worst whatever its figures are.
std::vector<std::string> grade_lines(const run_result& run) {
  const auto tier = [&](std::size_t metric) {
    return run.verdict.tiers && run.verdict.passed()
               ? fmt::format(" (tier {})", run.verdict.tiers->at(metric))
               : "";
  };
  std::vector lines{fmt::format(
      "{}{}, {}{}, {}{}, median latency {}{}", app::pluralize(run.stats.total_msgs, "message"), tier(0),
      app::pluralize(run.stats.failures(), "failure"), tier(1),
      app::pluralize(run.stats.duplicates, "duplicate"), tier(2),
      run.latency.median ? fmt::format("{:.2f} ms", *run.latency.median * 1000) : "unknown", tier(3))};
  for (const auto& grade : run.analysis.grades)
    lines.push_back(grade.text());
  return lines;
}

struct annotated_trace {
  std::string text;
  web::annotations notes;
  std::vector<std::uint64_t> last_events{}; ///< for each finding in focus, the id of its last message
};

/// The findings of the run that are not in focus.
std::vector<diagnosis::finding> other_findings(const process_outcome& outcome,
                                               const std::vector<illustrated_finding>& focus) {
  auto others = outcome.result.analysis.findings;
  std::erase_if(others, [&](const diagnosis::finding& found) {
    return std::ranges::any_of(focus, [&](const illustrated_finding& shown) {
      return shown.finding.broken == found.broken && shown.finding.signature == found.signature;
    });
  });
  return others;
}

/// @param focus  the findings to show with all of their evidence. Each other one of the run gets a sentence
annotated_trace trace_of(const process_outcome& outcome, const trace::header& header,
                         const std::optional<course::failure>& failure,
                         const std::vector<illustrated_finding>& focus) {
  annotated_trace result{{}, {.grades = grade_lines(outcome.result)}};
  if (outcome.result.verdict.is_inconclusive())
    result.notes.doubt = outcome.result.verdict.untested.front();
  for (auto& line : result.notes.grades)
    std::ranges::replace(line, '`', '"');
  std::vector<diagnosis::evidence_item> links;
  std::vector<std::size_t> titles;
  const auto add = [&](std::string text, const diagnosis::evidence_item& link) {
    std::ranges::replace(text, '`', '"'); // the viewer shows plain text
    result.notes.findings.push_back(
        {std::move(text), 0, link.when == diagnosis::evidence_item::moment::arrival});
    links.push_back(link);
  };
  const auto add_title = [&](const diagnosis::finding& found) {
    add(fmt::format("{}: {}", title_of(found.broken), found.summary),
        found.broken == diagnosis::rule::crash ? found.evidence.front() : found.evidence.back());
  };
  // The page opens on its first sentence, so a violation goes before mere advice.
  const auto others = other_findings(outcome, focus);
  const bool are_others_first =
      std::ranges::none_of(focus, [](const auto& shown) { return is_violation(shown.finding.broken); }) &&
      std::ranges::any_of(others, diagnosis::is_violation, &diagnosis::finding::broken);
  if (are_others_first)
    std::ranges::for_each(others, add_title);
  for (const auto& [found, code] : focus) {
    titles.push_back(links.size());
    add_title(found);
    for (const auto& item : found.evidence)
      add(caption_of(item), item);
    add(std::string(describe(found.broken).demand), {});
    result.notes.source += format_whole_turns(code);
  }
  if (!are_others_first)
    std::ranges::for_each(others, add_title);
  if (const auto omissions = outcome.recording.describe_omissions(); !omissions.empty())
    add(omissions, {});
  string_sink buffer;
  trace::recorder recorder(buffer);
  const auto ids =
      outcome.recording.write_trace(recorder, outcome.result.analysis.known, failure,
                                    outcome.recording.start() + outcome.result.stats.elapsed, links);
  for (std::size_t i = 0; i < ids.size(); ++i)
    result.notes.findings[i].event = ids[i];
  for (const auto title : titles)
    result.last_events.push_back(ids[title]);
  result.text = trace::format_file(header, buffer.records());
  return result;
}

std::string explanation_of(const std::string& trace) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(trace));
  std::string text;
  for (const auto& fact : trace::explain_failure(trace::timeline(std::move(files))))
    text += fmt::format("  {}\n", fact.text);
  return text;
}

std::string likely_cause_of(const diagnosis::analysis& analysis) {
  if (!analysis.likely)
    return {};
  const auto& symptom = analysis.likely->symptom;
  const auto blamed =
      analysis.likely->blame([&](diagnosis::rule suspect) { return analysis.find(suspect) != nullptr; });
  const auto& cause = blamed.empty() ? symptom : *analysis.find(blamed.front());
  return paragraph(
      fmt::format("The likely cause is {}. {} {}", title_of(cause.broken), symptom.summary, cause.remedy), 2);
}

std::string cause_of(const run_result& run, const std::optional<illustrated_finding>& cause) {
  if (cause) {
    auto text = fmt::format("  {} is {}.\n{}", run.analysis.proven_cause() ? "The cause" : "A likely cause",
                            title_of(cause->finding.broken), format_finding(*cause));
    for (const auto other : std::span(run.analysis.causes).subspan(1))
      text += fmt::format("  Another likely cause is {}.\n{}", title_of(other),
                          format_finding({*run.analysis.find(other), {}}));
    return text;
  }
  const auto broken = list_violations({run});
  const auto likely = likely_cause_of(run.analysis);
  return broken.empty()
             ? likely
             : likely +
                   paragraph(
                       fmt::format("This run also broke {}, but the messages prove no link to its failure.",
                                   broken),
                       2);
}

/// Whether the line is a frame of a stack, as Node.js, Java and Ruby print them.
bool is_stack_frame(std::string_view line) {
  constexpr std::size_t max_indent = 8;
  return std::min(line.find("at "), line.find("from ")) <= max_indent &&
         std::isalnum(static_cast<unsigned char>(line.front())) == 0;
}

/// Chooses `count` lines from the end of the output. Most languages print an error's message above its stack,
/// so long stacks give way.
std::vector<std::string> last_words(const std::vector<std::string>& lines, std::size_t count) {
  constexpr std::size_t max_frames = 4;
  std::vector<std::string> kept;
  std::optional<std::size_t> panic; // of Go or Rust
  for (std::size_t frames = 0; const auto& line : lines) {
    frames = is_stack_frame(line) ? frames + 1 : 0;
    if (line.starts_with("panic: ") || line.starts_with("fatal error: ") ||
        line.find(" panicked at ") != line.npos)
      panic = kept.size();
    if (frames <= max_frames + 1)
      kept.push_back(frames <= max_frames ? line : "    ...");
  }
  count = std::min(count, kept.size());
  const auto chosen = std::span(kept).subspan(std::min(panic.value_or(SIZE_MAX), kept.size() - count), count);
  return {chosen.begin(), chosen.end()};
}

std::string last_output_of(const process_outcome& outcome) {
  const auto& failure = *outcome.result.stats.first_failure;
  if (failure.kind != course::failure_kind::died && failure.kind != course::failure_kind::hang)
    return {};
  // The streams are shown apart, because buffered output can arrive after the error that ended the replica.
  const auto show = [&](output_stream stream, std::string_view name, std::size_t count) {
    const auto lines =
        last_words(outcome.recording.last_output(failure.replica, stream, max_stack_lines), count);
    return lines.empty() ? ""
                         : fmt::format("  The last {} of {}:\n    {}\n", name, to_string(failure.replica),
                                       fmt::join(lines, "\n    "));
  };
  return show(output_stream::standard_output, "output", last_output_lines) +
         show(output_stream::standard_error, "error output", last_error_lines);
}

/// The line that names a file, or says why it is missing.
template <class Write>
std::string try_to_write(std::string_view label, const std::string& name, Write write) {
  try {
    const auto path = (failure_directory() / name).string();
    write(path);
    return fmt::format("  {:<8}{}\n", fmt::format("{}:", label), path);
  } catch (const std::runtime_error& error) {
    return fmt::format("  cannot write the {}: {}\n", label, error.what());
  }
}

std::string write_output(const process_outcome& outcome, const std::string& stem) {
  if (!outcome.recording.has_output())
    return {};
  return try_to_write("output", stem + ".log", [&](const std::string& path) {
    app::write_file(path, [&](std::ostream& out) { outcome.recording.write_output(out); });
  });
}

std::string describe(const course::event& event, const course::event_outcome& outcome) {
  std::vector<std::string> names;
  for (const auto id : outcome.targets)
    names.push_back(to_string(id));
  const auto type = to_string(event.type);
  if (is_network_fault(event.type))
    return event.amount > 0 ? fmt::format("{} {}", type, event.amount) : fmt::format("{} ends", type);
  if (names.empty())
    return std::string(type);
  return fmt::format("{} ({}{})", type, type.starts_with("part") ? "the majority is " : "",
                     fmt::join(names, " "));
}

} // namespace

std::string replica_arguments(const options& opts) {
  std::string text;
  if (!opts.replica_argument.empty())
    text += " --replica " + shell_word(opts.replica_argument);
  if (opts.transport != transport_names[0])
    text += " --transport " + opts.transport;
  if (!opts.protocol_argument.empty())
    text += " --protocol " + shell_word(opts.protocol_argument);
  return text + app::replication_argument(opts.replication);
}

std::string command_for(const options& opts, run_mode mode, const std::string& scenario) {
  std::string text = opts.chaos ? "troupe-sim chaos" : "troupe-sim";
  if (opts.durable)
    text += " --durable";
  if (mode == run_mode::real && !opts.chaos)
    text += " --real";
  text += replica_arguments(opts);
  return text + (opts.chaos ? opts.chaos_arguments + " --runs 1" : " " + shell_word(scenario));
}

trace::header header_for(const run_plan& plan, instant start, std::string command) {
  const trace::header header{.program = std::string(app::version),
                             .mode = std::string(to_string(plan.mode)),
                             .scenario = plan.scenario->name,
                             .seed = plan.seed,
                             .command = std::move(command),
                             .replica = "",
                             .replicas = plan.scenario->replicas,
                             .start_time = start};
  return plan.mode == run_mode::real ? trace::with_clock(header) : header;
}

std::filesystem::path failure_directory() {
  static const auto directory = []() -> std::filesystem::path {
    constexpr auto name = "troupe-failures";
    std::error_code error;
    std::filesystem::create_directory(name, error);
    if (!error && ::eaccess(name, W_OK | X_OK) == 0)
      return name;
    auto path = (app::temp_directory_path() / "troupe-failures-XXXXXX").string();
    if (!::mkdtemp(path.data()))
      throw std::system_error(errno, std::generic_category(), path);
    return path;
  }();
  return directory;
}

std::string report_failure(const process_outcome& outcome, const trace::header& header,
                           const std::string& stem, const options& opts,
                           const std::optional<illustrated_finding>& cause) {
  const auto trace = trace_of(outcome, header, outcome.result.stats.first_failure,
                              cause ? std::vector{*cause} : std::vector<illustrated_finding>());
  auto text = explanation_of(trace.text) + last_output_of(outcome) + cause_of(outcome.result, cause);
  if (opts.html.empty())
    text += try_to_write("page", stem + ".html", [&](const std::string& path) {
      write_html_report(trace.text, opts.trace.empty() ? stem : opts.trace, path, trace.notes);
    });
  if (opts.trace.empty())
    text += try_to_write("trace", stem + ".jsonl",
                         [&](const std::string& path) { app::write_file(path, trace.text); });
  return text + write_output(outcome, stem);
}

run_page write_run_page(const process_outcome& outcome, const trace::header& header, const std::string& stem,
                        const std::vector<illustrated_finding>& findings, bool writes_output) {
  const auto& failure = outcome.result.stats.first_failure;
  auto verdict = failure;
  for (const auto& [found, code] : findings)
    if (!verdict && is_violation(found.broken)) // mere advice leaves a run that has passed as it is
      verdict = as_failure(found, outcome.recording.start());
  for (const auto& found : outcome.result.analysis.findings)
    if (!verdict && is_violation(found.broken))
      verdict = as_failure(found, outcome.recording.start());
  const auto trace = trace_of(outcome, header, verdict, findings);
  run_page page{.last_events = trace.last_events};
  page.files = try_to_write("page", stem + ".html", [&](const std::string& path) {
    write_html_report(trace.text, stem, path, trace.notes);
    page.path = path;
  });
  page.files += writes_output ? write_output(outcome, stem) : "";
  if (failure && outcome.result.analysis.causes.empty())
    page.story =
        explanation_of(trace.text) + last_output_of(outcome) + cause_of(outcome.result, std::nullopt);
  return page;
}

std::string save_protocol(const diagnosis::protocol& known) {
  std::string saved;
  try_to_write("protocol", "protocol.json", [&](const std::string& path) {
    app::write_file(path, format_protocol(known));
    saved = path;
  });
  return saved;
}

std::string describe_start_failure(const process_outcome& outcome) {
  const auto& failure = outcome.result.stats.first_failure;
  return failure ? fmt::format("{}\n{}", failure->detail, last_output_of(outcome)) : "it stayed silent\n";
}

std::string describe_fallback(const options& opts, std::string_view reason) {
  return fmt::format("note: {} cannot run on virtual time, because {}. It runs on real time instead, "
                     "so a seed repeats the faults, but not the run.",
                     opts.replica_argument.empty() ? opts.replica : opts.replica_argument, reason);
}

void write_requested_files(const process_outcome& outcome, const trace::header& header, const options& opts,
                           const std::string& replica_traces) {
  const auto& analysis = outcome.result.analysis;
  std::vector<illustrated_finding> causes;
  for (const auto cause : analysis.causes)
    causes.push_back({*analysis.find(cause), {}});
  const auto [trace, notes, last_events] =
      trace_of(outcome, header, outcome.result.stats.first_failure, causes);
  if (!opts.trace.empty())
    app::write_file(opts.trace, trace);
  if (opts.html.empty())
    return;
  std::vector<trace::recording> files;
  files.push_back(trace::read(trace, opts.trace.empty() ? header.scenario : opts.trace));
  if (!replica_traces.empty())
    for (const auto& path : trace::replica_trace_paths(replica_traces)) // third-party replicas write none
      if (const auto text = disk::read_file(path, app::trace_text); text.starts_with(R"({"event":"header")"))
        files.push_back(trace::read(text, path));
  write_html_report(std::move(files), opts.html, notes);
}

std::string describe_schedule(const process_outcome& outcome) {
  const auto& config = outcome.replay;
  const auto& fired = outcome.result.stats.events;
  std::multimap<duration, std::string> lines;
  if (config.drops > 0)
    lines.emplace(duration::zero(), fmt::format("loss {}", config.drops));
  for (std::size_t i = 0; i < fired.size(); ++i)
    lines.emplace(fired[i].time, describe(config.events[i], fired[i]));
  for (std::size_t i = 0; i < config.workload->size(); ++i) {
    const auto& request = (*config.workload)[i];
    // The course's simulator sends a request when it next wakes up. Its history has one operation for each.
    const auto sent = config.checks == course::check_set::course
                          ? duration(outcome.history[i].call_time) - outcome.recording.start().since_start
                          : config.start_wait + request.time;
    lines.emplace(sent, fmt::format("{} {} {}", to_string(course::client_id(request.client)),
                                    to_string(request.kind), request.key));
  }
  if (config.checks == course::check_set::linearizability &&
      outcome.as_failed_run().failed_after >= config.start_wait + config.lifetime)
    lines.emplace(config.start_wait + config.lifetime,
                  "the faults end; one more put, then a get of each key");
  std::string text;
  if (lines.size() <= max_schedule_lines)
    for (const auto& [time, line] : lines)
      text += fmt::format("  {:>8.3f} s  {}\n", in_seconds(time), line);
  return text;
}

std::string describe_interrupted_run(const run_plan& plan, const course::run_stats& stats,
                                     const run_recording& recording) {
  constexpr std::size_t max_types = 4;
  auto text =
      fmt::format("{} (seed {}) was interrupted at {:.3f} s. So far:\n  {} of {} requests were answered, "
                  "after {} retries\n  {} messages went between replicas",
                  plan.scenario->name, plan.seed, in_seconds(stats.elapsed), stats.gets_ok + stats.puts_ok,
                  stats.gets + stats.puts, stats.retries, stats.total_msgs);
  std::vector<std::pair<std::uint64_t, std::string_view>> types;
  for (const auto& [type, count] : stats.msgs_by_type)
    types.emplace_back(count, type);
  std::ranges::sort(types, std::greater());
  for (std::size_t i = 0; i < std::min(types.size(), max_types); ++i)
    text += fmt::format("{} {} {}", i == 0 ? ':' : ',', types[i].first, printable(types[i].second));
  if (const auto last = recording.last_peer_message(); !last.empty())
    text += fmt::format("\n  the last was {}", printable(last, 300));
  if (stats.first_failure)
    text += fmt::format("\n  it has already failed: {}", to_string(*stats.first_failure));
  return text;
}

} // namespace troupe::sim
