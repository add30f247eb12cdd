// Chaos runs of course replicas and of nodes, with the key-value store or a custom state machine.

#include "protocol/request_entry.hpp"
#include "testkit/cluster/chaos/action_clients.hpp"
#include "testkit/cluster/chaos/one_cluster.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"
#include "testkit/cluster/chaos/steady_state_checker.hpp"
#include "testkit/cluster/chaos/troubled_member.hpp"
#include "testkit/cluster/node/virtual_connection.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <algorithm>
#include <map>

namespace troupe::testkit::chaos {

namespace {

cluster_setup with_recorder(cluster_setup options, trace::recorder* recorder) {
  options.recorder = recorder;
  return options;
}

/// The requests of a run of either product, as planned and as submitted.
struct client_requests {
  client_cluster& cluster;
  const std::vector<planned_request>& planned;
  std::size_t first_pending = 0;

  duration longest_retry() const {
    duration longest{0};
    for (const auto& request : planned)
      longest = std::max(longest, request.retry.retry_after);
    return longest;
  }
  std::size_t count_pending() {
    // Skip the completed prefix to avoid rescanning it on every step.
    const auto& all = cluster.requests();
    const auto is_pending = [](const tracked_request& request) {
      return !request.outcome && request.retry.retry_after != duration(0) &&
             request.client < simulated_application::first_node_client; // actors may never stop sending
    };
    while (first_pending < all.size() && !is_pending(all[first_pending]))
      ++first_pending;
    return static_cast<std::size_t>(
        std::count_if(all.begin() + static_cast<std::ptrdiff_t>(first_pending), all.end(), is_pending));
  }
  void count(run_result& result) const {
    for (const auto& request : cluster.requests())
      ++(request.replied_at ? result.completed : result.abandoned);
  }
  void verify(run_result& result) const {
    result.violations = cluster.verify();
    result.history = cluster.history();
    count(result);
  }
  std::vector<command> reads_of_all_keys() const {
    std::set<std::string> keys{"k0"};
    for (const auto& request : planned)
      if (request.command.size() > 1)
        keys.emplace(request.command[1]);
    std::vector<command> reads;
    reads.reserve(keys.size());
    for (const auto& key : keys)
      reads.push_back({"GET", key});
    return reads;
  }
};

class course_driver final : public cluster_driver, public node_driver {
 public:
  course_driver(const replica_schedule& plan, trace::recorder* recorder, const note_logger&)
      : schedule_(plan), cluster_(with_recorder(plan.setup, recorder)) {}

  node_driver& nodes() override { return *this; }
  cluster_controls& cluster() override { return cluster_; }
  std::string describe_message(replica_id, replica_id, std::string_view bytes) const override {
    return std::string(bytes);
  }

  void submit(const planned_request& request) {
    cluster_.submit(request.command, request.client, request.to, request.retry);
  }
  duration longest_attempt() const override { return requests_.longest_retry(); }
  std::size_t pending_requests() override { return requests_.count_pending(); }
  void verify(run_result& result) override { requests_.verify(result); }

  /// Promotes the replicas one at a time.
  bool restore_membership(instant deadline) override {
    // A change is rejected while another is pending or there is no leader, so retry.
    constexpr duration retry_interval = std::chrono::milliseconds(20);
    const auto has_violation = [this] { return !cluster_.violations().empty(); };
    const auto& ids = cluster_.ids();
    while (cluster_.now() < deadline && !has_violation()) {
      const auto leader = cluster_.leader();
      const auto& members = cluster_.members(leader.value_or(ids.front()));
      const auto missing =
          std::find_if(ids.begin(), ids.end(), [&](replica_id id) { return !members.is_voter(id); });
      if (leader && missing == ids.end() &&
          cluster_.core(*leader).commit_index() == cluster_.core(*leader).log().last_index())
        return true;
      if (leader && missing != ids.end())
        cluster_.internals().try_reconfigure(*leader, with_role(members, {*missing}, member_role::voter));
      cluster_.run_until(has_violation, std::min(cluster_.now() + retry_interval, deadline));
    }
    return false;
  }

  /// Final reads detect lost writes.
  void submit_final_requests() override {
    for (const auto& read : requests_.reads_of_all_keys())
      cluster_.submit(read, {0xCFFF}, no_replica, {.retry_after = schedule_.setup.raft.election_timeout_max});
  }

