#pragma once
// A cluster of three server processes.

#include "server/test/app/server_process.hpp"

#include <fmt/format.h>

#include <array>

namespace troupe::test {

/// Polls until the condition holds.
template <class Condition>
void await(Condition&& condition) {
  for (int tries = 0; !condition(); ++tries) {
    REQUIRE(tries < server_timeout_ms / 20);
    ::usleep(20'000);
  }
}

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

struct three_node_cluster {
  explicit three_node_cluster(const std::vector<std::string>& extra_args = {}) {
    const auto start = [&](std::size_t index, std::vector<std::string> args) {
      args.insert(args.end(), {"--name", names.at(index)});
      args.insert(args.end(), extra_args.begin(), extra_args.end());
      nodes.at(index).start(args);
      REQUIRE(nodes.at(index).port() != 0);
    };
    start(0, {});
    start(1, {"--join", join_address(nodes[0])});
    start(2, {"--join", join_address(nodes[1])});
    await([&] { return voters(nodes[2]) == 3; });
  }
  std::array<const char*, 3> names{"alpha", "beta", "gamma"};
  std::array<server_process, 3> nodes;
};

} // namespace troupe::test
