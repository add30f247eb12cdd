#include "app/sim/diagnosis/diagnoser.hpp"

#include "actors/system/parallel.hpp"
#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/reports/output_files.hpp"
#include "app/sim/reports/terminal.hpp"
#include "app/sim/runs/process_reruns.hpp"
#include "app/sim/system/stop_signal.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <random>

namespace troupe::sim {

namespace {

using namespace std::chrono_literals;
using purpose = experiment::purpose;
using experiment_list = std::vector<const experiment*>;

/// The rest of a time limit is for the source lines and the pages.
constexpr double share_of_runs = 0.9;
/// The rest is for the runs that --only names.
constexpr double share_of_recognition = 0.5;
/// Further failures without a cause get no timeline, and no story.
constexpr std::size_t max_stories = 3;

/// A scenario that is bound to fail ends after so many further retries. They still show the loop.
constexpr std::uint64_t max_futile_retries = 2'000;

/// A storm has at least so many messages, and so many for each replica and second.
constexpr std::uint64_t min_storm_messages = 20'000, storm_rate = 2'000;

struct played_run {
  process_outcome outcome;
  diagnosis::script_log script;
  process_settings settings; ///< that replay it
};

experiment_list experiments_for(std::initializer_list<purpose> kinds) {
  experiment_list found;
  for (const auto kind : kinds)
    for (const auto& item : all_experiments())
      if (item.kind == kind)
        found.push_back(&item);
  return found;
}

/// No other command writes files with these names.
std::string stem_of(const experiment& item) { return "diagnosis-" + item.name; }

/// Also before overwriting one, which would follow a link.
void remove_own_file(const std::string& name) {
  const auto path = failure_directory() / name;
  app::reject_overwriting_input(path);
  std::error_code ignored;
  std::filesystem::remove(path, ignored);
}

/// The viewer's fragment for the whole evidence. It selects the event with this id.
std::string view_of(const diagnosis::finding& found, std::uint64_t event) {
  const auto first = std::ranges::min(found.evidence, {}, &diagnosis::evidence_item::sent).sent.since_start;
  const auto last = found.evidence.back().at.since_start;
  return fmt::format("#from={:.9f}&to={:.9f}&at={:.9f}&axis=events&event={}", in_seconds(first - 300us),
                     in_seconds(last + 300us), in_seconds(last), event);
}

class diagnoser {
 public:
  diagnoser(diagnose_options opts, const watchdog& guard, int stop_fd)
      : options_(std::move(opts)),
        protocol_check_(options_.protocol), settings_{options_.replica, guard, stop_fd} {
    settings_.is_cancelled = [this](duration) { return is_out_of_time(); };
    settings_.recognizes_protocol = settings_.checks_rules = false;
    settings_.protocol_check = &protocol_check_;
    report_.replica = options_.replica_argument;
    report_.seed = options_.seed.value_or(std::random_device()());
  }

  diagnosis_report run() {
    if (find_transport()) {
      report_.command =
          fmt::format("troupe-sim diagnose{} --seed {}", replica_arguments(options_), report_.seed);
      play_all();
      if (!has_skipped_)
        report_.protocol_mismatches = protocol_check_.find_mismatches();
    }
    if (has_skipped_)
      report_.end = diagnosis_report::ending::time_limit;
    share_of_limit_ = 1;
    try {
      write_files();
    } catch (const std::runtime_error& error) {
      console_.line(fmt::format("cannot write the report's files: {}", error.what()));
    }
    console_.end_progress();
    return std::move(report_);
  }

 private:
  bool is_out_of_time() const {
    return options_.time_limit_s &&
           in_seconds(std::chrono::steady_clock::now() - start_) >= share_of_limit_ * *options_.time_limit_s;
  }
  bool must_stop() const { return is_out_of_time() || stop_requested(settings_.stop_fd); }
  bool is_wanted(const experiment& item) const {
    return options_.only.empty() || std::ranges::count(options_.only, item.name) > 0;
  }

  void progress(const std::string& text) {
    if (console_.is_interactive())
      console_.show(text);
    else if (const auto now = std::chrono::steady_clock::now(); now >= next_line_) {
      console_.line(text);
      next_line_ = now + 5s;
    }
  }

  bool find_transport() {
    progress(fmt::format("starting {} (seed {})", report_.replica, report_.seed));
    std::map<std::string, std::vector<std::string_view>> failures;
    for (const auto name : transport_names) {
      if (options_.knows_transport && name != options_.transport)
        continue;
      const auto outcome = try_transport(name, settings_);
      has_skipped_ = must_stop();
      if (has_skipped_)
        return false;
      if (outcome && outcome->result.stats.valid_messages > 0) {
        options_.transport = report_.transport = name;
        return true;
      }
      failures[outcome ? describe_start_failure(*outcome) : "it took too long\n"].push_back(name);
    }
    for (const auto& [text, names] : failures)
      report_.start_failure += fmt::format("With the transport {}: {}", fmt::join(names, " or "), text);
    return false;
  }

