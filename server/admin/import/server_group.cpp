#include "server/admin/import/server_group.hpp"

#include "protocol/cluster/host_port.hpp"
#include "server/admin/import/progress.hpp"
#include "server/store/text/ascii.hpp"

#include <algorithm>
#include <thread>

namespace troupe::admin {

namespace {

/// A line of CLUSTER NODES.
struct listed_node {
  std::string id, address, flags, master_id;
  slot_list slots;
  bool has_open_migration = false;

  bool has_flag(std::string_view flag) const { return flags.find(fmt::format(",{},", flag)) != flags.npos; }
};

/// @param field  `IP:PORT@BUSPORT[,HOSTNAME]`. A certificate usually names the host instead of the IP
/// address.
std::string listed_address(std::string_view field, const endpoint& sender) {
  auto addresses = store::take_until(field, ',');
  const auto address = store::take_until(addresses, '@');
  const auto hostname = store::take_until(field, ',');
  if (!sender.tls || hostname.empty() || address.find(':') == address.npos)
    return cluster_address(address, sender.address);
  return fmt::format("{}{}", hostname, address.substr(address.rfind(':')));
}

std::vector<listed_node> list_nodes(admin_client& link, const endpoint& server) {
  const auto reply = link.execute({"CLUSTER", "NODES"});
  std::vector<listed_node> nodes;
  for (std::string_view rest = reply.text; !rest.empty();) {
    auto line = store::take_until(rest, '\n');
    auto& node = nodes.emplace_back();
    node.id = store::take_until(line, ' ');
    node.address = listed_address(store::take_until(line, ' '), server);
    node.flags = fmt::format(",{},", store::take_until(line, ' '));
    node.master_id = store::take_until(line, ' ');
    for (int skipped = 0; skipped < 4; ++skipped) // two times, the epoch and the state of the link
      store::take_until(line, ' ');
    node.slots = parse_slots(line);
    node.has_open_migration = line.find('[') != line.npos;
  }
  return nodes;
}

/// Every node of a Troupe shard serves all requests, and the listed leader may just have failed.
endpoint find_live_node(const listed_node& master, const std::vector<listed_node>& nodes,
                        const endpoint& seed) {
  std::vector<endpoint> candidates{seed.at(master.address)};
  for (const auto& node : nodes)
    if (node.master_id == master.id)
      candidates.push_back(seed.at(node.address));
  std::string first_error;
  for (const auto& candidate : candidates) {
    try {
      const admin_client probe(candidate);
      return candidate;
    } catch (const std::runtime_error& error) {
      first_error = first_error.empty() ? error.what() : first_error;
    }
  }
  throw std::runtime_error(
      fmt::format("the shard with {} is unreachable: {}", describe_slots(master.slots), first_error));
}

bool has_stable_slots(const slot_owner& owner) {
  admin_client link(owner.node);
  const auto nodes = list_nodes(link, owner.node);
  const auto self = std::ranges::find_if(nodes, [](const auto& node) { return node.has_flag("myself"); });
  if (self == nodes.end())
    return false;
  const auto master =
      self->has_flag("master") ? self : std::ranges::find(nodes, self->master_id, &listed_node::id);
  // Troupe's shard still lists a slot whose keys it has released.
  const auto outgoing = link.info_field("shard_move_out");
  return master != nodes.end() && master->slots == owner.slots && !master->has_open_migration &&
         (outgoing.empty() || outgoing == "none");
}

/// A node that has lost its table, or has not met the others yet, would pass for the whole cluster.
void require_all_slots(const std::vector<slot_owner>& owners, const endpoint& server) {
  slot_list assigned;
  for (const auto& owner : owners)
    assigned.insert(assigned.end(), owner.slots.begin(), owner.slots.end());
  if (const auto missing = find_coverage(assigned).missing; !missing.empty())
    throw std::runtime_error(fmt::format("{} knows no shard with {}: see troupe-admin status or redis-cli "
                                         "--cluster check. To read only this node, add --one-shard",
                                         server.address, describe_slots(missing)));
}

} // namespace

server_kind kind_of(const endpoint& server) {
  const auto info = admin_client(server).call({"INFO"}).text;
  if (!find_info_field(info, "shard_state").empty())
    return server_kind::troupe_shards;
  const bool is_cluster = find_info_field(info, "cluster_enabled") == "1";
  return is_cluster && find_info_field(info, "raft_cluster").empty() ? server_kind::redis_cluster
                                                                     : server_kind::single;
}

server_group::server_group(const endpoint& server)
    : kind(server.is_one_shard ? server_kind::single : kind_of(server)) {
  if (kind == server_kind::single) {
    owners.push_back({server, {cluster::slot_range{0, cluster::slot_count - 1}}});
    return;
  }
  const bool is_troupe = kind == server_kind::troupe_shards;
  admin_client link(server);
  const auto nodes = list_nodes(link, server);
  for (const auto& node : nodes) {
    // Redis keeps listing a failed master after its replica has taken over.
    const bool is_replaced = node.slots.empty() && (node.has_flag("fail") || node.has_flag("noaddr"));
    if (node.has_flag("master") && !is_replaced)
      owners.push_back(
          {is_troupe ? find_live_node(node, nodes, server) : server.at(node.address), node.slots});
  }
  std::ranges::stable_sort(owners, {}, [](const slot_owner& owner) {
    return owner.slots.empty() ? cluster::slot_count : owner.slots.front().first;
  });
  require_all_slots(owners, server);
}

bool server_group::is_settled() const {
  return kind == server_kind::single || std::ranges::all_of(owners, has_stable_slots);
}

void while_settled(const endpoint& server, const std::function<void(const server_group&)>& action) {
  constexpr std::chrono::seconds timeout(30);
  progress waiting;
  for (std::optional<steady::time_point> deadline; !deadline || steady::now() < *deadline;) {
    if (const server_group group(server); group.is_settled()) {
      action(group);
      if (group.is_settled())
        return;
    }
    deadline = deadline.value_or(steady::now() + timeout);
    waiting.report([&] { return fmt::format("Waiting for the slots of {} to stop moving", server.address); });
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
  throw std::runtime_error(fmt::format(
      "{}: slots keep moving, or a move is stuck: see redis-cli --cluster check", server.address));
}

std::string cluster_address(std::string_view text, const std::string& sender) {
  const auto colon = std::min(text.rfind(':'), text.size());
  const auto host = colon == 0 ? host_part(sender) : std::string(text.substr(0, colon));
  return (host.starts_with('[') ? host : bracketed(host)) + std::string(text.substr(colon));
}

} // namespace troupe::admin
