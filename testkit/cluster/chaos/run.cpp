#include "testkit/cluster/chaos/run.hpp"

#include "testkit/cluster/chaos/membership.hpp"
#include "testkit/cluster/chaos/steady_state_checker.hpp"
#include "testkit/course/history_hash.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <list>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::size_t max_shown_bytes = 200;

class chaos_run {
 public:
  chaos_run(const schedule& plan, const event_logger& logger, trace::recorder* recorder)
      : schedule_(plan), logger_(logger), recorder_(recorder), cluster_(with_recorder(plan.setup, recorder)),
        steady_state_(cluster_, plan), start_(cluster_.now()) {
    cluster_.on_delivery_status([this](replica_id from, replica_id to, std::string_view bytes,
                                       delivery_status status) { on_message(from, to, bytes, status); });
    if (logger_)
      cluster_.on_log([this](replica_id id, actors::log_level, const std::string& text) {
        logger_(cluster_.now(), fmt::format("{}: {}", to_string(id), text));
      });
    for (const auto& spec : schedule_.faults)
      cluster_.schedule_at(start_ + spec.at, [this, &spec] { inject_fault(spec); });
    for (const auto& request : schedule_.requests)
      cluster_.schedule_at(start_ + request.at, [this, &request] {
        log_event([&] { return describe(request); });
        cluster_.submit(request.command, request.client, request.to, request.retry);
      });
  }

  run_result run_schedule() {
    const auto violated = [this] { return !cluster_.violations().empty(); };
    if (!cluster_.run_until(violated, start_ + schedule_.fault_phase)) {
      end_fault_phase();
      if (!active_.empty())
        check_availability({active_.front().targets.begin(), active_.front().targets.end()});
      if (!has_violation()) {
        heal_all();
        check_recovery();
      }
      if (!has_violation() && cluster_.ids().size() >= 3 && !compacts_often())
        result_.violations = steady_state_.check();
    }
    return finish();
  }

 private:
  static cluster_options with_recorder(cluster_options options, trace::recorder* recorder) {
    options.recorder = recorder;
    return options;
  }

  struct active_fault {
    const fault* spec;
    std::vector<replica_id> targets;
  };

  template <class Text>
  void log_event(Text&& text) {
    if (logger_)
      logger_(cluster_.now(), text());
  }

  void log_fault(const std::string& text) {
    log_event([&] { return text; });
    if (recorder_)
      recorder_->record_event("fault", "", text, cluster_.now());
  }

  void on_message(replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
    ++result_.messages;
    hash_.add(static_cast<char>('0' + static_cast<int>(status)), cluster_.now(), from, bytes);
    log_event([&] {
      return fmt::format("{} -> {} {}: {}{}", to_string(from), to_string(to), to_string(status),
                         bytes.substr(0, max_shown_bytes), bytes.size() > max_shown_bytes ? "..." : "");
    });
  }

  // ---- faults

  void inject_fault(const fault& spec) {
    log_fault(describe(spec));
    auto targets = spec.targets;
    if (const auto leader = cluster_.leader();
        spec.targets_leader && leader && std::find(targets.begin(), targets.end(), *leader) == targets.end())
      targets.front() = *leader;
    if (spec.kind == fault_kind::transfer) {
      if (const auto leader = cluster_.leader(); leader && !cluster_.paused(*leader))
        cluster_.transfer_leadership(*leader, targets.front());
      return;
    }
    if (spec.kind == fault_kind::membership) {
      if (const auto leader = cluster_.leader(); leader && !cluster_.paused(*leader))
        cluster_.reconfigure(*leader, with_role(cluster_.members(*leader), targets, spec.role));
      return;
    }
    active_.push_back({&spec, targets});
    if (spec.kind == fault_kind::crash || spec.kind == fault_kind::pause)
      for (auto id : targets)
        spec.steps == 0 ? stop_replica(spec, id)
                        : cluster_.after_steps(id, spec.steps, [this, &spec, id] { stop_replica(spec, id); });
    if (spec.kind == fault_kind::disk_error)
      for (auto id : targets)
        cluster_.fail_write(id, spec.steps);
    apply_active_faults();
    if (!spec.persistent)
      cluster_.schedule_at(cluster_.now() + spec.length,
                           [this, active = std::prev(active_.end())] { end_fault(active); });
  }

