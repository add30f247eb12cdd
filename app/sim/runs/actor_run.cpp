#include "app/sim/runs/actor_run.hpp"

#include "app/sim/runs/run_tracer.hpp"

#include "testkit/check/history/linearizable.hpp"
#include "testkit/cluster/replica/replica_cluster.hpp"
#include "testkit/course/cost_model.hpp"
#include "testkit/course/history_hash.hpp"
#include "testkit/course/simulation.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <utility>
#include <variant>

namespace troupe::sim {

namespace {

// RNG stream IDs, distinct from those of the course simulator and the cluster.
constexpr std::uint64_t startup_stream = 201;
constexpr std::uint64_t latency_stream = 202;

/// Models the variation in process startup time.
constexpr auto max_startup_delay = std::chrono::milliseconds(20);
/// Keeps incoming datagrams from starving client requests that are due.
constexpr int max_datagram_batch = 64;

raft::options raft_options_for(const run_plan& plan) {
  raft::options options;
  options.replication = plan.replication;
  options.max_append_bytes = max_message_bytes(plan.scenario->transport) - json::append_overhead_bytes;
  return options;
}

class actor_run {
 public:
  actor_run(const run_plan& plan, run_observer& observer, trace::recorder* recorder)
      : plan_(plan), observer_(observer), recorder_(recorder),
        cluster_({.replicas = plan.scenario->replicas,
                  .seed = plan.seed,
                  .raft = raft_options_for(plan),
                  .durable = plan.durable,
                  .recorder = recorder},
                 {.transport = {max_message_bytes(plan.scenario->transport)},
                  .needs_hello = plan.scenario->transport == json::transport_kind::datagram}),
        start_(cluster_.now()), tracer_(recorder, false),
        simulation_(*plan.scenario, plan.seed, start_,
                    {.on_consumed =
                         [this](const course::deliver& message, std::string_view outcome) {
                           const trace::context_scope scope(trace::current);
                           tracer_.record_message(
                               {message.from, message.to, message.bytes, outcome, simulator_time_});
                         }}),
        latency_model_({}, plan.scenario->replicas, {plan.seed, latency_stream}), simulator_time_(start_) {
    cluster_.on_send([this](replica_id from, std::string_view bytes) { send(from, bytes); });
    cluster_.internals().on_log([this](replica_id replica, actors::log_level level, const std::string& text) {
      if (level <= actors::log_level::info)
        observer_.on_replica_output(replica, cluster_.now() - start_, text);
    });
    random_source rng(plan.seed, startup_stream);
    for (auto id : cluster_.ids())
      cluster_.schedule_at(
          start_ + std::chrono::microseconds(rng.below(max_startup_delay / std::chrono::microseconds(1))),
          [this, id] {
            cluster_.start(id);
            if (!simulation_.expects_hello()) // Unix sockets connect instead
              simulation_.on_connected(id);
          });
  }

  run_result run() {
    while (!simulation_.finished() && cluster_.violations().empty()) {
      const auto wake_up = std::max(
          simulator_time_, in_flight_.empty() ? simulation_.next_due()
                                              : std::min(in_flight_.begin()->first, simulation_.next_due()));
      if (cluster_.internals().loop().next_event_time() <= wake_up)
        cluster_.internals().loop().step();
      else
        run_once(wake_up);
    }
    finish();
    auto stats = simulation_.stats();
    stats.violations = cluster_.violations();
    check_history(stats);
    auto result = make_result(plan_, *plan_.scenario, std::move(stats), simulation_.errors());
    result.hash = hash_.value();
    result.steps = cluster_.steps();
    cluster_.internals().trace().violations(result.stats.violations);
    if (recorder_)
      recorder_->end(cluster_.now());
    return result;
  }

 private:
  /// A message from a replica to the simulator.
  struct in_flight_message {
    replica_id from;
    std::string bytes;
    trace::context cause;
  };

  void send(replica_id from, std::string_view bytes) {
    hash_.add('s', cluster_.now(), from, bytes);
    in_flight_.emplace(latency_model_.to_simulator(from, cluster_.now()),
                       in_flight_message{from, std::string(bytes), trace::current});
  }

  /// One event loop iteration: handles received messages, then runs the events that are due.
  void run_once(instant now) {
    simulator_time_ = now;
    for (int taken = 0; taken < max_datagram_batch && !simulation_.finished(); ++taken) {
      if (in_flight_.empty() || in_flight_.begin()->first > now)
        break;
      const auto message = std::move(in_flight_.extract(in_flight_.begin()).mapped());
      const trace::context_scope scope(message.cause);
      simulation_.receive(message.from, message.bytes, simulator_time_, actions_);
      execute();
    }
    while (simulation_.advance(simulator_time_, actions_))
      execute();
    publish_events();
  }

