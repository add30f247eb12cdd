#pragma once
#include "actors/json/json_transport.hpp"
#include "actors/replica.hpp"

#include <string>
#include <vector>

namespace troupe::test {

/// Configures a replica for the course's JSON protocol, with default limits.
struct json_setup {
  json_setup(const std::string& id, const std::vector<std::string>& peers, json::transport& out)
      : replicas(id, peers), adapter(json::codec(replicas, {}), out, [](const std::string&) {}) {}

  actors::replica_setup setup(actors::storage& disk, actors::host host, const raft::options& raft = {},
                              const actors::router_options& router = {}) {
    return {.self = replicas.self(),
            .members = {replicas.members(), {}},
            .transports = adapter,
            .disk = &disk,
            .host = std::move(host),
            .raft = json::fit_to_transport(raft, {}),
            .router = router};
  }

  json::directory replicas;
  json::json_transport adapter;
};

} // namespace troupe::test
