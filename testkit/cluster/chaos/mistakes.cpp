#include "testkit/cluster/chaos/mistakes.hpp"

#include "protocol/small_state_machine.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t mistake_rng_stream = 277;

/// Notes for each REVEAL which program has executed it, and gives that list as every reply. So two replies
/// fit together only if one begins with the other.
class lineage : public small_state_machine<lineage> {
 public:
  explicit lineage(char program) : program_(program) {}
  bool is_read(const command& cmd) const override { return cmd[0] == "GET"; }
  std::string read(const command&, wall_time) override { return programs_; }
  std::string apply(const command& cmd, const apply_context&) override {
    return programs_.append(cmd[0] == "REVEAL" ? 1 : 0, program_);
  }
  void save(std::string& out) const { write_text(out, programs_); }
  void load(snapshot_parser& in) { programs_ = in.text(); }

 private:
  char program_;
  std::string programs_;
};

} // namespace

/// In half of the runs, most machines keep the previous program. Going back must then always work.
void add_mistake(node_schedule& plan) {
  random_source rng(plan.seed, mistake_rng_stream);
  plan.has_mistake = plan.has_custom_state = true;
  plan.setup.previous->make_state = [] { return std::make_unique<lineage>('o'); };
  plan.setup.make_state = [] { return std::make_unique<lineage>('n'); };
  if (rng.bernoulli(0.5))
    plan.setup.version = plan.setup.previous->version;
  const auto upgraded = rng.bernoulli(0.5) ? std::max<std::size_t>(plan.setup.replicas / 2, 1) : SIZE_MAX;
  std::erase_if(plan.faults, [upgraded](const node_fault& spec) {
    return spec.persistent || spec.is<node_rollback_fault>() || spec.is<backup_fault>() ||
           (spec.is<node_upgrade_fault>() && spec.targets.front().value >= upgraded);
  });
  sort_and_number(plan.faults);
  // An earlier one would mostly stop the first upgraded node in its replay.
  const auto first_upgrade = std::ranges::find_if(plan.faults, &node_fault::is<node_upgrade_fault>)->at;
  const auto begin = first_upgrade + uniform(rng, -1s, plan.fault_phase / 3);
  const double probability = one_of(rng, {0.03, 0.1, 0.5});
  for (auto& request : plan.requests)
    if (request.at >= begin && rng.bernoulli(probability))
      request.command = {"REVEAL"};
}

mistake_operator::mistake_operator(node_cluster& cluster)
    : cluster_(cluster), founders_(cluster.committed_members().configuration()),
      never_upgraded_(cluster.ids().begin(), cluster.ids().end()) {
  cluster_.expect_mistaken_program();
  cluster_.on_status([this](replica_id id, const node_status& status) {
    if (status.phase == node_phase::ready)
      served_[id] = cluster_.installed(id);
  });
}

bool mistake_operator::begins_install(replica_id id, std::size_t program) {
  const auto& configuration = cluster_.committed_members().configuration();
  const auto votes = [&](replica_id machine) {
    return configuration.is_voter(cluster_.internals().member_of(machine));
  };
  const auto others = all_but(cluster_.ids(), id);
  const auto has_it = [&](replica_id other) { return cluster_.installed(other) == program; };
  const auto serves = [&](replica_id other) {
    return served_.contains(other) && served_.at(other) == program;
  };
  if (has_it(id))
    return true;
  if (std::ranges::none_of(others, [&](replica_id other) { return votes(other) && serves(other); }) &&
      !std::ranges::all_of(others, serves) &&
      (std::ranges::any_of(others, has_it) || (votes(id) && configuration.voters.size() == 1)))
    return false;
  served_.erase(id);
  never_upgraded_.erase(id);
  return true;
}