  void publish_events() {
    for (const auto& event : simulation_.take_log_messages()) {
      observer_.on_event(event.at - start_, event.text);
      tracer_.record_note("fault", no_replica, event.text, event.at);
    }
  }

  void execute() {
    simulator_time_ = simulator_time_ + latency_model_.simulator_cost();
    for (auto& action : actions_)
      std::visit([this](auto& concrete) { execute(concrete); }, action);
    actions_.clear();
  }

  void execute(course::deliver& message) {
    const auto arrival = latency_model_.to_replica(message.to, simulator_time_);
    hash_.add('d', arrival, message.to, message.bytes);
    const trace::context_scope scope(trace::current);
    tracer_.record_message({message.from, message.to, message.bytes, "sent", simulator_time_, arrival});
    cluster_.deliver(message.to, std::move(message.bytes), arrival);
  }
  void execute(const course::update_address&) {} // virtual replicas have no addresses
  void execute(const course::restart&) {}        // needs the checks that only processes get
  /// Signals are instantaneous. The simulator would ignore messages sent after SIGTERM anyway.
  void execute(const course::kill& action) {
    schedule_signal('k', action.victim, [this, id = action.victim] { cluster_.crash(id); });
  }
  void execute(const course::freeze& action) {
    schedule_signal('f', action.victim, [this, id = action.victim] {
      if (cluster_.running(id))
        cluster_.pause(id);
    });
  }
  void execute(const course::thaw& action) {
    schedule_signal('t', action.victim, [this, id = action.victim] { cluster_.resume(id); });
  }
  void schedule_signal(char tag, replica_id target, std::function<void()> action) {
    hash_.add(tag, simulator_time_, target);
    cluster_.schedule_at(simulator_time_, std::move(action));
  }

  /// Checks linearizability and liveness, which need the complete history.
  void check_history(course::run_stats& stats) const {
    const auto checked = history::check(simulation_.history());
    if (checked.verdict == history::verdict::not_linearizable)
      stats.violations.push_back(fmt::format("linearizability: {}", checked.counterexample->message));
    else if (checked.verdict == history::verdict::unknown)
      stats.violations.push_back(fmt::format("linearizability: unknown: {}", checked.unknown_reason));
    // A replica without a leader holds its requests, and they are lost if it is killed.
    for (const auto& request : stats.unanswered)
      if (has_quorum(request.replica))
        stats.violations.push_back(
            fmt::format("every request eventually completes: {} from {} to {} got no reply", request.mid,
                        to_string(request.client), to_string(request.replica)));
  }

  /// Whether the replica runs, and can reach a majority.
  bool has_quorum(replica_id replica) const {
    const auto ids = simulation_.replicas();
    const auto is_active = [this](replica_id id) { return cluster_.running(id) && !cluster_.paused(id); };
    const auto reachable = std::ranges::count_if(
        ids, [&](replica_id other) { return is_active(other) && !simulation_.separated(replica, other); });
    return is_active(replica) && static_cast<std::size_t>(reachable) > ids.size() / 2;
  }

  void finish() {
    cluster_.internals().compare_replicas();
    simulation_.finish(std::max(simulator_time_, cluster_.now()));
    publish_events();
    for (auto id : cluster_.ids())
      if (cluster_.running(id))
        hash_.add('e', cluster_.now(), id,
                  fmt::format("{} {}", cluster_.core(id).commit_index().value,
                              dynamic_cast<actors::exactly_once&>(cluster_.state(id)).checksum()));
    observer_.on_event(cluster_.now() - start_,
                       fmt::format("hash {:016x}, {} Raft steps", hash_.value(), cluster_.steps()));
  }

  const run_plan& plan_;
  run_observer& observer_;
  trace::recorder* recorder_;
  testkit::replica_cluster cluster_;
  instant start_;
  run_tracer tracer_;
  course::simulation simulation_;
  course::delay_model latency_model_;
  course::history_hash hash_;
  course::action_list actions_;
  instant simulator_time_; ///< includes processing time, so it can be ahead of the cluster
  std::multimap<instant, in_flight_message> in_flight_; ///< keyed by arrival time
};

} // namespace

run_result run_actors(const run_plan& plan, run_observer& observer, trace::recorder* recorder) {
  return actor_run(plan, observer, recorder).run();
}

} // namespace troupe::sim
