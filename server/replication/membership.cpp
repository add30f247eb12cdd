#include "server/replication/membership.hpp"

#include "server/cluster/bootstrap.hpp"

#include <fmt/format.h>

namespace troupe::replication {

namespace {

/// Proposes the entry that admits a node. Even a removed node does so, without a session, because all running
/// nodes may have been removed and be waiting for this successor. If the entry is lost, the joining node asks
/// again, and a duplicate has no effect.
void propose_admission(const context& node, write_forwarder& writes, cluster::operation admission) {
  if (node.applied.cluster.was_removed(node.self()))
    writes.send_without_session(std::move(admission));
  else
    writes.add_own(std::move(admission));
}

} // namespace

void membership::on_request(const cluster::bootstrap_requested& request, bool is_name_running) {
  const auto& cluster = context_.applied.cluster;
  const auto& gate = context_.gate;
  auto [response, proposal] = cluster::answer_bootstrap(
      request, cluster,
      {.cluster_name = context_.config.cluster_name,
       .has_leader = context_.has_leader(),
       .is_name_running = is_name_running,
       .awaited = gate.awaits_empty_nodes(cluster) ? gate.unseen : std::vector<std::string>()});
  context_.out.bootstrap_response = std::move(response);
  if (proposal)
    propose_admission(context_, writes_, std::move(*proposal));
}

void membership::on_request(const cluster::rejoin_requested& request) {
  const auto& [id, name, address] = request.requester;
  const auto& cluster = context_.applied.cluster;
  const auto* const replacement = cluster.find_replacement(id);
  if (replacement == nullptr && cluster.find(id) == nullptr) {
    context_.out.rejoin_response = {id, {.was_removed = cluster.was_removed(id)}};
    return;
  }
  if (rejoining_.insert(id).second)
    context_.host.log(actors::log_level::warning,
                      fmt::format("node {} (id {}) has lost data and asks to rejoin", name, to_string(id)));
  const bool is_done = replacement != nullptr && replacement->address == address;
  context_.out.rejoin_response = {id, {.new_id = is_done ? replacement->id : no_replica}};
  if (!is_done && context_.has_leader())
    propose_admission(context_, writes_, cluster::replace_member{id, address});
}

/// Sends a `removed_notice` to a removed peer that has also left the Raft configuration. The link turns away
/// most former members, but does not know of ids above those of the current members.
void membership::notify_if_removed(replica_id peer) {
  const auto& configuration = context_.applied.configuration;
  if (context_.applied.cluster.was_removed(peer) && !configuration.is_voter(peer) &&
      !configuration.is_learner(peer))
    context_.send(peer, cluster::removed_notice{"this node was removed from the cluster"});
}

void membership::publish_members() {
  const auto revision = context_.applied.cluster.membership_revision();
  if (!leader_.is_ready() || std::exchange(known_to_raft_, revision) == revision)
    return;
  auto& desired = context_.out.desired_members.emplace();
  for (const auto& member : context_.applied.cluster.members())
    desired.ids.push_back(member.id);
}

bool membership::publish_contacts() {
  const auto revision = context_.applied.cluster.membership_revision();
  if (known_to_network_ == revision && published_configuration_ == context_.applied.configuration)
    return false;
  known_to_network_ = revision;
  published_configuration_ = context_.applied.configuration;
  context_.out.contacts = context_.contacts();
  return true;
}

} // namespace troupe::replication
