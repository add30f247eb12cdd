// Topology discovery for Redis Cluster and Redis Sentinel clients. Every node serves every command, so both
// report a single shard: the leader is the master of all slots, and the other nodes are its replicas.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/reachable.hpp"
#include "actors/network/redis/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::redis {

namespace {

constexpr int last_slot = 16'383;

std::string id_of(const cluster_facts& c, std::string_view server) {
  return fmt::format("{:0>40}", c.name + std::string(server));
}

void add(kv::reply& answer, std::string_view name, std::string_view value) {
  answer.text(name);
  answer.text(value);
}
void add(kv::reply& answer, std::string_view name, std::int64_t value) {
  answer.text(name);
  answer.integer(value);
}

// ---- CLUSTER

void slots(call& c) {
  const auto all = reachable_servers(c);
  c.answer.array(1);
  c.answer.array(2 + all.size());
  c.answer.integer(0);
  c.answer.integer(last_slot);
  for (const auto& s : all) {
    c.answer.array(4);
    c.answer.text(s.host);
    c.answer.integer(s.port);
    c.answer.text(s.id);
    c.answer.array(0);
  }
}

void shards(call& c) {
  const auto all = reachable_servers(c);
  c.answer.array(1);
  c.answer.map(2);
  c.answer.text("slots");
  c.answer.array(2);
  c.answer.integer(0);
  c.answer.integer(last_slot);
  c.answer.text("nodes");
  c.answer.array(all.size());
  for (const auto& s : all) {
    constexpr std::size_t fields = 7;
    c.answer.map(fields);
    add(c.answer, "id", s.id);
    add(c.answer, "port", s.port);
    add(c.answer, "ip", s.host);
    add(c.answer, "endpoint", s.host);
    add(c.answer, "role", &s == all.data() ? "master" : "replica");
    add(c.answer, "replication-offset", 0);
    add(c.answer, "health", "online");
  }
}

void nodes(call& c) {
  const auto all = reachable_servers(c);
  std::string text;
  for (const auto& s : all) {
    const bool is_first = &s == all.data();
    fmt::format_to(std::back_inserter(text), "{} {}:{}@{} {}{} {} 0 0 1 connected{}\n", s.id, s.host, s.port,
                   s.port, s.is_here ? "myself," : "", is_first ? "master" : "slave",
                   is_first ? "-" : all.front().id, is_first ? fmt::format(" 0-{}", last_slot) : "");
  }
  c.answer.verbatim(text);
}

void cluster_info(call& c) {
  const auto cluster = c.server.around().cluster();
  const bool has_leader =
      std::any_of(cluster.members.begin(), cluster.members.end(), [](const auto& m) { return m.leads; });
  c.answer.verbatim(fmt::format("cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
                                "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:{}\r\n"
                                "cluster_size:1\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n",
                                has_leader ? "ok" : "fail", last_slot + 1, last_slot + 1,
                                cluster.members.size(), cluster.term, cluster.term));
}

void my_id(call& c) {
  for (const auto& s : reachable_servers(c))
    if (s.is_here)
      c.answer.text(s.id);
}

/// READONLY and READWRITE are no-ops: every node serves writes and linearizable reads.
void ok(call& c) { c.answer.ok(); }

// ---- SENTINEL

/// The master name used in most Sentinel examples.
constexpr std::string_view service_name = "mymaster";

/// @param role  `master`, `slave` or `sentinel`
void describe(const reachable& s, std::string_view role, std::size_t others, kv::reply& answer) {
  constexpr std::size_t fields = 8;
  answer.map(fields);
  add(answer, "name", role == "master" ? std::string(service_name) : fmt::format("{}:{}", s.host, s.port));
  add(answer, "ip", s.host);
  add(answer, "port", std::to_string(s.port));
  add(answer, "runid", s.id);
  add(answer, "flags", role);
  add(answer, "num-slaves", std::to_string(others));
  add(answer, "num-other-sentinels", std::to_string(others));
  add(answer, "quorum", std::to_string(others / 2 + 1));
}

bool is_known(call& c) {
  if (c.arguments[2] == service_name)
    return true;
  c.answer.error(fmt::format("ERR No such master with that name: use {}", service_name));
  return false;
}

void masters(call& c) {
  const auto all = reachable_servers(c);
  c.answer.array(1);
  describe(all.front(), "master", all.size() - 1, c.answer);
}

void master(call& c) {
  const auto all = reachable_servers(c);
  if (is_known(c))
    describe(all.front(), "master", all.size() - 1, c.answer);
}

void master_address(call& c) {
  if (c.arguments[2] != service_name)
    return c.answer.null_array();
  const auto first = reachable_servers(c).front();
  c.answer.array(2);
  c.answer.text(first.host);
  c.answer.text(std::to_string(first.port));
}

void replicas(call& c) {
  if (!is_known(c))
    return;
  const auto all = reachable_servers(c);
  c.answer.array(all.size() - 1);
  for (auto s = std::next(all.begin()); s != all.end(); ++s)
    describe(*s, "slave", all.size() - 1, c.answer);
}

void sentinels(call& c) {
  if (!is_known(c))
    return;
  auto all = reachable_servers(c);
  std::erase_if(all, [](const auto& s) { return s.is_here || s.sentinel_port == 0; });
  c.answer.array(all.size());
  for (auto& s : all) {
    s.port = s.sentinel_port;
    describe(s, "sentinel", all.size(), c.answer);
  }
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view group,
                               std::string_view arguments, std::string_view summary) {
  return {name, arity, kv::access::connection, {}, group, arguments, summary};
}

constexpr own_command cluster_table[] = {
    {row("CLUSTER INFO", 2, "cluster", "", "Returns the state of the cluster."), cluster_info},
    {row("CLUSTER MYID", 2, "cluster", "", "Returns the id of this node."), my_id},
    {row("CLUSTER NODES", 2, "cluster", "", "Lists the reachable nodes."), nodes},
    {row("CLUSTER SHARDS", 2, "cluster", "", "Returns the mapping of slots to shards."), shards},
    {row("CLUSTER SLOTS", 2, "cluster", "", "Returns the mapping of slots to nodes."), slots},
    {row("READONLY", 1, "cluster", "", "No-op: every node serves reads."), ok},
    {row("READWRITE", 1, "cluster", "", "No-op: every node serves reads and writes."), ok},
};

constexpr own_command sentinel_table[] = {
    {row("SENTINEL GET-MASTER-ADDR-BY-NAME", 3, "sentinel", "name", "Returns the leader's address."),
     master_address},
    {row("SENTINEL MASTER", 3, "sentinel", "name", "Returns details about the leader."), master},
    {row("SENTINEL MASTERS", 2, "sentinel", "", "Lists the leader as the only master."), masters},
    {row("SENTINEL REPLICAS", 3, "sentinel", "name", "Lists the other nodes."), replicas},
    {row("SENTINEL SENTINELS", 3, "sentinel", "name", "Lists the other Sentinel endpoints."), sentinels},
    {row("SENTINEL SLAVES", 3, "sentinel", "name", "Deprecated alias of REPLICAS."), replicas},
};

} // namespace

