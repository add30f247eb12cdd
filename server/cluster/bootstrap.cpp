#include "server/cluster/bootstrap.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::cluster {

namespace {

std::string join_refusal(const bootstrap_requested& requested, const cluster_state& cluster,
                         const admission_context& context) {
  if (!is_valid_member_name(requested.sender.name))
    return "this node's name is invalid";
  if (!context.has_leader)
    return "there is no leader. A majority of the members must be running with their data";
  if (requested.request.version < cluster.version())
    return "this troupe-server is older than the cluster version: upgrade it first";
  if (context.is_name_running)
    return fmt::format("a node named {} is already running", requested.sender.name);
  if (!context.awaited.empty())
    return fmt::format("it is a lone node, and grows once these have started with empty directories too: {}",
                       fmt::join(context.awaited, ", "));
  return {};
}

} // namespace

raft::storage_write founding_log(const std::vector<initial_member>& founders) {
  constexpr term_number term{1};
  raft::configuration configuration;
  for (const auto& member : founders)
    configuration.voters.push_back(member.id);
  raft::storage_write write;
  write.hard_state = raft::hard_state{term, founders.front().id}; // as if that founder had led the term
  const auto append = [&](raft::payload payload) {
    write.entries.push_back(
        std::make_shared<const raft::entry>(raft::entry{term, ++write.commit, std::move(payload)}));
  };
  append(std::move(configuration));
  append(encode_payload({{}, 0, found_cluster{founders}}));
  return write;
}

admission answer_bootstrap(const bootstrap_requested& requested, const cluster_state& cluster,
                           const admission_context& context) {
  const auto& [sender, request] = requested;
  cluster_exists answer{context.cluster_name};
  if (const auto* const joined = cluster.find_joiner(request.directory))
    answer.new_id = joined->id;
  else if (answer.refusal = join_refusal(requested, cluster, context); answer.refusal.empty())
    answer.last_id = cluster.last_id();
  admission result{{request.directory, request.epoch, answer}};
  if (is_join_due(request, answer)) {
    auto& proposal = result.proposal.emplace();
    proposal.name = sender.name;
    proposal.address = sender.address;
    proposal.version = request.version;
    proposal.last_id = request.last_id;
    proposal.directory = request.directory;
    if (const auto* const namesake = cluster.find(sender.name))
      proposal.replaces = namesake->session;
  }
  return result;
}

} // namespace troupe::cluster
