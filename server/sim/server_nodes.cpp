#include "server/sim/server_nodes.hpp"

#include "server/router/state_machine.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

using namespace std::chrono_literals;

namespace {

struct directory_copy {
  replica_id node, member;
  cluster::stored_position position; ///< the copy has no later term or entry
  disk_copy files;
};

/// Even without witnesses, the leader notices that a follower has lost entries that it has acknowledged.
bool leader_notices(const server_cluster& cluster, replica_id leader, const directory_copy& copy) {
  return cluster.member_of(copy.node) == copy.member &&
         std::ranges::any_of(cluster.core(leader).as_leader()->followers, [&](const auto& peer) {
           return peer.id == copy.member && peer.match > copy.position.index;
         });
}

} // namespace

server_nodes::server_nodes(server_cluster& cluster, random_source rng, note_logger log)
    : cluster_(cluster), rng_(std::move(rng)), log_(std::move(log)), quiet_since_(cluster_.now()),
      repair_(form_cluster()) {}

std::string server_nodes::describe_message(replica_id from, replica_id to, std::string_view bytes) const {
  constexpr std::size_t max_bytes = 1'000;
  return is_client(from) || is_client(to) ? to_string(command{bytes.substr(0, max_bytes)})
                                          : virtual_link::describe(bytes);
}

bool server_nodes::is_restored() const {
  return !is_repairing() && std::ranges::all_of(courses_, &task::is_done) && cluster_.has_full_membership();
}

void server_nodes::count_requests(run_result& result) const {
  for (const auto& request : cluster_.history().observations())
    ++(request.return_time == replay::observation::never_returned ? result.abandoned : result.completed);
}

void server_nodes::reset_connections(const injected_fault& spec) {
  if (spec.number % 2 == 1 && cluster_.leader())
    return cluster_.reset_peer_connection(*cluster_.leader(), spec.target());
  cluster_.reset_peer_connections(spec.target());
}

void server_nodes::silence_connections(replica_id id, bool is_inbound) {
  for (const auto other : cluster_.ids())
    is_inbound ? cluster_.silence_peer_connection(other, id) : cluster_.silence_peer_connection(id, other);
}

void server_nodes::change_membership(const injected_fault& spec, member_role role) {
  const bool is_early_loss = role != member_role::none && is_founding();
  if (!has_peers() || (is_repairing() && !is_early_loss))
    return spec.note("is skipped");
  has_lost_disk_ = true;
  if (role == member_role::none) {
    repair_ = may_replace_several() && rng_.bernoulli(0.5) ? replace_several() : replace(spec.target());
    return;
  }
  lose_disk(spec.target());
  if (!is_early_loss)
    repair_ = await_membership();
}

void server_nodes::upgrade_from(replica_id target) {
  if (cluster_.is_founding()) // the checkers know the first entries in advance, and those hold the versions
    return;
  auto nodes = cluster_.ids();
  std::rotate(nodes.begin(), nodes.begin() + target.value, nodes.end());
  const auto node = std::ranges::find_if(nodes, [this](replica_id id) {
    return cluster_.version_of(id) < cluster_.settings().upgraded_version;
  });
  if (node == nodes.end())
    return;
  cluster_.set_version(*node, cluster_.settings().upgraded_version);
  if (!cluster_.internals().is_alive(*node))
    return;
  cluster_.shut_down(*node);
  cluster_.start(*node);
}

/// Whether the nodes are still waiting to found their cluster, and have all their disks.
bool server_nodes::is_founding() const { return !has_lost_disk_ && is_repairing() && cluster_.is_founding(); }

