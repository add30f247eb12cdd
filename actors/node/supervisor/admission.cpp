#include "actors/node/supervisor/admission.hpp"

#include <fmt/format.h>

namespace troupe::actors {

/// A node that has just been admitted may not know its id yet.
bool admission::is_running(const node_member& member) const {
  const auto sender = peers_.at(member.endpoint()).heard;
  return sender && (sender->id == member.id || members_.find_joiner(sender->directory, member.endpoint()));
}

void admission::check() {
  std::map<replica_id, unsigned> counts;
  for (const auto& member : members_.members())
    counts[member.id] = is_running(member) ? 0 : std::min(silent_checks_[member.id] + 1, min_silent_checks);
  silent_checks_ = std::move(counts);
}

bool admission::is_reachable(const node_member& member) const {
  const auto receiver = peers_.at(member.endpoint()).reached;
  return receiver && receiver->id == member.id && is_running(member);
}

bool admission::is_responsive(const node_member& member) const {
  return is_reachable(member) && peers_.at(member.endpoint()).is_responsive;
}

std::vector<replica_id> admission::reachable_members(replica_id self) const {
  std::vector<replica_id> ids{self};
  for (const auto* const list : {&members_.members(), &members_.leaving()})
    for (const auto& member : *list)
      if (is_reachable(member))
        ids.push_back(member.id);
  return ids;
}

bool admission::is_quorum(const std::vector<replica_id>& ids) const {
  const auto& configuration = members_.configuration();
  const auto is_voter = [&](replica_id id) { return configuration.is_voter(id); };
  return 2 * static_cast<std::size_t>(std::ranges::count_if(ids, is_voter)) > configuration.voters.size();
}

bool admission::others_are_quorum(replica_id self) const {
  auto others = reachable_members(self);
  std::erase(others, self);
  return is_quorum(others);
}

std::string admission::describe_conflict() const {
  if (is_lone_founder())
    for (const auto& listed : identity_.listed)
      if (peers_.at(listed).is_in_other_cluster)
        return fmt::format(
            "{0} at {1} belongs to another cluster than {2}. Decide which one has the data to keep. "
            "Then start the other node with an empty directory, so that it joins. To keep both "
            "clusters apart, take {0} out of the initial_cluster of {2}. If you have stopped the other "
            "cluster, restart {2}",
            listed.name, listed.address, identity_.name);
  return {};
}

/// A join can replace a member, and cannot be undone. So the leader first connects back to the sender.
std::expected<void, std::string> admission::may_admit(const endpoint& sender,
                                                      cluster::directory_id directory) const {
  if (identity_.listed.size() == 1)
    return std::unexpected(
        fmt::format("the initial_cluster of {0} lists no other node, so {0} would found a second cluster if "
                    "it lost its directory. Restart {0} with a list that has {1} too",
                    identity_.name, sender.name));
  if (auto conflict = describe_conflict(); !conflict.empty())
    return std::unexpected(std::move(conflict));
  if (const auto allowed = members_.may_join(sender.name); !allowed)
    return std::unexpected(std::string(allowed.error()));
  if (const auto reached = peers_.at(sender).reached; !reached || reached->directory != directory)
    return std::unexpected(
        fmt::format("its leader cannot reach this node at that node's own address, {}: {}", sender.address,
                    reached ? "another directory of that name answers there" : peers_.at(sender).failure));
  const auto* const namesake = members_.find(sender.name);
  if (!namesake || namesake->address == sender.address)
    return {};
  const auto silence = silent_checks_.find(namesake->id);
  if (silence != silent_checks_.end() && silence->second >= min_silent_checks)
    return {};
  return std::unexpected(fmt::format("the member {} at {} has not been silent for {} s yet", sender.name,
                                     namesake->address, min_silent_checks));
}

admission::verdict admission::decide(const endpoint& sender, const cluster::bootstrap_request& request,
                                     const cluster::bootstrap_outcome& own, replica_id leader) const {
  verdict result;
  const auto* const namesake = members_.find(sender.name);
  result.reply.is_name_running = namesake && (namesake->id == own.self || is_running(*namesake));
  cluster::cluster_exists reply{own.cluster_name};
  if (const auto* const joined = members_.find_joiner(request.directory, sender))
    reply.new_id = joined->id;
  else if (result.reply.is_name_running)
    reply.refusal = fmt::format("a member named {} is running at {}. Stop that one, or choose another name",
                                sender.name, namesake->address);
  // A leader that has just lost its quorum could append a join, and commit it much later, when the member
  // that it replaces is back with its data.
  else if (leader == no_replica || (leader == own.self && !is_quorum(reachable_members(leader))))
    reply.refusal =
        "it has no leader. A majority of its voters must run with their data. If that is lost for "
        "good, destroy all nodes, and pass the result of load_directory or load_backup to restore";
  else if (leader != own.self)
    reply.refusal = "only its leader can";
  else if (auto allowed = may_admit(sender, request.directory); !allowed)
    reply.refusal = std::move(allowed.error());
  else
    reply.last_id = members_.last_id();

  if (cluster::is_join_due(request, reply))
    result.proposal = {sender.name, sender.address, request.directory, request.last_id,
                       namesake ? namesake->session : session_id{}};
  result.reply.response = {request.directory, request.epoch, std::move(reply)};
  result.reply.founders = own.founders;
  for (const auto& member : members_.members())
    result.reply.members.push_back(member.endpoint());
  return result;
}

} // namespace troupe::actors