  /// Crashes or pauses the replica, unless the fault has already ended.
  void stop_replica(const fault& spec, replica_id id) {
    if (std::none_of(active_.begin(), active_.end(),
                     [&](const auto& active) { return active.spec == &spec; }))
      return;
    if (spec.steps > 0)
      log_event([&] { return fmt::format("f{} hits {}", spec.number, to_string(id)); });
    if (spec.kind == fault_kind::pause)
      cluster_.pause(id);
    else if (schedule_.setup.durable && spec.number % 2 == 0)
      crash_in_write(spec, id);
    else
      cluster_.crash(id);
  }

  /// Crashes during one of the next disk operations, or after a timeout if the disk stays idle.
  void crash_in_write(const fault& spec, replica_id id) {
    constexpr std::size_t max_operations = 7;
    constexpr auto timeout = 50ms;
    cluster_.crash_in_write(id, 1 + spec.number / 2 % max_operations);
    cluster_.schedule_at(cluster_.now() + timeout, [this, &spec, id, incarnation = cluster_.incarnation(id)] {
      const bool still_active = std::any_of(active_.begin(), active_.end(),
                                            [&](const auto& active) { return active.spec == &spec; });
      if (still_active && cluster_.incarnation(id) == incarnation)
        cluster_.crash(id);
    });
  }

  void end_fault(std::list<active_fault>::iterator active) {
    if (recovering_)
      return; // the recovery phase has already ended this fault
    log_fault(fmt::format("f{} ends", active->spec->number));
    for (auto id : active->targets) {
      if (active->spec->kind == fault_kind::crash) {
        cluster_.crash(id); // in case the delayed crash has not triggered
        restart(*active->spec, id);
      }
      if (active->spec->kind == fault_kind::disk_error)
        repair(*active->spec, id);
      if (active->spec->kind == fault_kind::pause)
        cluster_.resume(id);
    }
    active_.erase(active);
    apply_active_faults();
  }

  /// Sometimes loses power again during log recovery.
  void restart(const fault& spec, replica_id id) {
    constexpr std::size_t max_operations = 9;
    if (schedule_.setup.durable && spec.number % 3 == 0) {
      cluster_.crash_in_write(id, 1 + spec.number / 3 % max_operations);
      cluster_.start(id);
      cluster_.crash(id);
    }
    cluster_.start(id);
  }

  /// Restarts after a disk error, sometimes with a read error or a flipped bit first.
  void repair(const fault& spec, replica_id id) {
    cluster_.clear_disk_faults(id);
    cluster_.crash(id); // in case the write error has not triggered
    if (spec.number % 3 == 0) {
      cluster_.fail_reads(id);
      cluster_.start(id);
      if (cluster_.running(id))
        fail(fmt::format("unreadable log prevents startup: {} is running", to_string(id)));
      cluster_.clear_disk_faults(id);
    } else if (spec.number % 3 == 1) {
      cluster_.flip_bit(id, spec.bit);
    }
    cluster_.start(id);
  }

  /// Configures the network and storage from the active faults. Where faults overlap, the worst one applies.
  void apply_active_faults() {
    std::map<replica_id, duration> latencies;
    for (const auto& [spec, targets] : active_)
      if (spec->kind == fault_kind::slow_disk)
        for (auto id : targets)
          latencies[id] = std::max(latencies[id], spec->latency);
    for (auto id : cluster_.ids())
      cluster_.set_storage_latency(id, std::max(latencies[id], schedule_.setup.storage_latency));
    auto& network = cluster_.network();
    network.heal();
    auto links = schedule_.setup.network;
    auto clients = schedule_.setup.client_network;
    std::map<replica_id, link_quality> by_sender;
    for (const auto& [spec, targets] : active_) {
      if (spec->kind == fault_kind::partition || spec->kind == fault_kind::one_way)
        apply_partition(*spec, targets);
      if (spec->scope == link_scope::clients)
        degrade(clients, *spec);
      else if (spec->scope == link_scope::replicas)
        degrade(links, *spec);
      else
        degrade(by_sender.try_emplace(targets.front(), schedule_.setup.network).first->second, *spec);
    }
    network.set_quality(links);
    network.set_client_quality(clients);
    for (auto from : cluster_.ids())
      for (auto to : cluster_.ids())
        network.set_quality(from, to,
                            by_sender.contains(from) ? std::optional(by_sender[from]) : std::nullopt);
  }