/// A member whose disk has been replaced counts as upgraded.
bool mistake_operator::has_majority_run_new_program() const {
  const auto is_upgraded = [this](replica_id member) {
    return !never_upgraded_.contains(cluster_.internals().node_of(member));
  };
  const auto has_majority = [&](const raft::configuration& members) {
    return 2 * static_cast<std::size_t>(std::ranges::count_if(members.voters, is_upgraded)) >
           members.voters.size();
  };
  return has_majority(founders_) ||
         std::ranges::any_of(cluster_.internals().committed(), [&](const auto& entry) {
           const auto* const members = entry ? std::get_if<raft::configuration>(&entry->payload) : nullptr;
           return members != nullptr && has_majority(*members);
         });
}

std::vector<replica_id> mistake_operator::members_that_are_not(node_phase phase) const {
  auto ids = cluster_.ids();
  std::erase_if(ids,
                [&](replica_id id) { return !cluster_.is_member(id) || cluster_.status(id).phase == phase; });
  return ids;
}

/// Gives all machines the program, and returns whether all members then stay ready for three seconds.
bool mistake_operator::serves_with(std::size_t program, bool replaces_disks) {
  for (const auto id : cluster_.ids()) {
    if (cluster_.installed(id) != program)
      cluster_.shut_down(id);
    cluster_.install(id, program);
  }
  cluster_.start_all();
  auto ready_since = cluster_.now();
  for (const auto deadline = cluster_.now() + 1min; cluster_.now() < deadline;) {
    cluster_.run_until(cluster_.now() + 100ms);
    const auto troubled = members_that_are_not(node_phase::ready);
    if (troubled.empty() && cluster_.now() >= ready_since + 3s)
      return true;
    ready_since = troubled.empty() ? ready_since : cluster_.now();
    const auto stopped = std::ranges::find_if_not(
        troubled, [this](replica_id id) { return cluster_.internals().is_alive(id); });
    if (stopped == troubled.end())
      continue;
    if (!replaces_disks)
      return false;
    if (const auto leader = cluster_.internals().established_leader();
        leader && cluster_.internals().has_quorum_without({troubled.begin(), troubled.end()}) &&
        cluster_.snapshot(*leader).outcome == outcome::ok) {
      cluster_.wipe(*stopped);
      cluster_.start(*stopped);
    }
  }
  return false;
}

/// The log may have replies of both programs, which only a snapshot takes a new member past.
std::vector<std::string> mistake_operator::bring_back() {
  cluster_.run_until([this] { return members_that_are_not(node_phase::ready).empty(); },
                     cluster_.now() + 12s);
  cluster_.run_until(cluster_.now() + 3s);
  const bool may_be_adopted = has_majority_run_new_program();
  if (!serves_with(old_program, may_be_adopted) && !(may_be_adopted && serves_with(new_program, true))) {
    std::string problems;
    for (const auto id : members_that_are_not(node_phase::ready))
      problems += fmt::format("; {}: {:.200}", to_string(id), cluster_.status(id).problem);
    return {fmt::format("going back brings the cluster back: {} has run the new program{}",
                        may_be_adopted ? "a majority" : "no majority", problems)};
  }
  for (const auto id : cluster_.ids())
    if (may_be_adopted && cluster_.is_member(id) && cluster_.internals().is_alive(id))
      cluster_.snapshot(id);
  return {};
}

std::vector<std::string> mistake_operator::check_replies() const {
  const tracked_request* longest = nullptr;
  for (const auto& request : cluster_.requests()) {
    if (!request.reply)
      continue;
    const auto& value = request.reply->value.value();
    if (!longest || value.starts_with(*longest->reply->value))
      longest = &request;
    else if (!longest->reply->value->starts_with(value))
      return {fmt::format("an ok is never taken back: {} got \"{}\" at {}, but {} got \"{}\" at {}",
                          longest->mid, *longest->reply->value, to_string(longest->last_target), request.mid,
                          value, to_string(request.last_target))};
  }
  return {};
}

} // namespace troupe::testkit::chaos
