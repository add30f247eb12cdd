// The TROUPE subcommands for cluster administration.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace {

std::string_view host_of(std::string_view address) { return address.substr(0, address.rfind(':')); }

/// Whether the member's checksum matched this node's at the last TROUPE CHECKSUM; empty if unknown.
std::string comparison(const cluster_facts::member& m, std::uint64_t entry) {
  return !m.has_same_data
             ? ""
             : fmt::format(", checksum {} at index {}", *m.has_same_data ? "ok" : "MISMATCH", entry);
}

/// This node's peer address on the interface that the client connected to.
std::string own_address(const call& c) {
  return fmt::format("{}:{}", host_of(c.client.own_address()), c.server.settings().peer_port);
}

void members(call& c) {
  const auto cluster = c.server.around().cluster();
  c.answer.array(cluster.members.size());
  for (const auto& m : cluster.members) {
    const auto address = !m.address.empty()   ? m.address
                         : m.id == cluster.id ? own_address(c)
                                              : "(address unknown)";
    c.answer.text(fmt::format("{}  {}  {}{}{}{}", m.name, address, m.role, m.leads ? ", leader" : "",
                              m.is_stalled ? ", stalled"
                              : m.is_heard ? ""
                                           : ", unreachable",
                              comparison(m, cluster.compared)));
  }
}

/// `TROUPE JOIN NAME PORT VERSION`, sent by a new node. Replies with its id and the cluster name.
void join(call& c) {
  const auto name = c.arguments[2];
  const auto port = kv::parse_integer(c.arguments[3]);
  if (!is_name(name) || name.empty())
    return c.answer.error("ERR node name cannot be empty or contain spaces");
  if (name.size() > most_name_bytes)
    return c.answer.error(fmt::format("ERR node name exceeds {} bytes", most_name_bytes));
  if (!port || *port <= 0 || *port > UINT16_MAX)
    return c.answer.error("ERR invalid port");
  const auto cluster = c.server.around().cluster();
  const bool is_taken = std::any_of(cluster.members.begin(), cluster.members.end(),
                                    [&](const auto& m) { return m.name == name && m.is_heard; });
  if (is_taken)
    return c.answer.error(fmt::format("ERR a node named {} is already running: choose another --name", name));
  const auto newcomer = fmt::format("{}:{}", host_of(c.client.address()), *port);
  c.client.ask({".join", name, newcomer, cluster.id, own_address(c), cluster.last_id, c.arguments[4]}, true,
               [name = cluster.name](std::string& answer) {
                 if (answer.starts_with(':'))
                   answer = fmt::format("*2\r\n{}${}\r\n{}\r\n", answer, name.size(), name);
               });
}

/// Rejects removing the last voter: it could not transfer leadership, and would stop accepting commands.
void remove(call& c) {
  const auto name = c.arguments[2];
  auto voters = c.server.around().cluster().members;
  std::erase_if(voters, [](const auto& m) { return m.role != "voter"; });
  if (voters.size() == 1 && voters.front().name == name)
    return c.answer.error("ERR cannot remove the last voter: add two more nodes first");
  c.client.ask({".remove", name}, true);
}

void compare(call& c) { c.client.ask({".compare"}, true); }
void lead(call& c) { c.client.ask({".lead", c.arguments[2]}, true); }

/// `TROUPE LIMITS [NAME VALUE]`
void limits(call& request) {
  if (request.arguments.size() == 2)
    return request.client.ask({".limits"}, false);
  if (request.arguments.size() != 4)
    return request.answer.error("ERR wrong number of arguments for 'troupe|limits' command");
  const auto value = parse_memory(request.arguments[3]);
  if (!value)
    return request.answer.error("ERR the value of a limit must be a number, or a size such as 512mb");
  request.client.ask({".setlimit", request.arguments[2], std::to_string(*value)}, true);
}

/// `TROUPE TRACE SECONDS`
void trace(call& c) {
  constexpr std::int64_t longest_s = 60;
  const auto seconds = kv::parse_integer(c.arguments[2]);
  if (!seconds || *seconds < 1 || *seconds > longest_s)
    return c.answer.error(fmt::format("ERR duration must be between 1 and {} seconds", longest_s));
  c.server.around().record(c.client, c.client.answer_later(), std::chrono::seconds(*seconds));
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view arguments,
                               std::string_view summary) {
  return {name, arity, kv::access::connection, {}, "cluster", arguments, summary};
}

constexpr own_command table[] = {
    {row("TROUPE CHECKSUM", 2, "",
         "Compares the state checksums of all nodes. TROUPE MEMBERS shows the result."),
     compare, in_multi::refused},
    {row("TROUPE JOIN", 5, "name port version", "Adds a node to the cluster. Sent by the joining node."),
     join, in_multi::refused},
    {row("TROUPE TRANSFER-LEADER", 3, "name", "Transfers leadership to the named node, if it is up to date."),
     lead, in_multi::refused},
    {row("TROUPE LIMITS", -2, "[name value]", "Shows the cluster-wide limits of a request, or changes one."),
     limits, in_multi::refused},
    {row("TROUPE MEMBERS", 2, "", "Lists the cluster members as seen by this node."), members},
    {row("TROUPE REMOVE", 3, "name", "Permanently removes a node from the cluster."), remove,
     in_multi::refused},
    {row("TROUPE TRACE", 3, "seconds", "Records the messages on all nodes, for troupe-trace."), trace,
     in_multi::refused},
};

} // namespace

std::span<const own_command> cluster_commands() { return table; }

} // namespace troupe::redis
