#include "server/actors/router/member_admission.hpp"

#include "server/cluster/bootstrap.hpp"

#include <fmt/format.h>

namespace troupe::actors {

void member_admission::on_request(const cluster::bootstrap_requested& request) {
  const auto& cluster = context_.state.cluster();
  const auto& gate = context_.gate;
  const auto* const namesake = cluster.find(request.sender.name);
  auto [response, proposal] = cluster::answer_bootstrap(
      request, cluster,
      {.cluster_name = context_.setup.cluster_name,
       .has_leader = context_.has_leader(),
       .is_name_running =
           namesake && (namesake->id == context_.self() || monitor_.is_reachable(namesake->id)),
       .awaited = gate.awaits_empty_nodes(cluster) ? gate.unseen : std::vector<std::string>()});
  output.push(std::move(response));
  if (proposal)
    output.push(own_write{std::move(*proposal)});
}

void member_admission::on_request(const cluster::rejoin_requested& request) {
  const auto& [id, name, address] = request.requester;
  const auto& cluster = context_.state.cluster();
  const auto* const replacement = cluster.find_replacement(id);
  if (replacement == nullptr && cluster.find(id) == nullptr)
    return output.push(rejoin_result{id, {.was_removed = cluster.was_removed(id)}});
  if (rejoining_.insert(id).second)
    context_.host.log(log_level::warning,
                      fmt::format("node {} (id {}) has lost data and asks to rejoin", name, to_string(id)));
  const bool is_done = replacement != nullptr && replacement->address == address;
  output.push(rejoin_result{id, {.new_id = is_done ? replacement->id : no_replica}});
  if (!is_done && context_.has_leader())
    output.push(own_write{cluster::replace_member{id, address}});
}

/// The link turns away most former members, but does not know of ids above those of the current members.
void member_admission::notify_if_removed(replica_id peer) {
  const auto& configuration = context_.state.configuration();
  if (context_.state.cluster().was_removed(peer) && !configuration.is_voter(peer) &&
      !configuration.is_learner(peer))
    output.push(to_router{peer, cluster::removed_notice{"this node was removed from the cluster"}});
}

void member_admission::on_removed(const cluster::removed_notice& notice) {
  output.push(stop_node{notice.reason + ". To add it again, start it with an empty data directory", true});
}

} // namespace troupe::actors