  void apply_partition(const fault& spec, const std::vector<replica_id>& targets) {
    auto& network = cluster_.network();
    for (auto target : targets)
      for (auto other : spec.others.empty() ? cluster_.ids() : spec.others) {
        if (std::find(targets.begin(), targets.end(), other) != targets.end())
          continue;
        if (spec.kind == fault_kind::partition || !spec.inbound)
          network.cut_one_way(target, other);
        if (spec.kind == fault_kind::partition || spec.inbound)
          network.cut_one_way(other, target);
      }
  }

  static void degrade(link_quality& params, const fault& spec) {
    if (spec.kind == fault_kind::loss)
      params.loss = std::max(params.loss, spec.probability);
    if (spec.kind == fault_kind::duplicate)
      params.duplicate = std::max(params.duplicate, spec.probability);
    if (spec.kind == fault_kind::delay) {
      params.spike_probability = std::max(params.spike_probability, spec.probability);
      params.max_spike = std::max(params.max_spike, spec.latency);
    }
    if (spec.kind == fault_kind::throttle)
      params.bandwidth = params.bandwidth == 0 ? spec.bandwidth : std::min(params.bandwidth, spec.bandwidth);
  }

  // ---- recovery

  /// Frequent compaction forces snapshot transfers to lagging followers, so steady-state bounds do not hold.
  bool compacts_often() const {
    constexpr std::size_t threshold_bytes = 10'000;
    const auto after = schedule_.setup.router.snapshot_after_bytes;
    return after > 0 && after < threshold_bytes;
  }

  bool has_violation() const { return !result_.violations.empty() || !cluster_.violations().empty(); }

  /// Ends all faults except the persistent one, if any.
  void end_fault_phase() {
    log_fault("fault phase ends");
    recovering_ = true;
    std::set<replica_id> stopped;
    std::erase_if(active_, [](const auto& active) { return !active.spec->persistent; });
    for (const auto& [spec, targets] : active_)
      if (spec->kind == fault_kind::crash || spec->kind == fault_kind::pause)
        stopped.insert(targets.begin(), targets.end());
    apply_active_faults();
    for (auto id : cluster_.ids())
      if (!stopped.contains(id)) {
        cluster_.resume(id);
        cluster_.start(id);
      }
  }

  void heal_all() {
    log_fault("all faults healed");
    active_.clear();
    apply_active_faults();
    for (auto id : cluster_.ids()) {
      cluster_.clear_disk_faults(id);
      cluster_.resume(id);
    }
    cluster_.start_all();
  }

  /// The timeout for liveness checks, scaled to this run's election timeout and client retry interval.
  duration liveness_timeout(int retries) const {
    duration max_retry_interval{0};
    for (const auto& request : schedule_.requests)
      max_retry_interval = std::max(max_retry_interval, request.retry.retry_after);
    return 20 * schedule_.setup.raft.election_timeout_max + retries * max_retry_interval + 10s;
  }

  /// The majority must serve all requests while a minority is still faulty. Clients may need many retries to
  /// reach a healthy replica.
  void check_availability(const std::set<replica_id>& faulty) {
    if (!has_quorum_without(cluster_, faulty))
      return;
    const auto start_time = cluster_.now();
    const auto done = [&] { return has_violation() || pending_requests() == 0; };
    // A pending membership change may since have made the faulty replicas necessary for a quorum.
    if (!cluster_.run_until(done, start_time + liveness_timeout(30)) && has_quorum_without(cluster_, faulty))
      fail(fmt::format("majority stays available: {} requests pending {:.1f} s after all but one fault ended",
                       pending_requests(), seconds_since(start_time)));
  }

