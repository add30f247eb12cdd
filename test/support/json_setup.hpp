#pragma once
#include "actors/network/json/json_edge.hpp"
#include "actors/replica.hpp"

#include <string>
#include <vector>

namespace troupe::test {

/// Configures a replica for the course's JSON protocol, with default limits.
struct json_side {
  json_side(const std::string& self, const std::vector<std::string>& peers, wire::transport& out)
      : replicas(self, peers), edge(wire::codec(replicas, {}), out, [](const std::string&) {}) {}

  actors::replica_setup setup(actors::storage& disk, actors::host host, const raft::options& raft = {},
                              const actors::router_options& router = {}) {
    return {.self = replicas.self(),
            .members = {replicas.members(), {}},
            .outside = edge,
            .disk = &disk,
            .host = std::move(host),
            .raft = wire::fit(raft, {}),
            .router = router};
  }

  wire::directory replicas;
  wire::json_edge edge;
};

} // namespace troupe::test
