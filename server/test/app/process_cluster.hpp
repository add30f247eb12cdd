#pragma once
// A cluster of three server processes.

#include "server/test/app/server_process.hpp"

#include <fmt/format.h>

#include <array>

namespace troupe::test {

inline std::string join_address(const server_process& node) {
  return fmt::format("127.0.0.1:{}", node.port());
}

/// The lines of TROUPE MEMBERS.
inline std::vector<std::string> members(const server_process& node) {
  redis_client client(node.port());
  const auto head = client.call("TROUPE MEMBERS");
  std::vector<std::string> lines;
  for (int left = std::stoi(head.substr(1)); left > 0; --left) {
    client.read_line();
    lines.push_back(client.read_line());
  }
  return lines;
}

inline std::size_t voters(const server_process& node) {
  const auto lines = members(node);
  return static_cast<std::size_t>(std::count_if(
      lines.begin(), lines.end(), [](const auto& line) { return line.find("voter") != line.npos; }));
}

inline bool all_reachable(const std::vector<std::string>& listing) {
  return std::none_of(listing.begin(), listing.end(),
                      [](const auto& line) { return line.find("unreachable") != line.npos; });
}

struct planned_member {
  server_process& node;
  std::string name;
  std::vector<std::string> args = {};
  std::string host = "127.0.0.1"; ///< of its peer address

  void start() const {
    auto all = args;
    all.insert(all.end(), {"--name", name});
    node.start(all);
    node.await_serving();
  }
};

/// Grows the first node, whose directory is created if necessary, by the others. Unlike founding, that takes
/// no delay, makes the first node the leader, and assigns the ids in this order.
inline void form_cluster(const std::vector<planned_member>& plan) {
  const auto& first = plan.front();
  if (!std::filesystem::exists(first.node.data_dir())) {
    first.node.start({"--name", first.name});
    first.node.kill();
  }
  // The first node waits for all that it lists, and would admit them in any order.
  std::string list = first.node.list_entry(first.name, first.host);
  for (std::size_t index = 1; index < plan.size(); ++index) {
    list += ',' + plan[index].node.list_entry(plan[index].name, plan[index].host);
    if (index == 1) {
      first.node.initial_cluster = list;
      first.start();
    }
  }
  for (const auto& member : plan) {
    member.node.initial_cluster = list;
    if (&member != &first)
      member.start();
  }
}

struct three_node_cluster {
  explicit three_node_cluster(const std::vector<std::string>& extra_args = {}) {
    form_cluster({{nodes[0], names[0], extra_args},
                  {nodes[1], names[1], extra_args},
                  {nodes[2], names[2], extra_args}});
    for (const auto& node : nodes)
      await([&] { return voters(node) == 3; });
  }
  std::array<const char*, 3> names{"alpha", "beta", "gamma"};
  std::array<server_process, 3> nodes;
};

} // namespace troupe::test
