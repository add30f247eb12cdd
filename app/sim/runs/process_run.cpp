#include "app/sim/runs/process_run.hpp"

#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/runs/cluster_starter.hpp"
#include "app/sim/system/scratch_directory.hpp"
#include "app/sim/system/stop_signal.hpp"
#include "testkit/course/chaos_scenario.hpp"
#include "testkit/course/cost_model.hpp"
#include "testkit/course/history_hash.hpp"
#include "testkit/diagnosis/error_output.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <mutex>

namespace troupe::sim {

namespace {

constexpr auto progress_interval = std::chrono::milliseconds(200);
constexpr std::uint64_t process_latency_stream = 302;
/// What a retry takes in the course's simulators; see docs/results.md#virtual-and-real-time.
constexpr duration course_retry_cost = std::chrono::microseconds(150);

process_transport transport_of(const course::scenario& config) {
  if (config.format == course::message_format::maelstrom)
    return process_transport::standard_io;
  switch (config.transport) {
  case json::transport_kind::stream:
    return process_transport::stream;
  case json::transport_kind::seqpacket:
    return process_transport::seqpacket;
  default:
    return process_transport::datagram;
  }
}

/// Fills in what depends on the seed.
course::scenario scenario_of(const run_plan& plan) {
  const auto& config = *plan.scenario;
  if (plan.chaos)
    return course::generate_chaos(config, *plan.chaos, plan.seed);
  // The course's checks do not know Maelstrom's errors, some of which leave the outcome open.
  const bool needs_checks = config.format == course::message_format::maelstrom ||
                            config.checks == course::check_set::linearizability;
  return needs_checks ? course::with_linearizability_checks(config, plan.seed) : config;
}

course::scenario with_max_packets(course::scenario config, std::uint64_t limit) {
  config.max_packets = std::min(config.max_packets, limit);
  return config;
}

/// Without a disk, troupe-replica would come back without its log and its vote.
bool has_restart(const course::scenario& config) {
  return std::ranges::count(config.events, course::event_type::restart, &course::event::type) > 0;
}

class process_run final : process_listener {
 public:
  process_run(const run_plan& plan, const process_settings& settings, run_observer& observer)
      : plan_(plan), settings_(settings), observer_(observer),
        scenario_(with_max_packets(scenario_of(plan), settings.max_packets)),
        data_(plan.durable || has_restart(scenario_) ? std::make_unique<scratch_directory>(settings.guard)
                                                     : nullptr),
        start_{std::chrono::steady_clock::now().time_since_epoch()}, cluster_(start_cluster()),
        adversary_(settings.make_adversary ? settings.make_adversary() : nullptr),
        simulation_(
            scenario_, plan.seed, start_,
            {.is_replayable = is_virtual(),
             .retry_cost = is_virtual() ? course_retry_cost : duration::zero(),
             .on_consumed = [this](const course::deliver& message,
                                   std::string_view outcome) { recording_.add_message(message, outcome); },
             .adversary = adversary_.get()}),
        latency_model_({}, scenario_.replicas, {plan.seed, process_latency_stream}), recording_(start_) {
    for (const auto id : simulation_.replicas())
      recording_.add_note("start", id, "", start_);
  }

  std::optional<process_outcome> run() {
    bool is_complete = true;
    while (is_complete && !simulation_.finished())
      is_complete = run_once();
    if (!is_complete && settings_.on_interrupt) {
      auto stats = simulation_.stats(); // `finish` would blame the replicas for the open requests
      stats.elapsed = cluster_->now() - start_;
      settings_.on_interrupt(plan_, stats, recording_);
    }
    simulation_.finish(cluster_->now());
    is_stopping_ = true;
    cluster_->stop();
    publish_events();
    if (!is_complete)
      return std::nullopt;
    for (const auto& [arrival, message] : in_flight_)
      recording_.add_message(message, "held");
    return process_outcome{result(), simulation_.as_replayed(), simulation_.history(), std::move(recording_)};
  }

 private:
  bool is_virtual() const { return plan_.mode != run_mode::real; }

  std::unique_ptr<process_cluster> start_cluster() {
    auto cluster = cluster_starter({.program = settings_.replica,
                                    .transport = transport_of(scenario_),
                                    .replicas = scenario_.replicas,
                                    .seed = plan_.seed,
                                    .virtual_time = is_virtual(),
                                    .guard = settings_.guard,
                                    .stop_fd = settings_.stop_fd,
                                    .environment = [this](replica_id id) { return environment_of(id); }},
                                   *this);
    if (is_virtual())
      start_ = cluster->now();
    return cluster;
  }

