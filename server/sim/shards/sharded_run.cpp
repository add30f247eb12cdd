// Runs a sharded schedule: the shards form, the fault phase follows, and then they must come to rest.

#include "server/sim/shards/shard_workloads.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/cluster/chaos/run_monitor.hpp"

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t shard_repair_rng_stream = 407;
constexpr std::uint64_t shard_operator_rng_stream = 408;
constexpr std::uint64_t shard_loss_rng_stream = 409;
constexpr duration recovery_timeout = 60s;

/// Injects the faults between shards.
class link_faults {
 public:
  link_faults(sharded_cluster& shards, const link_quality& healthy, note_logger log)
      : shards_(shards), healthy_(healthy), log_(std::move(log)) {
    configure();
  }

  /// @param spec  must outlive this object
  void plan(const sharded_fault& spec) {
    const auto& kind = std::get<shard_link_fault_kind>(spec.kind);
    const auto begin = shards_.now() + spec.at;
    const bool is_silence = std::holds_alternative<silence_fault>(kind);
    shards_.shard(0).schedule_at(begin, [this, &spec, &kind, is_silence] {
      log_(describe(spec));
      if (is_silence)
        return shards_.network().silence(spec.targets.front().value);
      active_.push_back(&spec);
      configure();
      if (const auto* const replayed = std::get_if<replay_fault>(&kind))
        replay_move(replayed->selector);
    });
    if (is_silence) // only the nodes can end it
      return;
    shards_.shard(0).schedule_at(begin + spec.length, [this, &spec] {
      log_(fmt::format("f{} ends", spec.number));
      std::erase(active_, &spec);
      configure();
    });
  }

 private:
  void configure() {
    conditions now{first_replicas(shards_.size()), healthy_};
    for (const auto* const spec : active_)
      visit_kind(*spec, [&]<class K>([[maybe_unused]] const K& kind) {
        if constexpr (requires { &K::apply; })
          kind.apply(spec->targets, now);
      });
    now.set_links(shards_.network().links());
    shards_.network().set_replay_probability(now.replica_links.duplicate);
  }

  /// Repeats what the source of an earlier move has sent to its target from the first chunk on, in order and
  /// slowly enough for the target to commit each step.
  void replay_move(std::uint64_t selector) {
    constexpr std::size_t max_packets = 40;
    constexpr duration interval = 10ms;
    const auto& sent = shards_.network().sent();
    for (; inspected_ < sent.size(); ++inspected_) {
      const auto message = sent[inspected_].message();
      if (const auto* const part = std::get_if<cluster::slot_chunk>(&message);
          part && part->chunk.number == 0)
        first_chunks_.push_back(inspected_);
    }
    if (first_chunks_.empty())
      return;
    const auto first = first_chunks_[selector % first_chunks_.size()];
    for (std::size_t i = first, count = 0; i < sent.size() && count < max_packets; ++i)
      if (sent[i].from.shard == sent[first].from.shard && sent[i].to == sent[first].to)
        shards_.shard(0).schedule_at(shards_.now() + static_cast<std::int64_t>(count++) * interval,
                                     [this, &old = sent[i]] { shards_.network().replay(old); });
  }

  sharded_cluster& shards_;
  link_quality healthy_;
  note_logger log_;
  std::vector<const sharded_fault*> active_;
  std::vector<std::size_t> first_chunks_; ///< positions among the first `inspected_` packets
  std::size_t inspected_ = 0;
};

class sharded_run {
 public:
  sharded_run(const sharded_schedule& plan, const event_logger& logger)
      : plan_(plan), shard_plans_(plan_.shards), monitor_([this] { return shards_.now(); }, logger),
        shards_(plan.seed) {
    for (const auto& shard_plan : shard_plans_) {
      const auto index = shards_.add_shard(cluster_options_of(shard_plan, nullptr));
      nodes_.emplace_back(shards_.shard(index), random_source(shard_plan.seed, shard_repair_rng_stream),
                          monitor_.notes(prefix_of(index)));
      monitor_.watch(nodes_.back(), prefix_of(index));
    }
    shards_.network().on_delivery_status(std::bind_front(&sharded_run::on_packet, this));
  }

  run_result run() {
    tasks_.push_back(form_shards(shards_, plan_.owners));
    if (plan_.forms_under_faults || await_tasks("shards form")) {
      begin_fault_phase();
      if (!shards_.run_until([this] { return shards_.has_violation(); }, shards_.now() + plan_.fault_phase))
        recover();
    }
    return finish();
  }

 private:
  static std::string prefix_of(std::size_t shard) { return fmt::format("shard {}: ", shard); }

  void on_packet(const shard_network::packet& sent, delivery_status status) {
    monitor_.count_message(sent.from.node, sent.frame, status);
    if (monitor_.is_logging())
      context_.log(fmt::format("{} of shard {} -> {} of shard {} {}: {}", to_string(sent.from.node),
                               sent.from.shard, to_string(sent.to.node), sent.to.shard, to_string(status),
                               testkit::describe(sent.message())));
  }

