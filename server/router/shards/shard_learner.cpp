#include "server/router/shards/shard_learner.hpp"

#include "server/cluster/shards/handover.hpp"

namespace troupe::router {

std::string_view shard_learner::mismatch() const {
  const auto& data = context_.state.keyspace().state();
  if (data.shard || !context_.has_session()) // until then, it may be replaying old entries
    return {};
  const auto& failure = proposal_.failure();
  const bool is_refused = failure && cluster::failure_of(failure->outcome)->code == "ERR";
  if (!is_refused && std::ranges::all_of(data.databases, [](const auto& keys) { return keys.size() == 0; }))
    return {};
  return "--topology sharded needs an empty cluster, but this one has keys. Start it without that option, "
         "and "
         "copy its data to new shards with troupe-admin import";
}

/// Whether a majority of the members runs with `--topology sharded`. A cluster cannot stop being a shard, so
/// one node with the wrong option must not make it one.
bool shard_learner::is_majority_sharded() const {
  const auto& members = context_.state.cluster().members();
  const auto sharded = std::ranges::count_if(members, [this](const auto& member) {
    const auto* const report = members_.report_of(member.id);
    return report && report->topology.value == resp::topology_name(resp::topology::sharded);
  });
  return 2 * static_cast<std::size_t>(sharded) > members.size();
}

void shard_learner::advance() {
  if (!proposal_.is_idle())
    return;
  if (monitor_.state() == nullptr) {
    if (context_.state.keyspace().state().shard || is_majority_sharded())
      proposal_.propose(cluster::enable_slots{context_.setup.cluster_name});
    return;
  }
  std::erase_if(examined_, [this](const auto& next) { return !monitor_.reports().contains(next.first); });
  for (const auto& [name, newest] : monitor_.reports())
    if (std::exchange(examined_[name], newest.status) != newest.status)
      if (auto change = change_for(*newest.status))
        return proposal_.propose(std::move(*change));
}

std::optional<cluster::shard_change> shard_learner::change_for(const cluster::shard_status& status) const {
  const auto& state = *monitor_.state();
  // A MEET whose response was lost is completed here, so that both sides agree on its outcome.
  auto change = has_met(status.state, state) && (state.has_left || !monitor_.status_of(status.state.name))
                    ? cluster::shard_change(cluster::add_shard{knowledge_in(status)})
                    : cluster::shard_change(cluster::learn_slots{knowledge_in(status)});
  const auto result = cluster::apply_change(state, change);
  const auto* const passed = std::get_if<cluster::transition>(&result);
  return passed != nullptr && passed->next != state ? std::optional(std::move(change)) : std::nullopt;
}

} // namespace troupe::router