  /// Uses environment variables because third-party replicas accept only the course's arguments. Inherited
  /// values are unset, or all replicas would share a directory, and every rerun would leave traces.
  std::vector<std::string> environment_of(replica_id id) const {
    const bool traces = !is_virtual() && !settings_.replica_traces.empty();
    auto variables = settings_.environment ? settings_.environment(id) : std::vector<std::string>();
    variables.push_back(traces ? "TROUPE_TRACE=" + settings_.replica_traces : "TROUPE_TRACE");
    variables.push_back(data_ ? fmt::format("TROUPE_DATA={}", (data_->path() / to_string(id)).string())
                              : "TROUPE_DATA");
    return variables;
  }

  /// One iteration of the event loop. Returns false if the run is abandoned.
  bool run_once() {
    const auto next_arrival = in_flight_.empty() ? never : in_flight_.begin()->first;
    const auto wake_up = cluster_->run_until(std::min(simulation_.next_due(), next_arrival));
    if (wake_up == process_cluster::wake_up::interrupted ||
        (settings_.is_cancelled && settings_.is_cancelled(cluster_->now() - start_)))
      return false;
    while (!in_flight_.empty() && in_flight_.begin()->first <= cluster_->now())
      send_to_replica(in_flight_.extract(in_flight_.begin()).mapped());
    if (wake_up == process_cluster::wake_up::activity || cluster_->now() >= simulation_.next_due())
      while (simulation_.advance(cluster_->now(), actions_))
        execute();
    if (const auto now = cluster_->now(); now >= next_progress_) {
      next_progress_ = now + progress_interval;
      observer_.on_progress(now - start_, simulation_.leader());
    }
    publish_events();
    if (!simulation_.finished() && settings_.is_cut_short &&
        settings_.is_cut_short(scenario_, simulation_.stats()))
      simulation_.cut_short();
    return true;
  }

  void on_connected(replica_id replica) override { simulation_.on_connected(replica); }
  void on_message(replica_id replica, std::string_view bytes) override {
    hash_.add('s', cluster_->now(), replica, bytes);
    simulation_.receive(replica, bytes, cluster_->now(), actions_);
    execute();
  }
  /// Output is not part of the hash, so that it shows that a run with an added print is still the same.
  void on_output(replica_id replica, output_stream stream, const std::string& line) override {
    observer_.on_replica_output(replica, cluster_->now() - start_, line);
    recording_.add_output(replica, stream, line, cluster_->now());
    if (stream == output_stream::standard_error && diagnosis::reports_dead_thread(line))
      note_crash(replica, "");
  }
  void on_exit(replica_id replica, const std::string& reason) override {
    hash_.add('e', cluster_->now(), replica, reason);
    recording_.add_note("crash", replica, reason, cluster_->now());
    note_crash(replica, reason);
    simulation_.on_exit(replica, reason, cluster_->now());
  }
  void on_send_blocked(replica_id replica) override {
    was_dropped_ = true;
    simulation_.on_send_blocked(replica, cluster_->now());
  }
  void on_hang(replica_id replica, course::replica_error kind, const std::string& reason) override {
    // Only the course's simulator waits for its replicas to exit.
    if (!is_stopping_ || scenario_.checks == course::check_set::course)
      simulation_.on_hang(replica, kind, reason, cluster_->now());
  }

  /// A replica that is being stopped may well fail on its closed socket.
  void note_crash(replica_id replica, const std::string& reason) {
    if (!is_stopping_ && simulation_.is_alive(replica))
      recording_.add_crash(replica, reason, cluster_->now());
  }

  /// An action can call back into this class, so the list is taken first.
  void execute() {
    for (auto& action : std::exchange(actions_, {}))
      std::visit([this](auto& concrete) { execute(concrete); }, action);
  }

  /// On virtual time, a message takes a modelled time. That also lets the clock advance during a storm.
  void execute(course::deliver& message) {
    if (is_virtual())
      in_flight_.emplace(latency_model_.to_replica(message.to, cluster_->now()), std::move(message));
    else
      send_to_replica(message);
  }
  void execute(const course::update_address& action) { cluster_->learn_address(action.replica); }
  void execute(const course::kill& action) {
    recording_.add_note("crash", action.victim, "killed by the scenario", cluster_->now());
    cluster_->kill(action.victim, action.force);
  }
  void execute(const course::restart& action) {
    recording_.add_note("start", action.replica, "", cluster_->now());
    cluster_->restart(action.replica);
  }
  void execute(const course::freeze& action) {
    recording_.add_note("pause", action.victim, "", cluster_->now());
    cluster_->pause(action.victim);
  }
  void execute(const course::thaw& action) {
    recording_.add_note("resume", action.victim, "", cluster_->now());
    cluster_->resume(action.victim);
  }

  void send_to_replica(const course::deliver& message) {
    if (!simulation_.is_connected(message.to))
      return recording_.add_message(message, "dead");
    const auto now = cluster_->now();
    hash_.add('d', now, message.to, message.bytes);
    was_dropped_ = false;
    cluster_->send(message.to, message.bytes, simulation_.end_time());
    recording_.add_message(message, was_dropped_ ? "full" : "sent", was_dropped_ ? never : now);
  }

