#include "actors/node/supervisor/status_keeper.hpp"

#include "actors/node/problems.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <ranges>
#include <utility>

namespace troupe::actors {

std::string describe_hung_disk() {
  return fmt::format("a write to the disk has not finished within {:g} s",
                     in_seconds(health_monitor::max_delay));
}

namespace {

std::string names_of(const std::vector<replica_id>& ids, const node_view& node) {
  return fmt::to_string(
      fmt::join(std::views::transform(ids, [&](replica_id id) { return node.name_of(id); }), ", "));
}

/// The number is rounded up to two digits, and to tens, so that the status does not change with every entry.
std::string describe_lag(const node_health& health) {
  const auto entries = std::max<std::uint64_t>(health.commit - std::min(health.commit, health.applied), 1);
  std::uint64_t step = 10;
  while (entries > 100 * step)
    step *= 10;
  return fmt::format("this node lags behind the log by up to {} entries, so its requests wait",
                     (entries + step - 1) / step * step);
}

std::string describe_disagreement(const replies_changed& replies) {
  const auto& range = replies.disagreement;
  if (!range)
    return "";
  return with_sentence(in_entries(no_majority_agrees, range->after, range->last) +
                           ", so apply is not deterministic, or differs between their programs. "
                           "compare_states shows whether their states differ too",
                       replies.unreadable_entry);
}

} // namespace

std::string describe_dispute(const node_view& node) {
  return with_sentence(
      fmt::format("{} {}, and neither has a majority, so requests wait. Start any member that is down. If "
                  "you are upgrading, go back to the previous program. If all run the same code, apply is "
                  "not deterministic: restart all with one node_options.program",
                  replies_are_disputed, names_of(node.replies.dissenters, node)),
      node.replies.unreadable_entry);
}

bool status_keeper::update(instant now) {
  const auto& members = node_.members;
  const auto& health = node_.health;
  for (const auto& [id, report] : health.reports)
    last_reports_[id] = report;
  std::erase_if(last_reports_, [&](const auto& peer) { return members.has_left(peer.first); });
  node_status next{node_phase::ready,
                   node_.raft.leader == no_replica ? "" : node_.name_of(node_.raft.leader),
                   {},
                   describe_wait(),
                   node_.raft.term.value,
                   health.commit.value,
                   health.applied.value,
                   health.snapshot.value,
                   node_.replies.version};
  if (!next.problem.empty())
    next.phase = node_phase::waiting;
  add_problem(next.problem, describe_membership());
  // A replay is no news.
  add_problem(next.problem,
              track(held_writes_,
                    node_.holds_writes() && node_.has_started() ? std::string(restore_is_unshared) : "",
                    now));
  add_problem(next.problem, describe_health(now));
  for (const auto& member : members.members())
    next.members[member.name] = status_of(
        member, members.configuration().is_voter(member.id) ? node_role::voter : node_role::learner);
  for (const auto& former : members.leaving())
    next.members.try_emplace(former.name, status_of(former, node_role::leaving));
  log_reachability(next, now);
  if (next.phase == node_phase::ready && !std::exchange(has_been_ready_, true))
    host_.log(log_level::info, "this node is ready");
  return next != std::exchange(status_, next);
}

std::string status_keeper::describe_wait() const {
  const auto& members = node_.members;
  if (auto conflict = reach_.describe_conflict(); !conflict.empty())
    return conflict;
  if (auto link = describe_link_to_leader(); !link.empty())
    return link;
  if (!node_.replies.dissenters.empty())
    return describe_dispute(node_);
  if (node_.raft.leader != no_replica) {
    if (!node_.has_started() && !members.was_removed(node_.self))
      return node_.health.applied < node_.health.commit
                 ? "this node is catching up with the log"
                 : "waiting for the leader to commit this node's start";
    if (const auto& [report, witnesses] = node_.replies.vote; node_.has_started() && !report.is_compared())
      return witnesses.empty() ? replay_is_not_compared
                               : fmt::format("{}. That needs {}, which may have given other replies",
                                             replay_is_not_compared, names_of(witnesses, node_));
    // An operator who has replaced a disk takes `ready` to mean that the cluster survives a failure again.
    const auto& configuration = members.configuration();
    return configuration.is_learner(node_.self) && configuration.voters.size() % 2 == 0
               ? "this node is a learner, and becomes a voter once it has caught up"
               : "";
  }
  std::string text = "this node knows no leader";
  for (const auto* const list : {&members.members(), &members.leaving()})
    for (const auto& member : *list)
      if (member.id == node_.self)
        continue;
      else if (const auto peer = node_.connections.at(member.endpoint()); !peer.failure.empty())
        text += fmt::format("; it cannot reach {} at {} ({})", member.name, member.address, peer.failure);
      else if (peer.reached && peer.reached->id != member.id)
        text += fmt::format("; {} at {} runs without its data", member.name, member.address);
  return text;
}

std::string status_keeper::describe_link_to_leader() const {
  const auto* const leader = node_.leads() ? nullptr : node_.members.find_any(node_.raft.leader);
  if (leader == nullptr)
    return "";
  const auto failure = node_.connections.at(leader->endpoint()).failure;
  return failure.empty() ? ""
                         : fmt::format("this node cannot reach its leader {} at {} ({})", leader->name,
                                       leader->address, failure);
}

std::string status_keeper::describe_membership() const {
  const auto& members = node_.members;
  const auto listed = node_.identity.listed.size();
  if (members.was_removed(node_.self))
    return "this node has been removed, and stops once the quorum no longer needs it";
  if (listed == 1 && members.members().size() > 1)
    return "initial_cluster lists only this node, which would found a second cluster if it lost its "
           "directory. Restart it with a list of all members";
  return {};
}

std::string status_keeper::describe_health(instant now) {
  const auto& health = node_.health;
  const bool is_disk_full = node_.room == room_level::stalled;
  const auto hang = health.call_time < max_call_time_
                        ? ""
                        : fmt::format("a call of the state machine has not returned within {:g} s",
                                      in_seconds(max_call_time_));
  const auto hung_disk = !health.is_disk_hung || is_disk_full ? "" : describe_hung_disk();
  std::string problems = track(hang_, hang, now);
  add_problem(problems, is_disk_full ? "the disk is full" : "");
  add_problem(problems, track(hung_disk_, hung_disk, now));
  add_problem(problems, track(lag_, health.is_lagging ? describe_lag(health) : "", now));
  add_problem(problems, node_.last_snapshot.problem);
  add_problem(problems, track(disagreement_, describe_disagreement(node_.replies), now));
  if (node_.raft.leader != no_replica) // losing the leader does not end this problem
    track(link_to_leader_, describe_link_to_leader(), now);
  track(dispute_, node_.replies.dissenters.empty() ? "" : describe_dispute(node_), now);
  return problems;
}

/// Returns the text, which is empty while the problem is absent.
std::string status_keeper::track(logged_problem& problem, std::string text, instant now) {
  if (const auto change = problem.damper.update(!text.empty(), now); change == flap_damper::change::began)
    host_.log(log_level::warning, text);
  else if (change == flap_damper::change::ended)
    host_.log(log_level::info, problem.end_line);
  return text;
}

member_status status_keeper::status_of(const node_member& member, node_role role) {
  if (member.id == node_.self)
    return {member.address, role, true, node_.health.applied.value, node_.identity.version};
  const auto& report = last_reports_[member.id];
  return {member.address, role, reach_.is_responsive(member), report.applied.value, report.program_version};
}

void status_keeper::log_reachability(const node_status& next, instant now) {
  for (const auto& [name, member] : next.members) {
    const auto peer = node_.connections.at({name, member.address});
    const bool has_new_failure = std::exchange(failures_[name], peer.failure) != peer.failure &&
                                 !peer.failure.empty() && peer.failure != peer_state{}.failure;
    const auto before = status_.members.find(name);
    const bool has_fallen_silent = !member.is_reachable && before != status_.members.end() &&
                                   before->second.is_reachable && !absent_.contains(name) && peer.heard &&
                                   !peer.is_responsive;
    const auto line = has_new_failure
                          ? fmt::format("cannot reach {} at {}: {}", name, member.address, peer.failure)
                      : has_fallen_silent ? name + " is connected, but has fallen silent"
                                          : "";
    if (member.is_reachable && absent_.erase(name) > 0)
      host_.log(log_level::info, name + " is reachable again");
    else if (!line.empty() && member.role != node_role::leaving && log_rarely(log_level::warning, line, now))
      absent_.insert(name);
  }
  std::erase_if(failures_, [&](const auto& known) { return !next.members.contains(known.first); });
}

bool status_keeper::log_rarely(log_level level, const std::string& line, instant now) {
  const bool is_due = log_limiter_.admit(line, net::log_limiter::time_point(now.since_start));
  if (is_due)
    host_.log(level, line);
  return is_due;
}

} // namespace troupe::actors
