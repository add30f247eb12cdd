#include "testkit/cluster/chaos/one_cluster.hpp"

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

class chaos_run {
 public:
  chaos_run(cluster_driver& driver, fault_injector& faults, run_monitor& monitor, duration election_timeout)
      : driver_(driver), faults_(faults), monitor_(monitor), election_timeout_(election_timeout) {}

  run_result run(duration fault_phase) {
    if (!cluster_.run_until([this] { return has_violation(); }, start_ + fault_phase)) {
      if (const auto faulty = faults_.end_fault_phase())
        check_availability(*faulty);
      if (!has_violation()) {
        faults_.heal_all();
        violations_ = driver_.repair();
      }
      if (!has_violation())
        check_recovery();
      if (!has_violation())
        violations_ = driver_.check_steady_state();
    }
    return finish();
  }

 private:
  bool has_violation() const { return !violations_.empty() || !cluster_.violations().empty(); }

  /// Returns false at the deadline.
  bool wait_for(const std::function<bool()>& condition, instant deadline) {
    return cluster_.run_until([&] { return has_violation() || condition(); }, deadline);
  }

  /// The timeout for liveness checks, scaled to this run's election timeout and client retry interval.
  duration liveness_timeout(int retries) const {
    return 20 * election_timeout_ + retries * driver_.longest_attempt() + 10s;
  }

  /// Waits for another period whenever earlier requests have completed. A probe queues behind them, and each
  /// slow script among them takes a commit of its own, which lasts seconds if all disks are slow.
  bool await_probes() {
    for (;;) {
      const auto pending = driver_.pending_requests();
      if (wait_for([&] { return driver_.pending_probes() == 0; }, cluster_.now() + liveness_timeout(30)))
        return true;
      if (driver_.pending_requests() >= pending)
        return false;
    }
  }

  /// The majority must serve requests while one fault persists. Clients may need many retries to reach a
  /// healthy node.
  void check_availability(const std::set<replica_id>& faulty) {
    if (!cluster_.internals().has_quorum_without(faulty))
      return;
    const auto start_time = cluster_.now();
    driver_.submit_probes(faulty);
    // A pending membership change may since have made the faulty nodes necessary for a quorum.
    if (!await_probes() && cluster_.internals().has_quorum_without(faulty))
      fail(fmt::format("majority stays available: {} requests pending {:.1f} s after all but one fault ended",
                       driver_.pending_probes(), seconds_since(start_time)));
  }

  /// Liveness: every retried request completes and all nodes converge within `liveness_timeout`.
  void check_recovery() {
    const auto start_time = cluster_.now();
    auto deadline = start_time + liveness_timeout(10);
    const auto await_requests = [&](std::string_view what) {
      if (!wait_for([&] { return driver_.pending_requests() == 0; }, deadline))
        fail(fmt::format("every request eventually completes: {} {} pending {:.1f} s after the faults ended",
                         driver_.pending_requests(), what, seconds_since(start_time)));
    };
    await_requests("requests");
    if (has_violation())
      return;
    if (!driver_.restore_membership(deadline) && !has_violation())
      fail(fmt::format("membership changes eventually succeed: not all replicas are voters {:.1f} s after "
                       "the faults ended",
                       seconds_since(start_time)));
    const auto time_left = deadline - cluster_.now();
    if (!has_violation())
      driver_.finish_actors();
    deadline = cluster_.now() + time_left;
    driver_.submit_final_requests();
    await_requests("final reads");
    const auto have_all_converged = [&] { // also those that have left
      return cluster_.internals().have_converged(cluster_.ids()) && cluster_.has_converged();
    };
    if (!wait_for(have_all_converged, deadline))
      fail(fmt::format(
          "replicas eventually converge: {:.1f} s after the faults ended, the commit indexes are {}",
          seconds_since(start_time), describe_commits()));
    result_.recovery_time = cluster_.now() - start_time;
  }

  double seconds_since(instant when) const { return in_seconds(cluster_.now() - when); }

  std::string describe_commits() const {
    std::string text;
    for (auto id : cluster_.ids())
      text +=
          fmt::format("{}{}", text.empty() ? "" : ", ",
                      cluster_.running(id) ? fmt::format("{} of {}", cluster_.core(id).commit_index().value,
                                                         cluster_.core(id).log().last_index().value)
                                           : "down");
    return text;
  }

  void fail(std::string violation) { violations_.push_back(std::move(violation)); }

  run_result finish() {
    driver_.verify(result_);
    result_.violations.insert(result_.violations.end(), violations_.begin(), violations_.end());
    cluster_.internals().trace().violations(result_.violations);
    monitor_.count_progress(cluster_);
    result_.elapsed = cluster_.now() - start_;
    for (auto id : cluster_.ids())
      if (cluster_.running(id)) {
        result_.terms = std::max(result_.terms, cluster_.core(id).term().value);
        result_.committed = std::max(result_.committed, cluster_.core(id).commit_index().value);
        const auto checksum =
            result_.passed() ? cluster_.internals().at(id).checksum() : 0; // a faulty state machine may throw
        monitor_.hash.add('e', cluster_.now(), id,
                          fmt::format("{} {}", cluster_.core(id).commit_index().value, checksum));
      }
    result_.hash = monitor_.hash.value();
    if (auto* const recorder = cluster_.internals().trace().recorder())
      recorder->end(cluster_.now());
    return std::move(result_);
  }

  cluster_driver& driver_;
  fault_injector& faults_;
  run_monitor& monitor_;
  duration election_timeout_;
  run_result& result_ = monitor_.result;
  cluster_controls& cluster_ = driver_.nodes().cluster();
  instant start_ = cluster_.now();
  std::vector<std::string> violations_; ///< of liveness and the steady state
};

} // namespace

run_result run_phases(cluster_driver& driver, fault_injector& faults, run_monitor& monitor,
                      duration fault_phase, duration election_timeout) {
  return chaos_run(driver, faults, monitor, election_timeout).run(fault_phase);
}

} // namespace troupe::testkit::chaos
