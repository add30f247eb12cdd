#include "server/sim/server_cluster.hpp"

#include "server/actors/router/server_router.hpp"
#include "server/sim/resp.hpp"
#include "server/sim/server_process.hpp"
#include "testkit/cluster/checkers/agreement_checker.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t stream_rng_stream = 301;
constexpr std::uint64_t socket_rng_stream = 302;
constexpr std::uint64_t directory_rng_stream = 305;

/// The entries that the founders start with; none without `--initial-cluster`.
std::vector<raft::entry_ptr> founding_entries(const server_settings& settings) {
  std::vector<cluster::initial_member> founders;
  for (const auto& [name, address] : initial_cluster(settings.listed_nodes))
    founders.push_back({{static_cast<std::uint16_t>(founders.size())}, name, address, settings.version});
  return founders.empty() ? std::vector<raft::entry_ptr>() : cluster::founding_log(founders).entries;
}

virtual_cluster_options machine_options(const server_cluster_options& options) {
  const bool starts_alone = options.server.is_bootstrapped || options.server.listed_nodes > 0;
  return {.replicas = options.replicas,
          .committed = founding_entries(options.server),
          .members = starts_alone ? std::optional(raft::configuration{{replica_id{0}}, {}}) : std::nullopt,
          .seed = options.seed,
          .raft = actors::server_raft_options(options.server.timeouts),
          .clock_rates = options.clock_rates,
          .clock_offsets = options.clock_offsets,
          .storage_latency = options.storage_latency,
          .durable = true,
          .recorder = options.recorder,
          .syncs_in_background = true,
          .routers_take_time = options.server.scripts_take_time};
}

} // namespace

server_cluster::server_cluster(const server_cluster_options& options)
    : virtual_cluster(machine_options(options)), settings_(options.server),
      streams_(*this, {options.seed, stream_rng_stream}, options.recorder),
      sockets_(*this, streams_, {options.seed, socket_rng_stream}),
      directory_rng_(options.seed, directory_rng_stream) {
  network().set_quality(options.network);
  network().set_client_quality(options.client_network);
  for (const auto id : ids()) {
    machines_.push_back({fmt::format("server-{}", id.value), settings_.version});
    if (settings_.listed_nodes > 0)
      find(id).member = no_replica; // so that its id does not count as one that has lost data
    if (!initial_members().is_voter(member_of(id)))
      server_cluster::wipe(id);
  }
  start_all();
}

// ---- nodes

std::unique_ptr<node_process> server_cluster::make_process(virtual_node& node) {
  return std::make_unique<server_process>(*this, node);
}

/// A removed node stops when it learns of its removal, or of a newer version that the others have adopted
/// since.
bool server_cluster::on_fatal(virtual_node& node, const std::string& reason) {
  const auto has_removed_node = [&](replica_id id) {
    return running(id) && state(id).cluster().was_removed(node.member);
  };
  const bool is_about_removal =
      reason.find("removed") != reason.npos || reason.find("upgrade") != reason.npos;
  // The nodes that know of the removal may be down, so the log is the evidence.
  const auto removes_node = [&](const raft::entry_ptr& entry) {
    const auto payload = entry ? cluster::decode_payload(*entry) : std::nullopt;
    const auto* const removal = payload ? std::get_if<cluster::remove_member>(&payload->operation) : nullptr;
    return removal && removal->name == name_of(node.id);
  };
  if (!is_about_removal ||
      !(std::ranges::any_of(ids(), has_removed_node) || std::ranges::any_of(committed(), removes_node)))
    return false;
  return machines_[node.id.value].was_removed = true;
}

void server_cluster::check_bootstrap(const virtual_node& node, const cluster::bootstrap_state& state) {
  const auto& outcome = *state.outcome;
  if (std::ranges::all_of(machines_, [](const machine& any) { return any.cluster_name.empty(); }))
    directories_.clear(); // an earlier founder has lost its disk before another one knew
  for (const auto& other : machines_)
    if (!other.cluster_name.empty() && other.cluster_name != outcome.cluster_name)
      add_violation(fmt::format("one cluster is founded: {} belongs to {}, but {} to {}", name_of(node.id),
                                outcome.cluster_name, other.name, other.cluster_name));
  machines_.at(node.id.value).cluster_name = outcome.cluster_name;
  if (directories_.try_emplace(outcome.self, state.directory).first->second != state.directory)
    add_violation(fmt::format("ids are never reused: {} has a new directory and the old id {}",
                              name_of(node.id), to_string(outcome.self)));
}

