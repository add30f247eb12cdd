#include "app/sim/runner.hpp"

#include "actors/json/directory.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "app/sim/output_files.hpp"
#include "app/sim/parallel.hpp"
#include "app/sim/real_run.hpp"
#include "app/sim/scratch_directory.hpp"
#include "app/sim/terminal.hpp"
#include "app/sim/virtual_run.hpp"
#include "app/version.hpp"

#include <atomic>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <memory>
#include <optional>

namespace troupe::sim {

namespace {

/// Observer for virtual runs. Prints only with --verbose.
class virtual_run_observer : public run_observer {
 public:
  virtual_run_observer(terminal& terminal, const options& options, const run_plan& plan)
      : terminal_(terminal), verbose_(options.verbose),
        prefix_(fmt::format("{} (seed {}) ", plan.scenario->name, plan.seed)) {}

  void on_replica_output(replica_id replica, duration since_start, const std::string& line) override {
    if (verbose_)
      terminal_.line(
          fmt::format("{}{:.6f} s: {}: {}", prefix_, in_seconds(since_start), to_string(replica), line),
          true);
  }
  void on_event(duration since_start, const std::string& text) override {
    if (verbose_)
      terminal_.line(fmt::format("{}{:.6f} s: {}", prefix_, in_seconds(since_start), text));
  }

 private:
  terminal& terminal_;
  bool verbose_;
  std::string prefix_;
};

/// Observer for real runs. Shows replica output and a progress bar.
class real_run_observer : public run_observer {
 public:
  real_run_observer(terminal& terminal, const options& options, const run_plan& plan, std::size_t run_index)
      : terminal_(terminal), run_index_(run_index), verbose_(options.verbose || terminal.is_interactive()),
        prefix_(options.jobs > 1 ? plan.scenario->name + " " : ""), state_{plan.scenario->name,
                                                                           {},
                                                                           plan.scenario->start_wait +
                                                                               plan.scenario->lifetime +
                                                                               plan.scenario->end_wait,
                                                                           no_replica} {
    terminal_.progress(run_index_, state_);
  }
  ~real_run_observer() override { terminal_.finished(run_index_); }

  /// troupe-replica prefixes its lines with its ID; other replicas may not.
  void on_replica_output(replica_id replica, duration since_start, const std::string& line) override {
    const auto id = fmt::format("{}: ", to_string(replica));
    terminal_.line(fmt::format("{}{}{}{}", prefix_,
                               verbose_ ? fmt::format("{:.3f} s: ", in_seconds(since_start)) : "",
                               line.starts_with(id) ? "" : id, line),
                   true);
  }
  void on_event(duration since_start, const std::string& text) override {
    if (verbose_)
      terminal_.line(fmt::format("{}{:.3f} s: {}", prefix_, in_seconds(since_start), text));
  }
  void on_progress(duration since_start, replica_id leader) override {
    state_.elapsed = since_start;
    state_.leader = leader;
    terminal_.progress(run_index_, state_);
  }

