// A simulated server with `--initial-cluster` and an empty directory.

#include "server/disk/bootstrap.hpp"
#include "server/sim/server_process.hpp"

namespace troupe::testkit {

void server_process::begin_bootstrap() {
  auto& rng = cluster_.directory_rng_;
  auto state = disk::open_bootstrap_state(disk(), 1 + rng.below(UINT64_MAX));
  const auto list = initial_cluster(cluster_.settings_.listed_nodes);
  bootstrap_.emplace(cluster::bootstrap_options{machine_.name, list, machine_.version, replica_id{0}},
                     std::move(state), rng.below(UINT64_MAX));
  cluster_.schedule_for(node_.id, cluster_.now(), [this] { poll_bootstrap(); });
}

void server_process::poll_bootstrap() {
  constexpr duration retry_interval = std::chrono::milliseconds(200);
  advance_bootstrap();
  if (!bootstrap_)
    return;
  for (std::size_t position = 0; position < bootstrap_->contacts().size(); ++position)
    link_.request_bootstrap(bootstrap_->contacts()[position].member.address, machine_.name,
                            bootstrap_->request_for(position));
  cluster_.schedule_for(node_.id, cluster_.now() + retry_interval, [this] { poll_bootstrap(); });
}

void server_process::on_bootstrap_response(const std::string& address,
                                           const cluster::bootstrap_response& response) {
  if (!bootstrap_ || !node_.is_alive)
    return;
  const auto* const existing = std::get_if<cluster::cluster_exists>(&response.answer);
  if (existing && existing->refusal.ends_with("upgrade it first")) { // as an operator would
    machine_.version = store::latest_command_version;
    return restart();
  }
  for (std::size_t position = 0; position < bootstrap_->contacts().size(); ++position)
    if (bootstrap_->contacts()[position].member.address == address)
      bootstrap_->on_response(position, response);
  advance_bootstrap();
}

void server_process::advance_bootstrap() {
  if (!bootstrap_ || !node_.is_alive)
    return;
  try {
    if (bootstrap_->advance(true))
      disk::write_metadata(disk(), bootstrap_->state());
    if (bootstrap_->state().outcome && node_.is_alive)
      finish_bootstrap(std::exchange(bootstrap_, std::nullopt)->state());
  } catch (const disk::disk_error& error) {
    cluster_.make_host(node_).fatal(error.what());
  }
}

void server_process::finish_bootstrap(const cluster::bootstrap_state& state) {
  const auto& outcome = *state.outcome;
  cluster_.check_bootstrap(node_, state);
  // The checkers know the first entries in advance, so they must not depend on upgrades during founding.
  auto founders = outcome.founders;
  for (auto& founder : founders)
    founder.version = cluster_.settings_.version;
  if (node_.member != outcome.self) {
    cluster_.change_member(node_, outcome.self);
    if (!founders.empty())
      node_.storage.durable.apply(cluster::founding_log(founders));
  }
  disk::complete_bootstrap(disk(), {outcome.self, cluster_.initial_members().voters}, founders,
                           small_segments);
  restart();
}

} // namespace troupe::testkit