void server_cluster::wipe(replica_id id) {
  machines_.at(id.value).cluster_name.clear();
  change_member(find(id), no_replica);
  machines_.at(id.value).was_removed = false;
  machines_.at(id.value).saved_users = nullptr;
  virtual_cluster::wipe(id);
}

void server_cluster::reset_peer_connections(replica_id id) {
  for (const auto other : ids()) {
    reset_peer_connection(id, other);
    reset_peer_connection(other, id);
  }
}

void server_cluster::reset_peer_connection(replica_id from, replica_id to) {
  if (const auto link = peers_.links.find(from); link != peers_.links.end() && peers_.links.contains(to))
    link->second->reset_connection(to);
}

void server_cluster::power_off(replica_id id) {
  if (const auto link = peers_.links.find(id); link != peers_.links.end())
    link->second->lose_power();
  crash(id);
}

// ---- clients

std::optional<std::string> server_cluster::execute(const command& request, replica_id node,
                                                   duration timeout) {
  if (node == no_replica) {
    const auto found =
        std::ranges::find_if(ids(), [this](replica_id id) { return running(id) && !paused(id); });
    node = leader().value_or(found == ids().end() ? ids().front() : *found);
  }
  const auto client = sockets_.connect(node);
  sockets_.send(client, resp::encode(request));
  std::string input;
  const auto has_reply = [&] { return resp::reply_length(input += sockets_.receive(client)).has_value(); };
  run_until([&] { return has_reply() || !sockets_.is_connected(client); }, now() + timeout);
  sockets_.disconnect(client);
  return has_reply() ? std::optional(input) : std::nullopt;
}

std::optional<std::string> server_cluster::get(const std::string& key) {
  const auto reply = execute({"GET", key});
  return reply && reply->starts_with('$') ? std::optional(std::string(resp::last_bulk(*reply)))
                                          : std::nullopt;
}

// ---- inspection

const actors::server_state_machine& server_cluster::state(replica_id id) const {
  return running_node(id).inspect<actors::server_router>(actors::actor_kind::router).context().state;
}

bool server_cluster::has_full_membership() const {
  const auto knows_all = [this](replica_id observer) {
    const auto& known = state(observer);
    const auto is_voter = [&](replica_id id) {
      const auto* const member = known.cluster().find(member_of(id));
      return member && !member->name.empty() && known.configuration().is_voter(member->id);
    };
    return known.cluster().members().size() == ids().size() &&
           known.configuration().voters.size() == ids().size() && std::ranges::all_of(ids(), is_voter);
  };
  return std::ranges::all_of(ids(), [&](replica_id id) { return running(id) && knows_all(id); });
}

bool server_cluster::may_have_skipped(replica_id id, log_index index) const {
  return std::ranges::any_of(machines_.at(id.value).skipped,
                             [&](const auto& range) { return range.first < index && index <= range.second; });
}

// ---- verification

server_history::outcome server_cluster::replay() {
  std::vector<replica_state> logs;
  for (const auto id : ids())
    if (running(id)) {
      logs.push_back({core(id), std::nullopt});
      static_cast<server_process&>(*find(id).process).sample_checksum();
    }
  check_agreement(logs, [this](std::string violation) { add_violation(std::move(violation)); });
  const auto& log = committed();
  // An entry is null only if the check of the step that committed it has failed.
  auto outcome = std::ranges::count(log, nullptr) == 0 ? history_.check(log, initial_members().voters)
                                                       : server_history::outcome();
  outcome.violations.insert(outcome.violations.begin(), violations().begin(), violations().end());
  return outcome;
}

} // namespace troupe::testkit