  // ---- playing

  void play_all() {
    try {
      share_of_limit_ = options_.only.empty() ? share_of_runs : share_of_recognition;
      recognize();
      share_of_limit_ = share_of_runs;
      play_rest();
    } catch (const diagnosis::interrupted&) {
      has_skipped_ = true;
    }
  }

  /// Returns nullopt if the diagnosis has to stop. Thread-safe.
  std::optional<played_run> play(const experiment& item) {
    const auto seed = item.seed_in(report_.seed);
    run_plan plan{std::make_shared<const course::scenario>(
                      item.make_scenario(settings_.protocol, options_.transport, seed)),
                  run_mode::virtual_processes, seed};
    const auto log = std::make_shared<diagnosis::script_log>();
    auto settings = settings_;
    if (item.script)
      settings.make_adversary = [=, this, &item, known = settings_.protocol] {
        return item.make_provoker(known, options_.transport, seed, *log);
      };
    if (item.kind == purpose::survey || item.kind == purpose::calibration)
      end_at_storm(item, settings);
    auto outcome =
        must_stop() ? std::nullopt : execute(plan, item.is_course() ? with_early_end(settings) : settings);
    if (!outcome) {
      has_skipped_ = true;
      return std::nullopt;
    }
    for (auto& step : log->steps)
      step.first = {step.first - outcome->recording.start()};
    return played_run{std::move(*outcome), *log, std::move(settings)};
  }

  /// A storm shows nothing new after its first messages, and would take minutes to reach the limit of a run.
  void end_at_storm(const experiment& item, process_settings& settings) {
    const auto elapsed = std::make_shared<duration>();
    settings.is_cancelled = [this, elapsed](duration time) {
      *elapsed = time;
      return is_out_of_time();
    };
    settings.is_cut_short = [this, elapsed, &item](const course::scenario& scenario,
                                                   const course::run_stats& stats) {
      const auto seconds =
          static_cast<std::uint64_t>(std::chrono::ceil<std::chrono::seconds>(*elapsed).count());
      if (stats.total_msgs < std::max(min_storm_messages, seconds * scenario.replicas * storm_rate))
        return false;
      const auto commonest =
          std::ranges::max_element(stats.msgs_by_type, {}, [](const auto& type) { return type.second; });
      if (const std::lock_guard lock(mutex_); !std::exchange(has_reported_storm_, true))
        console_.line(fmt::format(
            "{} is cut short: the replicas flood each other, with {} messages in {} s, most often {}",
            item.name, stats.total_msgs, seconds, printable(commonest->first)));
      return true;
    };
  }

  /// Cuts a scenario short at the time limit, or in a futile loop of retries. Other runs are abandoned at the
  /// limit, because a part of one could make the protocol be misread.
  process_settings with_early_end(process_settings settings) {
    settings.is_cancelled = {};
    settings.is_cut_short = [this, useful = std::uint64_t{0}](const course::scenario& scenario,
                                                              const course::run_stats& stats) mutable {
      if (is_out_of_time())
        return has_skipped_ = true;
      if (!course::is_bound_to_fail(scenario, stats))
        useful = stats.retries;
      return stats.retries > useful + max_futile_retries;
    };
    return settings;
  }

  std::optional<process_outcome> execute(run_plan plan, const process_settings& settings) {
    run_observer silent;
    try {
      if (!needs_real_time_)
        return run_processes(plan, settings, silent);
    } catch (const needs_real_time& reason) {
      if (!needs_real_time_.exchange(true))
        console_.line(describe_fallback(options_, reason.what()) +
                      " The diagnosis will take several minutes; see --time-limit.");
    }
    plan.mode = run_mode::real;
    return run_processes(plan, settings, silent);
  }

  /// Plays runs whose rules can only be checked later, and keeps them in `kept_`.
  void play_early(const experiment_list& list) {
    parallel_for(list.size(), options_.jobs, [&](std::size_t index) {
      const auto& item = *list[index];
      auto run = item.is_course() && !is_wanted(item) ? std::nullopt : play(item);
      const std::lock_guard lock(mutex_);
      if (run && item.is_course() && run->outcome.result.stats.first_failure)
        console_.line(
            fmt::format("{} failed: {}", item.name, to_string(*run->outcome.result.stats.first_failure)));
      progress(fmt::format("recognizing the protocol: {} has ended", item.name));
      if (run)
        kept_.emplace(&item, std::move(*run));
      return true;
    });
  }

