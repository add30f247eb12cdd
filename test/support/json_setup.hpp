#pragma once
#include "actors/json/json_transport.hpp"
#include "actors/replica.hpp"

#include <fmt/format.h>
#include <string>
#include <vector>

namespace troupe::test {

/// Extracts a field from a JSON message, without quotes. Empty if it is missing.
inline std::string field_of(std::string_view message, std::string_view name) {
  const auto key = fmt::format("\"{}\":", name);
  auto start = message.find(key);
  if (start == message.npos)
    return "";
  start += key.size();
  const bool quoted = message[start] == '"';
  if (quoted)
    ++start;
  return std::string(message.substr(start, message.find_first_of(quoted ? "\"" : ",}]", start) - start));
}

inline std::string get_message(std::string_view to, std::string_view mid, std::string_view key) {
  return fmt::format(R"({{"src":"00F1","dst":"{}","leader":"FFFF","type":"get","MID":"{}","key":"{}"}})", to,
                     mid, key);
}

inline std::string put_message(std::string_view to, std::string_view mid, std::string_view key,
                               std::string_view value) {
  return fmt::format(
      R"({{"src":"00F1","dst":"{}","leader":"FFFF","type":"put","MID":"{}","key":"{}","value":"{}"}})", to,
      mid, key, value);
}

/// Configures a replica for the course's JSON protocol, with default limits.
struct json_setup {
  json_setup(const std::string& id, const std::vector<std::string>& peers, json::transport& out)
      : replicas(id, peers), adapter(json::codec(replicas, {}), out, [](const std::string&) {}) {}

  actors::replica_setup setup(actors::storage& disk, actors::host host, const raft::options& raft = {},
                              const actors::router_options& router = {}) {
    return {.self = replicas.self(),
            .members = {replicas.members(), {}},
            .transport = adapter,
            .disk = &disk,
            .host = std::move(host),
            .raft = json::fit_to_transport(raft, {}),
            .router = router};
  }

  json::directory replicas;
  json::json_transport adapter;
};

} // namespace troupe::test