  void begin_fault_phase() {
    context_.log("fault phase begins");
    for (const auto& spec : plan_.faults)
      if (const auto* const inside = std::get_if<fault_in_shard>(&spec.kind))
        shard_plans_[inside->shard].faults.push_back(spec.with(inside->kind));
      else
        links_.plan(spec);
    for (std::size_t index = 0; index < shards_.size(); ++index)
      injectors_.emplace_back(shard_plans_[index], nodes_[index], monitor_.notes(prefix_of(index)));
    monitor_.schedule_requests(plan_, shards_.shard(0), [this](const auto& request) {
      tasks_.push_back(start_shard_workload(context_, request));
    });
  }

  /// Waits until `obstacle` returns an empty string. Returns false after a violation.
  bool await(std::string_view invariant, const std::function<std::string()>& obstacle) {
    constexpr duration poll_interval = 30ms;
    for (const auto deadline = shards_.now() + recovery_timeout; !shards_.has_violation();) {
      const auto reason = obstacle();
      if (reason.empty())
        return true;
      if (shards_.now() >= deadline)
        context_.fail(fmt::format("{}: {} after {:.0f} s", invariant, reason, in_seconds(recovery_timeout)));
      shards_.run_until([this] { return shards_.has_violation(); }, shards_.now() + poll_interval);
    }
    return false;
  }

  bool await_tasks(std::string_view invariant) {
    return await(invariant, [this] {
      return count_pending(tasks_) == 0 ? std::string()
                                        : fmt::format("{} clients are waiting", tasks_.size());
    });
  }

  bool await_connections() {
    return await("a silent connection is replaced", [this] {
      for (const auto index : shards_.live_shards())
        if (shards_.shard(index).peers().has_been_silent(shards_.now() - 1s))
          return fmt::format("shard {} still has one", index);
      return std::string(shards_.network().is_discarding() ? "one between shards is still in use" : "");
    });
  }

  bool await_members() {
    return await("membership changes eventually succeed", [this] {
      for (const auto index : shards_.live_shards())
        if (!nodes_[index].is_restored())
          return fmt::format("not all nodes of shard {} are voters", index);
      return std::string();
    });
  }

  /// A FORGET that has timed out may still take effect, and the operator then has to meet the shard again.
  bool await_rest() {
    return await("every move ends, and the shards agree", [this] {
      const auto last = shards_.size() - 1;
      if (count_pending(tasks_) == 0 && !plan_.lost_shard && shards_.handovers().state(last).has_left)
        tasks_.push_back(join_shards(shards_, last, {plan_.seed, shard_operator_rng_stream}));
      return shards_.unrest();
    });
  }

  void recover() {
    const auto healed_at = shards_.now();
    for (const auto index : shards_.live_shards()) {
      injectors_[index].end_fault_phase();
      injectors_[index].heal_all();
    }
    if (!await_connections() || !await_tasks("every request eventually completes") || !await_members())
      return;
    if (const auto lost = plan_.lost_shard; lost && shards_.handovers().is_given_up(*lost))
      replace_lost_shard(context_, {plan_.seed, shard_loss_rng_stream});
    if (!await_rest())
      return;
    result_.recovery_time = shards_.now() - healed_at;
    tasks_.push_back(check_healthy_shards(context_, {plan_.seed, shard_operator_rng_stream}));
    if (await_tasks("every request eventually completes"))
      await_rest();
  }

  void add_counts(std::size_t index) {
    auto& shard = shards_.shard(index);
    nodes_[index].count_requests(result_);
    monitor_.count_progress(shard);
    result_.committed += shard.internals().committed().size();
    term_number term;
    for (const auto& entry : shard.internals().committed())
      term = entry ? entry->term : term;
    result_.terms += term.value;
    result_.cancelled_moves += shards_.handovers().state(index).cancelled_moves;
  }

  run_result finish() {
    result_.violations = shards_.verify();
    const auto checked = history::check(context_.history);
    if (checked.counterexample)
      result_.violations.push_back("each key is linearizable: " + checked.counterexample->message);
    else if (checked.verdict == history::verdict::unknown)
      result_.violations.push_back("the history can be checked: " + checked.unknown_reason);
    for (std::size_t index = 0; index < nodes_.size(); ++index)
      add_counts(index);
    result_.completed_moves = shards_.handovers().completed_moves();
    result_.history = context_.history;
    result_.elapsed = shards_.now() - actors::virtual_epoch;
    result_.hash = monitor_.hash.value();
    for (std::size_t index = 0; index < nodes_.size(); ++index) { // these hooks do not outlive the shards
      shards_.shard(index).internals().on_delivery_status(nullptr);
      shards_.shard(index).internals().on_log(nullptr);
    }
    return std::move(result_);
  }

  const sharded_schedule& plan_;
  std::vector<server_schedule> shard_plans_; ///< with the faults of each shard
  run_monitor monitor_;
  run_result& result_ = monitor_.result;
  sharded_cluster shards_;
  link_faults links_{shards_, plan_.network, monitor_.notes("between shards: ")};
  std::deque<server_nodes> nodes_;
  std::deque<fault_injector> injectors_;
  shard_context context_{shards_, plan_, monitor_.notes("")};
  std::list<task> tasks_;
};

} // namespace

run_result sharded_schedule::run(const event_logger& logger, trace::recorder*) const {
  return sharded_run(*this, logger).run();
}

} // namespace troupe::testkit::chaos