  diagnosis::transcript transcript_of(const process_outcome& outcome) const {
    auto run = outcome.recording.to_transcript(outcome.replay.replicas);
    run.must_stop = [this] { return analysis_must_stop(settings_.stop_fd); };
    return run;
  }

  /// Recognizes the protocol from the same runs in every diagnosis, so that a single run repeats exactly.
  void recognize() {
    progress("recognizing the protocol");
    std::map<const experiment*, diagnosis::transcript> transcripts;
    const auto read = [&](std::initializer_list<purpose> kinds) {
      std::vector<const diagnosis::transcript*> found;
      for (const auto* item : experiments_for(kinds)) {
        if (const auto run = kept_.find(item); run != kept_.end() && !transcripts.contains(item))
          transcripts.emplace(item, transcript_of(run->second.outcome));
        if (transcripts.contains(item))
          found.push_back(&transcripts.at(item));
      }
      return found;
    };
    auto& known = settings_.protocol;
    play_early(experiments_for({purpose::first_look, purpose::survey}));
    if (has_reported_storm_) // it would come again in each of the many further runs
      settings_.max_packets = min_storm_messages;
    known = diagnosis::recognize(read({purpose::survey}).empty() ? read({purpose::first_look})
                                                                 : read({purpose::survey}),
                                 options_.protocol);
    if (options_.only.empty() && !has_skipped_ && !kept_.empty() &&
        !kept_.begin()->second.outcome.result.verdict.passed())
      check_milestones(read({purpose::first_look, purpose::survey}));
    if (known.is_recognized() && report_.end == diagnosis_report::ending::complete)
      play_early(experiments_for({purpose::calibration}));
    if (const auto calibration = read({purpose::calibration}); !calibration.empty()) {
      known = diagnosis::infer_positions(read({purpose::calibration, purpose::survey}), known);
      known.timers = diagnosis::measure_timers(
          known.timers.need_messages ? calibration : read({purpose::calibration, purpose::survey}), known);
    }
    for (const auto& run : transcripts) // --only may keep these from being analyzed
      protocol_check_.add(run.second, known);
    report_.protocol = known;
  }

  void check_milestones(const std::vector<const diagnosis::transcript*>& runs) {
    if (auto all = diagnosis::find_milestones(runs, settings_.protocol);
        !std::ranges::all_of(all, &diagnosis::milestone::is_reached))
      report_.milestones = std::move(all);
    if (std::ranges::all_of(kept_,
                            [](const auto& run) { return run.second.outcome.result.stats.puts_ok == 0; }))
      report_.end = diagnosis_report::ending::unfinished_replica;
  }

  /// The course's scenarios come first: they cost marks, and they are the longest.
  experiment_list remaining_experiments() const {
    if (report_.end != diagnosis_report::ending::complete)
      return {};
    const bool can_provoke = report_.protocol.is_recognized();
    if (options_.only.empty())
      return experiments_for({purpose::course, can_provoke ? purpose::provocation : purpose::chaos});
    auto list = experiments_for(
        {purpose::course, purpose::other_course, purpose::provocation, purpose::second_try, purpose::chaos});
    std::erase_if(list,
                  [&](const auto* item) { return !is_wanted(*item) || (item->script && !can_provoke); });
    return list;
  }

  void play_rest() {
    const auto list = remaining_experiments();
    std::erase_if(kept_, [&](const auto& run) { return !is_wanted(*run.first); });
    planned_ = kept_.size() + list.size();
    for (auto& [item, run] : std::exchange(kept_, {}))
      add(*item, std::move(run));
    parallel_for(list.size(), options_.jobs, [&](std::size_t index) {
      for (const auto* item = list[index]; auto run = play(*item); ++item) {
        const bool tries_again = !run->script.missed.empty() && run->outcome.result.verdict.passed() &&
                                 options_.only.empty() && std::next(item)->kind == purpose::second_try &&
                                 !needs_real_time_;
        planned_ += tries_again ? 1 : 0;
        add(*item, std::move(*run));
        if (!tries_again)
          break;
      }
      return true;
    });
  }

  /// Checks the rules, and keeps the recording only if the report will show it. Thread-safe.
  void add(const experiment& item, played_run run) {
    auto& [result, replay, history, recording] = run.outcome;
    result.analysis = analyze(
        recording,
        item.is_course() && replay.checks == course::check_set::course ? *result.plan.scenario : replay,
        result.stats, settings_);
    history = {};
    shorten(run.outcome);
    const std::lock_guard lock(mutex_);
    const auto& added =
        report_.runs.emplace(&item, diagnosis_report::run{&item, result, run.script}).first->second;
    for (const auto& found : result.analysis.findings)
      if (added.counts_for(found.broken) && announced_.emplace(found.broken, found.signature).second)
        console_.line(fmt::format("found {} in {}{}", describe(found.broken).name, item.name,
                                  found.place.empty() ? "" : ", at " + short_path(found.place)));
    report_.collect_findings();
    kept_.emplace(&item, std::move(run));
    std::erase_if(kept_,
                  [shown = runs_to_show()](const auto& other) { return !shown.contains(other.first); });
    progress(fmt::format("{} of {} runs", report_.runs.size(), planned_.load()));
  }