 private:
  terminal& terminal_;
  std::size_t run_index_;
  bool verbose_;
  std::string prefix_;
  run_progress state_;
};

/// Also true for an empty file, which a full disk can leave behind.
bool looks_like_trace(const std::filesystem::path& path) {
  constexpr std::string_view magic = R"({"event":"header")";
  std::string text(magic.size(), '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<std::size_t>(file.gcount()));
  return text.empty() || text == magic;
}

/// Removes the per-replica traces of an earlier run, so that `run.jsonl*` matches only this run.
void remove_replica_traces(const std::string& trace) {
  namespace fs = std::filesystem;
  const fs::path path(trace);
  const auto prefix = path.filename().string() + ".";
  const auto directory = path.parent_path().empty() ? fs::path(".") : path.parent_path();
  std::error_code error;
  std::vector<fs::path> stale_traces;
  for (const auto& entry : fs::directory_iterator(directory, error)) {
    const auto name = entry.path().filename().string();
    if (name.starts_with(prefix) && parse_replica_id(name.substr(prefix.size())) &&
        entry.symlink_status(error).type() == fs::file_type::regular && looks_like_trace(entry.path()))
      stale_traces.push_back(entry.path());
  }
  for (const auto& file : stale_traces)
    if (!fs::remove(file, error) && error)
      throw usage_error(
          fmt::format("{}: cannot remove the trace of an earlier run: {}", file.string(), error.message()));
}

/// Includes a trailing space. Empty for the default transport.
std::string transport_option(const run_plan& plan) {
  const auto transport = plan.scenario->transport;
  return transport == json::transport_kind::datagram ? ""
                                                     : fmt::format("--transport {} ", to_string(transport));
}

/// The trace and HTML report of a run. In real mode, the trace covers only the simulator process.
class run_trace {
 public:
  run_trace(const options& opts, const run_plan& plan)
      : header_(make_header(opts, plan, opts.scenarios.front())), report_path_(opts.html), path_(opts.trace) {
    require_writable(report_path_);
    if (path_.empty() && plan.mode == run_mode::real) // the HTML report needs trace files
      path_ = (scratch_.emplace().path() / "trace").string();
    if (path_.empty())
      return;
    file_.emplace(path_, header_);
    remove_replica_traces(path_);
  }

  /// Empty if no trace file is written. Replicas append `.ID` to this path.
  const std::string& path() const { return path_; }

  instant start_time() const { return header_.start_time; }

  /// @param scenario  name or path as given on the command line
  static trace::header make_header(const options& opts, const run_plan& plan, const std::string& scenario) {
    const bool is_real = plan.mode == run_mode::real;
    return {.program = std::string(app::version),
            .mode = std::string(to_string(plan.mode)),
            .scenario = plan.scenario->name,
            .seed = plan.seed,
            .command = fmt::format(
                "troupe-sim {}{}{}{} --seed {}{}", plan.durable ? "--durable " : "", is_real ? "--real " : "",
                transport_option(plan), scenario, plan.seed,
                opts.replica.empty() || opts.is_default_replica ? "" : " --replica " + opts.replica),
            .replica = "",
            .replicas = plan.scenario->replicas,
            .start_time = is_real ? instant{std::chrono::steady_clock::now().time_since_epoch()}
                                  : actors::virtual_epoch};
  }

  trace::recorder& recorder() { return recorder_; }

  void finish() {
    if (file_)
      sim::flush_or_throw(*file_);
    if (report_path_.empty())
      return;
    if (header_.mode == to_string(run_mode::real))
      write_html_report(files(), report_path_);
    else
      write_html_report(format(header_) + trace::print(buffer_.records()),
                        path_.empty() ? header_.scenario : path_, report_path_);
  }

 private:
  /// Copies records to the trace file and to the buffer for the HTML report.
  struct tee_sink : trace::sink {
    explicit tee_sink(run_trace& parent) : owner(parent) {}
    void write(std::string_view records) override {
      if (owner.file_)
        owner.file_->write(records);
      if (!owner.report_path_.empty() && owner.header_.mode != to_string(run_mode::real))
        owner.buffer_.write(records);
    }
    void flush() override {
      if (owner.file_)
        owner.file_->flush();
    }
    run_trace& owner;
  };

  /// The trace files that exist. Third-party replicas write none.
  std::vector<std::string> files() const {
    std::vector<std::string> paths{path_};
    for (std::size_t i = 0; i < header_.replicas; ++i)
      if (const auto replica_path =
              fmt::format("{}.{}", path_, to_string(replica_id{static_cast<std::uint16_t>(i)}));
          std::filesystem::exists(replica_path))
        paths.push_back(replica_path);
    return paths;
  }

  trace::header header_;
  std::string report_path_;
  std::string path_;
  std::optional<scratch_directory> scratch_;
  std::optional<trace::file_sink> file_;
  memory_sink buffer_;
  tee_sink tee_{*this};
  trace::recorder recorder_{tee_};
};

/// Further failures usually have the same cause.
constexpr std::size_t max_failure_traces = 10;

/// Replays a failed virtual run with tracing. Returns a message with the trace path or the write error.
std::string replay_with_trace(const options& opts, const run_plan& plan, const std::string& scenario) {
  run_observer null_observer;
  trace::ring_sink buffer(failure_trace_bytes);
  trace::recorder recorder(buffer);
  run_virtual(plan, null_observer, &recorder);
  try {
    return fmt::format("trace: {}",
                       write_failure_trace(buffer, run_trace::make_header(opts, plan, scenario)));
  } catch (const std::runtime_error& error) {
    return fmt::format("cannot write trace: {}", error.what());
  }
}

} // namespace

run_results run_all(const std::vector<run_plan>& plans, const options& options, const watchdog& guard,
                    int stop_fd) {
  real_run_config config{options.replica, guard, {}, nullptr, {}, stop_fd};
  std::shared_ptr<run_trace> recording;
  if (!options.trace.empty() || !options.html.empty()) { // both imply a single run
    recording = std::make_shared<run_trace>(options, plans.front());
    config.recorder = &recording->recorder();
    config.start_time = recording->start_time();
    config.trace = recording->path();
  }
  terminal console(plans.size());
  std::atomic<std::size_t> failure_count = 0;
  std::vector<std::optional<run_result>> outcomes(plans.size());
  const bool completed = parallel_for(plans.size(), options.jobs, [&](std::size_t run_index) {
    auto& outcome = outcomes[run_index];
    if (plans[run_index].mode == run_mode::real) {
      real_run_observer observer(console, options, plans[run_index], run_index);
      outcome = run_real(plans[run_index], config, observer);
      return outcome.has_value();
    }
    virtual_run_observer observer(console, options, plans[run_index]);
    outcome = run_virtual(plans[run_index], observer, config.recorder);
    if (!recording && !outcome->verdict.passed() && ++failure_count <= max_failure_traces)
      console.line(fmt::format(
          "{} (seed {}) failed; {}", plans[run_index].scenario->name, plans[run_index].seed,
          replay_with_trace(options, plans[run_index], options.scenarios[run_index / options.runs])));
    console.count(outcome->verdict.passed());
    return !stop_requested(stop_fd);
  });
  run_results results;
  if (recording)
    results.write_recording = [recording] { recording->finish(); };
  results.planned = plans.size();
  results.stopped = !completed;
  for (auto& outcome : outcomes)
    if (outcome)
      results.results.push_back(std::move(*outcome));
  return results;
}

} // namespace troupe::sim