  std::vector<std::string> check_steady_state() override {
    return cluster_.ids().size() >= 3 && !compacts_often() ? steady_state_.check()
                                                           : std::vector<std::string>();
  }

 private:
  /// Frequent compaction forces snapshot transfers to lagging followers, so steady-state bounds do not hold.
  bool compacts_often() const {
    constexpr std::size_t threshold_bytes = 10'000;
    const auto after = schedule_.setup.router.snapshot_after_bytes;
    return after > 0 && after < threshold_bytes;
  }

  const replica_schedule& schedule_;
  course_cluster cluster_;
  client_requests requests_{cluster_, schedule_.requests};
  steady_state_checker steady_state_{cluster_, schedule_.setup};
};

class troupe_node_driver final : public cluster_driver {
 public:
  troupe_node_driver(const node_schedule& plan, trace::recorder* recorder, const note_logger&)
      : schedule_(plan), actions_(plan), nodes_(plan, recorder) {
    if (plan.has_own_actors())
      cluster_.own_actors(); // before a node can crash
  }

  operated_nodes& nodes() override { return nodes_; }
  duration longest_attempt() const override {
    return std::max(schedule_.setup.timeout, requests_.longest_retry());
  }

  void submit(const planned_request& request) {
    if (request.command.empty())
      return actions_.run(cluster_, request);
    const bool is_down = request.to != no_replica && !cluster_.internals().is_alive(request.to);
    planned_.emplace(
        cluster_.submit(request.command, request.client, is_down ? no_replica : request.to, request.retry),
        request.number);
  }

  /// A node's requests end at their timeout, so the earlier ones prove nothing.
  void submit_probes(const std::set<replica_id>& faulty) override {
    const auto reads = is_custom() ? distinct_reads() : std::vector<command>();
    for (const auto id : cluster_.ids())
      if (!faulty.contains(id) && cluster_.is_member(id) && !(is_custom() && reads.empty()))
        probes_.push_back({is_custom() ? reads.front() : command{"SET", "probe", to_string(id)}, id});
  }

  /// The requests of a faulty node stay there, so only the probes count.
  std::size_t pending_probes() override {
    repeat_probes();
    return probes_.size();
  }

  std::size_t pending_requests() override {
    const auto probes = pending_probes();
    std::erase_if(nodes_.calls, [](const auto& call) { return call->reply.has_value(); });
    return probes + nodes_.calls.size() + requests_.count_pending();
  }

  std::vector<std::string> repair() override {
    return nodes_.mistake ? nodes_.mistake->bring_back() : std::vector<std::string>();
  }
  bool restore_membership(instant deadline) override { return nodes_.members.restore(deadline); }

  void finish_actors() override {
    if (schedule_.has_own_actors())
      actions_.finish(cluster_);
  }

  /// Final reads detect lost writes.
  void submit_final_requests() override {
    submit_probes({});
    for (const auto& read : is_custom() ? distinct_reads() : requests_.reads_of_all_keys())
      probes_.push_back({read, no_replica});
  }

  std::vector<std::string> check_steady_state() override {
    if (auto violation = nodes_.upgrades.await_version())
      return {std::move(*violation)};
    return is_custom() ? std::vector<std::string>() : nodes_.members.check_agreement();
  }

  void verify(run_result& result) override {
    if (nodes_.mistake) { // the usual checks would report the mistake itself
      result.violations =
          cluster_.violations().empty() ? nodes_.mistake->check_replies() : cluster_.violations();
      return requests_.count(result);
    }
    requests_.verify(result);
    result.first_messages = actions_.first_messages;
    if (schedule_.counts_replies)
      result.replies = count_replies(cluster_.requests());
    if (schedule_.troubled != no_replica && !is_custom())
      std::ranges::move(check_progress(cluster_, schedule_), std::back_inserter(result.violations));
    if (nodes_.load)
      std::ranges::move(nodes_.load->finish(), std::back_inserter(result.violations));
    if (is_custom() && !result.passed())
      result.execution_order = execution_order();
  }

 private:
  /// A request to a node, which is submitted again until it succeeds.
  struct probe {
    troupe::command command;
    replica_id to;
    std::optional<request_number> attempt{};
  };

  /// Only so many distinct reads of a user's actors are repeated at the end, because they may be countless.
  static constexpr std::size_t max_reads_of_actors = 20;