task server_nodes::form_cluster() {
  if (cluster_.settings().origin == cluster_origin::growth && cluster_.ids().size() > 1) {
    co_await delay(cluster_, std::chrono::milliseconds(1 + rng_.below(1'500)));
    log_("the lone node restarts with --initial-cluster");
    cluster_.grow();
  }
  co_await poll_.until([this] { return cluster_.has_full_membership(); });
}

task server_nodes::await_membership() {
  co_await poll_.until([this] { return cluster_.has_full_membership(); });
}

void server_nodes::lose_disk(replica_id node) {
  cluster_.crash(node);
  cluster_.wipe(node);
  if (!cluster_.is_founding()) // the cluster may not accept an older version
    cluster_.set_version(node, cluster_.settings().upgraded_version);
  cluster_.start(node);
}

/// A node without peers refuses to start, and the cluster then undoes the damage.
void server_nodes::corrupt(const injected_fault& spec, std::uint64_t selector) {
  if (is_repairing())
    return spec.note("is skipped");
  has_lost_disk_ = true; // founders may be damaged before their first election, but only one of them
  const auto node = spec.target();
  cluster_.clear_disk_faults(node);
  if (selector % 4 == 0) {
    cluster_.shut_down(node);
    cluster_.internals().at(node).try_zero_log_tail();
  } else {
    cluster_.crash(node);
    cluster_.internals().at(node).try_flip_bit(selector / 4);
  }
  cluster_.start(node);
  repair_ = await_membership();
}

/// Removes a node and, once it has stopped, lets its machine join under a new name.
task server_nodes::replace(replica_id node) {
  for (bool is_removed = false; !is_removed;) {
    redis_client admin(cluster_, cluster_.pick_node(rng_));
    const auto replies = co_await admin.replies_to({"TROUPE", "REMOVE", cluster_.name_of(node)});
    is_removed = replies[0] == "+OK\r\n" || replies[0].starts_with("-ERR no such member");
    co_await poll_;
  }
  co_await poll_.until([&] { return cluster_.was_removed(node); });
  log_(fmt::format("{} was removed, and joins under a new name", to_string(node)));
  cluster_.set_name(node,
                    fmt::format("{}after-{}", cluster_.place().prefix(), cluster_.member_of(node).value));
  lose_disk(node);
  co_await poll_.until([this] { return cluster_.has_full_membership(); });
}

/// A removed node of an older version stops once the version rises, even if its vote is still needed. Other
/// shards would not find one whose nodes have all changed their names.
bool server_nodes::may_replace_several() const {
  return !cluster_.place().shard && std::ranges::all_of(cluster_.ids(), [this](replica_id id) {
    return cluster_.version_of(id) == cluster_.settings().upgraded_version;
  });
}

/// Removes up to all nodes but one at once, through different nodes. The one that stays may have just lost
/// its disk, so that only the others have the data. It is a listed one, so that they can find it afterwards.
task server_nodes::replace_several() {
  const auto kept = cluster_.ids()[rng_.below(listed_node_count(cluster_.settings(), cluster_.ids().size()))];
  log_(fmt::format("several nodes are removed at once, but not {}", to_string(kept)));
  if (rng_.bernoulli(0.4)) {
    lose_disk(kept);
    co_await delay(cluster_, std::chrono::milliseconds(rng_.below(1'000)));
  }
  std::list<task> replacements;
  for (const auto node : cluster_.ids())
    if (node != kept && rng_.bernoulli(0.8))
      replacements.push_back(replace(node));
  co_await poll_.until([&] { return count_pending(replacements) == 0 && cluster_.has_full_membership(); });
}

/// Whether earlier faults can no longer depose the leader.
bool server_nodes::is_quiet() const {
  return quiet_since_ <= cluster_.now() - 1s && cluster_.streams().last_arrival() < cluster_.now() + 20ms &&
         !cluster_.peers().has_been_silent(cluster_.now() - 1s) && !is_repairing() && !needs_quiet_ &&
         cluster_.internals().established_leader() && cluster_.has_converged();
}

task server_nodes::roll_back(const injected_fault& spec) {
  if (!has_peers())
    co_return spec.note("is skipped");
  auto nodes = cluster_.ids();
  std::rotate(nodes.begin(), nodes.begin() + spec.target().value, nodes.end());
  std::vector<directory_copy> copies;
  // A copy in which the node is the only voter would elect itself before any peer could notice the rollback.
  for (const auto node : nodes)
    if (cluster_.running(node) && cluster_.state(node).configuration().voters.size() > 1)
      copies.push_back({node,
                        cluster_.member_of(node),
                        {cluster_.core(node).term(), cluster_.core(node).log().last_index()},
                        cluster_.copy_disk(node)});
  co_await delay(cluster_, spec.length);
  co_await poll_.until([this] { return is_quiet(); });
  const auto leader = *cluster_.leader();
  const bool needs_witnesses = spec.number % 2 == 0;
  const auto copy = std::ranges::find_if(copies, [&](const directory_copy& any) {
    return needs_witnesses ? cluster_.member_of(any.node) == any.member &&
                                 cluster_.internals().secure_witnesses(any.node, any.position)
                           : leader_notices(cluster_, leader, any);
  });
  if (copy == copies.end())
    co_return spec.note("is skipped");
  const auto node = copy->node;
  const auto lost_index = cluster_.core(node).log().last_index();
  spec.note("rolls back " + to_string(node));
  needs_quiet_ = true;
  cluster_.crash(node);
  cluster_.restore_disk(node, copy->files);
  if (needs_witnesses) { // a new leader does not know what the node has acknowledged
    cluster_.crash(leader);
    cluster_.start(leader);
  }
  cluster_.start(node);
  // A snapshot from the leader can also repair the node before the loss is noticed.
  while (!cluster_.has_full_membership() || cluster_.core(node).stored_index() < lost_index)
    co_await poll_;
  needs_quiet_ = false;
}

/// The empty nodes must not found a cluster, although they are a majority, or even all listed nodes. The
/// leader may still log a request to join, which then takes effect after the volumes are back.
task server_nodes::unmount_majority(const injected_fault& spec) {
  if (!has_peers())
    co_return spec.note("is skipped");
  co_await poll_.until([this] { return is_quiet() && cluster_.has_full_membership(); });
  auto nodes = cluster_.ids();
  // A lone node has no list, and is its own majority.
  const auto listed = std::max<std::size_t>(listed_node_count(cluster_.settings(), nodes.size()), 1);
  std::rotate(nodes.begin(), nodes.begin() + static_cast<std::ptrdiff_t>(spec.target().value % listed),
              nodes.begin() + static_cast<std::ptrdiff_t>(listed));
  nodes.resize(nodes.size() / 2 + 1);
  spec.note(fmt::format("unmounts the volumes of {} nodes", nodes.size()));
  needs_quiet_ = true;
  for (const auto node : nodes)
    cluster_.unmount(node);
  for (const auto node : nodes)
    cluster_.start(node);
  co_await delay(cluster_, cluster_.settings().founding_delay / 2 + spec.length + 1s);
  for (const auto node : nodes)
    cluster_.remount(node);
  for (const auto node : nodes)
    cluster_.start(node);
  // A new entry commits all earlier ones, so afterwards no request to join is pending.
  const auto committed = cluster_.internals().committed().size();
  while (cluster_.internals().committed().size() == committed || !cluster_.has_converged() ||
         !cluster_.has_full_membership())
    co_await poll_;
  needs_quiet_ = false;
}

} // namespace troupe::testkit::chaos
