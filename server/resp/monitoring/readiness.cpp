#include "server/resp/monitoring/readiness.hpp"

#include "server/store/limits/sizing.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

/// Whether the leader will promote this learner, by the rule of `raft::next_membership_change`.
bool is_promotion_due(const cluster_status& status) {
  const auto voters =
      std::ranges::count_if(status.members, [](const auto& node) { return node.role == member_role::voter; });
  return voters % 2 == 0 || std::ranges::any_of(status.members, [&](const auto& node) {
           return node.id != status.id && node.role == member_role::learner &&
                  node.condition.leadership() == cluster::member_condition::leader_rule::fit;
         });
}

bool hears(const cluster_status::member& receiver, const cluster_status::member& sender) {
  return std::ranges::count(receiver.last_report.heard_peers.value, sender.id) > 0;
}

bool is_cut_off_from_leader(const cluster_status& status, const cluster_status::member& member) {
  const auto leader = std::ranges::find(status.members, true, &cluster_status::member::is_leader);
  if (leader == status.members.end())
    return true;
  return !member.is_leader &&
         (!hears(member, *leader) || (leader->condition.is_reachable() && !hears(*leader, member)));
}

std::string with_remedy(std::string_view subject, cluster::member_condition condition) {
  return fmt::format("{} {}{}{}", subject, condition.description(), condition.remedy().empty() ? "" : ": ",
                     condition.remedy());
}

} // namespace

std::string leader_name(const cluster_status& status) {
  const auto leader = std::ranges::find(status.members, true, &cluster_status::member::is_leader);
  return leader == status.members.end() ? "" : leader->name;
}

/// A voter forgets a silent leader by itself. The reports stop also while the leader runs a script.
bool has_leader_contact(const cluster_status& status, const cluster_status::member& self) {
  const auto leader = std::ranges::find(status.members, true, &cluster_status::member::is_leader);
  return leader != status.members.end() &&
         (self.role == member_role::voter || leader->condition.is_reachable());
}

std::string unready_reason(const cluster_status& status) {
  const auto& members = status.members;
  const auto self = std::ranges::find(members, status.id, &cluster_status::member::id);
  if (!status.condition.error().empty())
    return with_remedy("the node", status.condition);
  if (self == members.end() || self->role == member_role::joining)
    return "the node is not a member of a cluster";
  if (!has_leader_contact(status, *self))
    return "the node has no contact with a leader";
  if (!status.condition.is_ready())
    return with_remedy("the node", status.condition);
  if (status.is_forming)
    return "the node refuses writes until the nodes in --initial-cluster have joined";
  // A rolling restart must not stop the next voter before this node can stand in for it.
  if (self->role == member_role::learner && is_promotion_due(status))
    return "the node is about to become a voter";
  if (status.is_awaiting_links)
    return "the node cannot yet exchange messages with every voter that the leader reaches";
  return {};
}

std::string describe_condition(const cluster_status& status, const cluster_status::member& member) {
  auto text = with_remedy(member.name, member.condition);
  if (member.condition != cluster::member_condition::halted)
    return text;
  std::uint64_t data = 0; // the member replays its log, so it must also hold data that has since been deleted
  for (const auto& node : status.members)
    data = std::max({data, node.last_report.memory, node.last_report.peak_memory.value});
  constexpr std::uint64_t megabyte = 1'000'000;
  const auto limit = member.last_report.memory_limit / megabyte;
  const auto needed = store::memory_needed_for(data) / megabyte + 1;
  if (needed <= limit)
    return fmt::format(
        "{} {}, although its {} MB should hold {} MB of data. Its log says why: other processes "
        "may hold its memory, and it then resumes when they free it",
        member.name, member.condition.description(), limit, data / megabyte);
  return fmt::format("{}. It has {} MB, and {} MB of data need {} MB at their peak", text, limit,
                     data / megabyte, needed);
}

std::string condition_warning(const cluster_status& status, const cluster_status::member& member) {
  if (member.condition.remedy().empty())
    return {};
  if (member.condition.error().empty() && is_cut_off_from_leader(status, member))
    return fmt::format("replication lag: {} {}, and cannot exchange messages with a leader", member.name,
                       member.condition.description());
  return "replication lag: " + describe_condition(status, member);
}

std::string write_limit_reason(const cluster_status& status) {
  if (status.disk >= cluster::disk_level::full)
    return "the disks of a majority are full: only FLUSHDB and FLUSHALL are accepted";
  if (status.disk == cluster::disk_level::low)
    return "a majority is low on disk space: only deletions are accepted";
  return status.is_out_of_memory ? "the data exceeds maxmemory: writes that add data are refused" : "";
}

} // namespace troupe::resp