  void repeat_probes() {
    std::erase_if(probes_, [this](const probe& next) {
      return (next.attempt && cluster_.request(*next.attempt).replied_at) ||
             (next.to != no_replica && !cluster_.is_member(next.to));
    });
    for (auto& next : probes_)
      if ((!next.attempt || cluster_.request(*next.attempt).outcome) &&
          (next.to == no_replica ? cluster_.leader().has_value() : cluster_.internals().is_alive(next.to)))
        next.attempt = cluster_.submit(next.command, {0xCFFF}, next.to);
  }

  bool is_custom() const { return schedule_.has_custom_state; }

  std::vector<command> distinct_reads() const {
    const auto machine = schedule_.setup.make_state();
    std::vector<command> reads;
    const auto add_if_read = [&](const command& cmd) {
      if (!cmd.empty() && machine->is_read(cmd) && !std::ranges::contains(reads, cmd))
        reads.push_back(cmd);
    };
    for (const auto& request : schedule_.requests)
      add_if_read(request.command);
    for (const auto& request : cluster_.requests())
      if (request.client >= simulated_application::first_node_client && reads.size() < max_reads_of_actors)
        add_if_read(request.command);
    return reads;
  }

  /// A write counts as executed at the first reply to it or to a later write. A read is listed at both ends
  /// of its interval, because `verify` tries it from its call on. Without a reply, that interval never ends.
  std::vector<std::size_t> execution_order() const {
    std::map<std::string, std::size_t> unplaced; // by MID
    for (const auto& [submitted, number] : planned_)
      unplaced.emplace(cluster_.request(submitted).mid, number);
    std::vector<std::pair<instant, std::size_t>> executed;
    for (const auto& entry : cluster_.executed_log())
      if (const auto request = entry ? decode_request(*entry) : std::nullopt)
        if (const auto found = unplaced.extract(request->id.mid))
          executed.emplace_back(cluster_.find_request(found.key())->replied_at.value_or(never),
                                found.mapped());
    for (auto i = executed.size(); i > 1; --i)
      executed[i - 2].first = std::min(executed[i - 2].first, executed[i - 1].first);
    for (const auto& [mid, number] : unplaced)
      if (const auto& request = *cluster_.find_request(mid); cluster_.checker().is_read(request.command))
        for (const auto time : {request.sent_at, request.replied_at.value_or(never)})
          executed.emplace_back(time, number);
    std::ranges::stable_sort(executed, {}, [](const auto& item) { return item.first; });
    std::vector<std::size_t> numbers;
    numbers.reserve(executed.size());
    for (const auto& [time, number] : executed)
      numbers.push_back(number);
    return numbers;
  }

  const node_schedule& schedule_;
  action_clients actions_;
  operated_nodes nodes_;
  node_cluster& cluster_ = nodes_.cluster();
  client_requests requests_{cluster_, schedule_.requests};
  std::vector<probe> probes_;
  std::map<request_number, std::size_t> planned_; ///< the numbers in the schedule
};

} // namespace

operated_nodes::operated_nodes(const node_schedule& plan, trace::recorder* recorder)
    : nodes(with_recorder(plan.setup, recorder)), upgrades(nodes, plan) {
  if (plan.loaded != no_replica && !plan.has_custom_state)
    load.emplace(nodes);
  if (plan.has_mistake)
    mistake.emplace(nodes);
}

std::string operated_nodes::describe_message(replica_id, replica_id, std::string_view bytes) const {
  return virtual_connection::describe(bytes);
}

void operated_nodes::configure(replica_id id) {
  call_times worst;
  for (const auto& [slow, times] : slow_machines)
    if (slow->is_active && std::ranges::contains(slow->targets, id))
      for (const auto call : {&call_times::apply, &call_times::read, &call_times::load,
                              &call_times::save_part, &call_times::load_part})
        worst.*call = std::max(worst.*call, times.*call);
  nodes.set_call_times(id, worst);
}

run_result replica_schedule::run(const event_logger& logger, trace::recorder* recorder) const {
  return run_one_cluster<course_driver>(*this, logger, recorder);
}

run_result node_schedule::run(const event_logger& logger, trace::recorder* recorder) const {
  return run_one_cluster<troupe_node_driver>(*this, logger, recorder);
}

} // namespace troupe::testkit::chaos