  /// Liveness: every retried request completes and all replicas converge within `liveness_timeout`.
  void check_recovery() {
    const auto& raft = schedule_.setup.raft;
    const auto deadline = cluster_.now() + liveness_timeout(10);
    const auto start_time = cluster_.now();
    const auto wait_for = [&](auto&& condition) {
      return cluster_.run_until([&] { return !cluster_.violations().empty() || condition(); }, deadline);
    };
    if (!wait_for([&] { return pending_requests() == 0; }))
      fail(fmt::format("every request eventually completes: {} pending {:.1f} s after the faults ended",
                       pending_requests(), seconds_since(start_time)));
    if (has_violation())
      return;
    if (!promote_all(cluster_, deadline) && !has_violation())
      fail(fmt::format("membership changes eventually succeed: not all replicas are voters {:.1f} s after "
                       "the faults ended",
                       seconds_since(start_time)));
    // A final read of each key detects lost writes.
    std::set<std::string> keys;
    for (const auto& request : schedule_.requests)
      if (request.command.size() > 1)
        keys.emplace(request.command[1]);
    keys.insert("k0");
    for (const auto& key : keys)
      cluster_.submit({"GET", key}, {0xCFFF}, no_replica, {.retry_after = raft.election_timeout_max});
    if (!wait_for([&] { return pending_requests() == 0; }))
      fail(fmt::format(
          "every request eventually completes: {} final reads pending {:.1f} s after the faults ended",
          pending_requests(), seconds_since(start_time)));
    if (!wait_for([&] { return converged(); }))
      fail(fmt::format(
          "replicas eventually converge: {:.1f} s after the faults ended, the commit indexes are {}",
          seconds_since(start_time), describe_commits()));
    result_.recovery_time = cluster_.now() - start_time;
  }

  double seconds_since(instant when) const { return in_seconds(cluster_.now() - when); }

  std::size_t pending_requests() {
    // Skip the completed prefix to avoid rescanning it on every step.
    const auto& all = cluster_.requests();
    const auto is_finished = [](const tracked_request& request) {
      return request.replied_at || request.retry.retry_after == duration(0);
    };
    while (first_pending_ < all.size() && is_finished(all[first_pending_]))
      ++first_pending_;
    return first_pending_ == all.size()
               ? 0
               : static_cast<std::size_t>(
                     std::count_if(all.begin() + static_cast<std::ptrdiff_t>(first_pending_), all.end(),
                                   [&](const tracked_request& request) { return !is_finished(request); }));
  }

  bool converged() const {
    for (auto id : cluster_.ids())
      if (!cluster_.running(id) ||
          cluster_.core(id).commit_index() != cluster_.core(cluster_.ids().front()).commit_index() ||
          cluster_.core(id).commit_index() != cluster_.core(id).log().last_index())
        return false;
    return true;
  }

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

  void fail(std::string violation) { result_.violations.push_back(std::move(violation)); }

  run_result finish() {
    const auto found = cluster_.verify();
    if (recorder_)
      for (const auto& violation : result_.violations)
        recorder_->record_violation("", violation, cluster_.now());
    result_.violations.insert(result_.violations.begin(), found.begin(), found.end());
    result_.history = cluster_.history();
    result_.steps = cluster_.steps();
    result_.elapsed = cluster_.now() - start_;
    for (const auto& request : cluster_.requests())
      ++(request.replied_at ? result_.completed : result_.abandoned);
    for (auto id : cluster_.ids())
      if (cluster_.running(id)) {
        result_.terms = std::max(result_.terms, cluster_.core(id).term().value);
        result_.committed = std::max(result_.committed, cluster_.core(id).commit_index().value);
        hash_.add(
            'e', cluster_.now(), id,
            fmt::format("{} {}", cluster_.core(id).commit_index().value, cluster_.state(id).checksum()));
      }
    for (const auto& entry : cluster_.committed())
      result_.member_changes += entry && std::holds_alternative<raft::configuration>(entry->payload) ? 1 : 0;
    result_.hash = hash_.value();
    if (recorder_)
      recorder_->end(cluster_.now());
    return std::move(result_);
  }

  const schedule& schedule_;
  const event_logger& logger_;
  trace::recorder* recorder_;
  test_cluster cluster_;
  steady_state_checker steady_state_;
  instant start_;
  std::list<active_fault> active_;
  bool recovering_ = false;
  std::size_t first_pending_ = 0;
  course::history_hash hash_;
  run_result result_;
};

} // namespace

std::string run_result::violated_invariant() const {
  return violations.empty() ? "" : violations.front().substr(0, violations.front().find(':'));
}

run_result run_schedule(const schedule& plan, const event_logger& logger, trace::recorder* recorder) {
  return chaos_run(plan, logger, recorder).run_schedule();
}

} // namespace troupe::testkit::chaos