  void publish_events() {
    for (auto& event : simulation_.take_log_messages()) {
      observer_.on_event(event.at - start_, event.text);
      recording_.add_note("fault", no_replica, std::move(event.text), event.at);
    }
  }

  run_result result() const {
    auto stats = simulation_.stats();
    if (const auto verdict = course::grade(scenario_, stats); !stats.first_failure && !verdict.passed())
      stats.first_failure = {course::failure_kind::failed_check, no_replica, verdict.failed_checks.front(),
                             start_ + stats.elapsed};
    auto analysis =
        settings_.checks_rules ? analyze(recording_, scenario_, stats, settings_) : diagnosis::analysis();
    const auto forbidden = diagnosis::rule_named(scenario_.fails_on);
    if (forbidden && analysis.unchecked.contains(*forbidden)) {
      stats.untested.push_back(fmt::format("{} was not checked, because {}", scenario_.fails_on,
                                           analysis.unchecked.at(*forbidden)));
      stats.warnings.push_back(stats.untested.back());
    }
    if (forbidden && analysis.find(*forbidden)) {
      stats.first_failure = as_failure(*analysis.find(*forbidden), start_);
      stats.violations.push_back(to_string(*stats.first_failure));
      analysis.causes = {*forbidden};
      analysis.is_invalid_message = false;
      analysis.likely.reset();
    }
    auto graded = make_result(plan_, scenario_, std::move(stats), simulation_.errors());
    graded.analysis = std::move(analysis);
    graded.idle_turns = cluster_->idle_turns();
    if (is_virtual())
      graded.hash = hash_.value();
    return graded;
  }

  const run_plan& plan_;
  const process_settings& settings_;
  run_observer& observer_;
  course::scenario scenario_;
  std::unique_ptr<scratch_directory> data_; ///< holds the logs; must outlive the cluster
  instant start_;
  std::unique_ptr<process_cluster> cluster_;
  std::unique_ptr<course::adversary> adversary_;
  course::simulation simulation_;
  course::delay_model latency_model_;
  run_recording recording_;
  course::history_hash hash_;
  course::action_list actions_;
  std::multimap<instant, course::deliver> in_flight_; ///< by arrival
  instant next_progress_;
  bool was_dropped_ = false; ///< the message that is being sent
  bool is_stopping_ = false;
};

} // namespace

course::failed_run process_outcome::as_failed_run() const {
  const auto& failure = *result.stats.first_failure;
  return {replay, failure, failure.at - recording.start()};
}

course::failed_run process_outcome::as_broken_rule() const {
  auto run = as_failed_run();
  if (const auto cause = result.analysis.violated_cause()) {
    run.scenario.fails_on = describe(*cause).name;
    run.failure = as_failure(*result.analysis.find(*cause), recording.start());
    run.failed_after = run.failure.at - recording.start();
  }
  return run;
}

course::failure as_failure(const diagnosis::finding& found, instant start) {
  return {.kind = course::failure_kind::broken_rule,
          .replica = found.replica,
          .detail = std::string(describe(found.broken).name),
          .at = start + found.evidence.back().at.since_start,
          .key = found.key};
}

bool analysis_must_stop(int stop_fd) {
  if (!stop_requested(stop_fd))
    return false;
  static const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(500);
  return std::chrono::steady_clock::now() >= deadline;
}

diagnosis::analysis analyze(const run_recording& recording, const course::scenario& scenario,
                            const course::run_stats& stats, const process_settings& settings) {
  if (!recording.has_all_messages()) {
    diagnosis::analysis nothing;
    nothing.known = settings.protocol;
    for (const auto& rule : diagnosis::all_rules())
      nothing.unchecked[rule.id] = "the messages did not fit into memory";
    return nothing;
  }
  auto run = recording.to_transcript(scenario.replicas);
  run.must_stop = [&] { return analysis_must_stop(settings.stop_fd); };
  const auto known =
      settings.recognizes_protocol ? diagnosis::recognize({&run}, settings.protocol) : settings.protocol;
  if (settings.protocol_check)
    settings.protocol_check->add(run, known);
  return diagnosis::analyze(run, known, scenario, stats);
}

std::optional<process_outcome> run_processes(const run_plan& plan, const process_settings& settings,
                                             run_observer& observer) {
  static std::mutex socket_mutex; // real runs share the Unix sockets in the working directory
  std::unique_lock lock(socket_mutex, std::defer_lock);
  if (plan.mode == run_mode::real && plan.scenario->transport != json::transport_kind::datagram)
    lock.lock();
  try {
    return process_run(plan, settings, observer).run();
  } catch (const diagnosis::interrupted&) {
    return std::nullopt;
  }
}

} // namespace troupe::sim