std::vector<reachable> reachable_servers(const call& c) {
  const auto cluster = c.server.around().cluster();
  const auto& own = c.client.own_address();
  std::vector<reachable> all{{.id = id_of(cluster, cluster.id),
                              .host = own.substr(0, own.rfind(':')),
                              .port = c.server.settings().port,
                              .sentinel_port = 0,
                              .is_here = true,
                              .leads = false}};
  for (const auto& m : cluster.members) {
    if (m.id == cluster.id)
      all.front().leads = m.leads;
    else if (m.is_heard && !m.is_stalled && m.said.client_port != 0)
      all.push_back({.id = id_of(cluster, m.id),
                     .host = m.host,
                     .port = m.said.client_port,
                     .sentinel_port = m.said.sentinel_port,
                     .is_here = false,
                     .leads = m.leads});
  }
  for (auto& s : all)
    if (s.host.starts_with('['))
      s.host = s.host.substr(1, s.host.size() - 2);
  const auto leader = std::find_if(all.begin(), all.end(), [](const auto& s) { return s.leads; });
  if (leader != all.end())
    std::iter_swap(all.begin(), leader);
  return all;
}

std::span<const own_command> redis_cluster_commands() { return cluster_table; }
std::span<const own_command> sentinel_commands() { return sentinel_table; }

} // namespace troupe::redis
