// Chaos runs of the server.

#include "server/router/state_machine.hpp"
#include "server/sim/forced_recovery.hpp"
#include "server/sim/steady_state_checks.hpp"
#include "server/sim/workloads.hpp"
#include "testkit/cluster/chaos/one_cluster.hpp"

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t driver_rng_stream = 303;
constexpr std::uint64_t repair_rng_stream = 304;
constexpr std::uint64_t small_disk_rng_stream = 353;

std::string abbreviate(const command& request) {
  constexpr std::size_t max_bytes = 1'000, shown_bytes = 40;
  const auto text = to_string(request);
  return text.size() <= max_bytes ? text
                                  : fmt::format("{}... ({} bytes)", text.substr(0, shown_bytes), text.size());
}

class server_driver final : public cluster_driver {
 public:
  server_driver(const server_schedule& plan, trace::recorder* recorder, note_logger log)
      : seed_(plan.seed), has_faults_(!plan.faults.empty() || plan.settings.origin == cluster_origin::growth),
        cluster_(cluster_options_of(plan, recorder)), nodes_(cluster_, {plan.seed, repair_rng_stream}, log),
        recovery_(cluster_, plan, std::move(log)) {}

  server_nodes& nodes() override { return nodes_; }
  duration longest_attempt() const override { return cluster_.settings().timeouts.request; }

  void submit(const planned_conversation& request) {
    random_source rng(request.workload.seed, 0);
    const auto node = cluster_.running(request.to) ? request.to : cluster_.pick_node(rng);
    const bool is_endless = request.workload.kind == workload_kind::wait_forever ||
                            request.workload.kind == workload_kind::subscribe;
    (is_endless ? endless_ : requests_)
        .push_back(request.workload.kind.start({context_, request, node, rng}));
  }

  /// Ordinary requests do not prove availability, because an error completes them.
  void submit_probes(const std::set<replica_id>& faulty) override {
    probes_.push_back(probe_service(context_, faulty, {seed_, driver_rng_stream}));
  }
  std::size_t pending_probes() override { return count_pending(probes_); }
  std::size_t pending_requests() override { return count_pending(requests_) + pending_probes(); }

  bool restore_membership(instant deadline) override {
    cluster_.run_until([this] { return nodes_.is_restored() || !cluster_.violations().empty(); }, deadline);
    return nodes_.is_restored();
  }

  void submit_final_requests() override { requests_.push_back(run_final_checks()); }

  std::vector<std::string> check_steady_state() override {
    if (auto violations = recovery_.restore(); !violations.empty())
      return violations;
    if (auto violations = check_windows_are_empty(cluster_); !violations.empty())
      return violations;
    // Only in some runs, because each takes as long as the rest.
    random_source rng(seed_, small_disk_rng_stream);
    if (rng.bernoulli(0.15))
      return check_small_disks(cluster_, rng);
    if (cluster_.ids().size() < 3)
      return {};
    if (rng.bernoulli(0.1))
      return check_slow_uplink(cluster_, rng);
    if (rng.bernoulli(0.1))
      return check_short_memory(cluster_, rng);
    if (!suits_bulk_job() || !rng.bernoulli(0.25))
      return {};
    using enum bulk_victim;
    if (cluster_.settings().snapshot_chunk_bytes < 1'000 && rng.bernoulli(0.5))
      return check_bulk_job(cluster_, bulk_obstacle::slow_snapshot,
                            rng.pick(std::vector{follower, leader, all}), rng);
    if (rng.bernoulli(0.5))
      return check_bulk_job(cluster_, bulk_obstacle::slow_applying, rng.pick(std::vector{follower, leader}),
                            rng);
    return check_bulk_job(cluster_, bulk_obstacle::none, follower, rng);
  }

  void verify(run_result& result) override {
    auto replayed = cluster_.replay();
    const auto known = static_cast<std::ptrdiff_t>(cluster_.violations().size());
    context_.publications = std::move(replayed.publications);
    check_locks(context_);
    check_transactions(context_);
    check_aborted_scripts(context_);
    check_revocations(context_);
    if (replayed.violations.empty()) // otherwise the replay may have stopped early
      check_subscribers(context_);
    result.violations = std::move(replayed.violations);
    result.violations.insert(result.violations.end(), cluster_.violations().begin() + known,
                             cluster_.violations().end());
    nodes_.count_requests(result);
  }

 private:
  /// The checks run one at a time, because each needs a cluster without other clients.
  task run_final_checks() {
    constexpr duration poll_interval = 20ms, settling_time = 300ms;
    const delay poll(cluster_, poll_interval);
    // Only the nodes can end this fault.
    co_await poll.until([&] { return !cluster_.peers().has_been_silent(cluster_.now() - 1s); });
    co_await poll.until(await_end_of_scripts(context_));
    while (!have_all_applied() || cluster_.streams().last_arrival() > cluster_.now() + poll_interval)
      co_await poll;
    const log_index committed{cluster_.internals().committed().size()};
    const auto settled_at = cluster_.now() + settling_time;
    co_await poll.until(probe_service(context_, {}, {seed_, driver_rng_stream}));
    co_await poll.until(check_counters(context_));
    co_await poll.until(check_jobs(context_, has_faults_));
    co_await poll.until(check_subscriber_counts(context_));
    co_await poll.until(check_active_expiry(context_));
    co_await delay(cluster_, settled_at - cluster_.now());
    context_.delivered_index = committed;
    co_await poll.until(check_wake_ups(context_));
  }

  /// The default window would need a job of megabytes, and a tiny one holds a single write.
  bool suits_bulk_job() const {
    const auto size = cluster_.settings().write_window.max_size;
    return size >= 8'000 && size < resp::window_limits{}.min_size;
  }

  /// A node that has halted stores all entries, but applies them only at its next attempt.
  bool have_all_applied() const {
    return cluster_.has_converged() && std::ranges::all_of(cluster_.ids(), [this](replica_id id) {
             return cluster_.state(id).applied() == cluster_.core(id).commit_index();
           });
  }

  std::uint64_t seed_;
  bool has_faults_; ///< growing restarts a node
  server_cluster cluster_;
  workload_context context_{cluster_};
  server_nodes nodes_;
  forced_recovery recovery_;
  std::list<task> requests_; ///< must complete
  std::list<task> probes_;
  std::list<task> endless_;
};

} // namespace

server_cluster_options cluster_options_of(const server_schedule& plan, trace::recorder* recorder) {
  return {.replicas = plan.setup.replicas,
          .seed = plan.seed,
          .server = plan.settings,
          .network = plan.setup.network,
          .client_network = plan.setup.client_network,
          .clock_rates = plan.setup.clock_rates,
          .clock_offsets = plan.setup.clock_offsets,
          .storage_latency = plan.setup.storage_latency,
          .recorder = recorder};
}

std::string server_schedule::describe(const planned_conversation& request) {
  const auto& workload = request.workload;
  auto text = fmt::format("{} on {}", workload.kind.name, to_string(request.to));
  for (const auto& next : workload.pipeline)
    text += fmt::format("{} {}", &next == &workload.pipeline.front() ? ':' : ';', abbreviate(next));
  return text;
}

run_result server_schedule::run(const event_logger& logger, trace::recorder* recorder) const {
  return run_one_cluster<server_driver>(*this, logger, recorder);
}

} // namespace troupe::testkit::chaos