  // ---- the files

  /// Removes the bulk of a recording. A replay keeps the output, because its user may have added prints.
  void shorten(process_outcome& outcome) const {
    std::set<std::uint64_t> serials;
    std::vector<instant> moments;
    if (const auto& failure = outcome.result.stats.first_failure)
      moments.push_back(failure->at);
    auto findings = outcome.result.analysis.findings;
    if (const auto& likely = outcome.result.analysis.likely)
      findings.push_back(likely->symptom);
    for (const auto& found : findings)
      for (const auto& item : found.evidence) {
        serials.insert(item.serial);
        moments.push_back(outcome.recording.start() + item.at.since_start);
      }
    outcome.recording.shorten_retry_loops(serials);
    if (options_.only.empty())
      outcome.recording.shorten_output(moments);
  }

  std::set<const experiment*> runs_to_show() const {
    std::set<const experiment*> shown;
    for (const bool is_course : {true, false})
      for (const auto& [item, run] : report_.runs)
        if (item->is_course() == is_course && run.fails_without_finding() && shown.size() < max_stories)
          shown.insert(item);
    for (const auto& entry : report_.findings)
      shown.insert(entry.shown_in);
    return shown;
  }

  /// Replays a run once for the source lines of all of its findings, and writes its page.
  void illustrate(const experiment& item) {
    const auto& run = kept_.at(&item);
    std::vector<diagnosis_report::entry*> entries;
    std::vector<diagnosis::evidence_item> evidence;
    for (auto& entry : report_.findings)
      if (entry.shown_in == &item) {
        entries.push_back(&entry);
        std::ranges::copy_if(entry.example.finding.evidence, std::back_inserter(evidence),
                             [&](const auto& cited) { return std::ranges::count(evidence, cited) == 0; });
      }
    const auto turns =
        must_stop() ? std::vector<executed_turn>() : find_executed_lines(run.outcome, run.settings, evidence);
    std::vector<illustrated_finding> findings;
    for (auto* entry : entries) {
      std::ranges::copy_if(turns, std::back_inserter(entry->example.code), [&](const auto& turn) {
        return std::ranges::count(entry->example.finding.evidence, turn.cited) > 0;
      });
      findings.push_back(entry->example);
    }
    if (stop_requested(settings_.stop_fd))
      return;
    auto& page = report_.runs.at(&item).page;
    page = write_run_page(
        run.outcome,
        header_for(run.outcome.result.plan, run.outcome.recording.start(), report_.replay_of(item)),
        stem_of(item), findings, !options_.only.empty());
    for (std::size_t i = 0; i < entries.size(); ++i)
      entries[i]->view = view_of(findings[i].finding, page.last_events[i]);
  }

  void write_files() {
    progress("writing the report");
    for (const auto& item : all_experiments())
      for (const auto* extension : {".html", ".log"})
        remove_own_file(stem_of(item) + extension);
    const auto shown = runs_to_show();
    const experiment_list list(shown.rbegin(), shown.rend());
    parallel_for(list.size(), options_.jobs, [&](std::size_t index) {
      illustrate(*list[index]);
      return true;
    });
    if (stop_requested(settings_.stop_fd))
      report_.end = diagnosis_report::ending::interrupted;
    if (options_.protocol_argument.empty() && !report_.runs.empty()) {
      remove_own_file("protocol.json");
      report_.protocol_file = save_protocol(report_.protocol);
    }
    remove_own_file("index.html");
    const auto path = (failure_directory() / "index.html").string();
    app::write_file(path, format_page(report_));
    report_.page = path;
  }

  diagnose_options options_;
  diagnosis::protocol_check protocol_check_;
  process_settings settings_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  double share_of_limit_ = share_of_runs;
  std::atomic<bool> needs_real_time_ = false;
  std::atomic<bool> has_skipped_ = false; ///< a run, because the diagnosis had to stop
  std::atomic<std::size_t> planned_ = 0;
  terminal console_{0};
  std::mutex mutex_; ///< guards the members below while runs are played
  bool has_reported_storm_ = false;
  std::chrono::steady_clock::time_point next_line_;
  diagnosis_report report_;
  std::map<const experiment*, played_run> kept_;
  std::set<std::pair<diagnosis::rule, std::string>> announced_;
};

} // namespace

diagnosis_report run_diagnosis(const diagnose_options& opts, const watchdog& guard, int stop_fd) {
  return diagnoser(opts, guard, stop_fd).run();
}

} // namespace troupe::sim
