#pragma once
// Disconnecting a client because of a limit. The client learns no reason, so the operator must.

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

enum class client_limit : unsigned char {
  output_buffer,
  query_buffer,
  request_size,
  client_memory,
  node_memory,
  max_clients,
  idle_time,
  missed_messages,
  pattern_matching,
  redirect_timeout,
  export_aborted,
  no_leader,
  not_serving,
};

struct client_limit_info {
  std::string_view label;      ///< in the metrics
  std::string_view info_field; ///< in INFO stats
  std::string_view reason;     ///< in the log
};

/// By `client_limit`.
inline constexpr client_limit_info limit_infos[] = {
    {"output_buffer", "client_output_buffer_limit_disconnections",
     "unread output exceeded client-output-buffer-limit"},
    {"query_buffer", "client_query_buffer_limit_disconnections", "input exceeded client-query-buffer-limit"},
    {"request_size", "client_request_size_disconnections",
     "a request exceeded proto-max-bulk-len or another limit of the protocol"},
    {"client_memory", "evicted_clients", "the buffers of all clients exceeded maxmemory-clients"},
    {"node_memory", "client_node_memory_disconnections", "the node was close to its memory limit"},
    {"max_clients", "client_maxclients_disconnections", "maxclients was reached"},
    {"idle_time", "client_timeout_disconnections", "the idle time exceeded the parameter timeout"},
    {"missed_messages", "client_missed_messages_disconnections", "a subscriber would have missed messages"},
    {"pattern_matching", "client_pattern_limit_disconnections",
     "a pattern of PSUBSCRIBE took too long to match"},
    {"redirect_timeout", "client_redirect_timeout_disconnections",
     "another node did not respond in time for CLIENT TRACKING REDIRECT"},
    {"export_aborted", "client_export_disconnections", "an export was aborted"},
    {"no_leader", "client_no_leader_disconnections", "this node has lost contact with a leader"},
    {"not_serving", "client_not_serving_disconnections", "this node is halted or stalled"},
};

/// Produces at most one line per limit and interval, which covers all disconnections since the last one.
class disconnection_log {
 public:
  static constexpr std::chrono::seconds interval{10};
  struct line {
    client_limit limit;
    std::string text;
  };

  /// @param client  its id, address and name
  void add(client_limit limit, std::string client);
  /// Returns the lines that are due. Call after every event, and about once per second.
  std::vector<line> take_lines(std::chrono::microseconds now);

 private:
  struct backlog {
    std::uint64_t count = 0;
    std::string first_client;
    std::chrono::microseconds due_at{0};
  };

  std::array<backlog, std::size(limit_infos)> backlogs_;
  std::uint64_t total_count_ = 0; ///< of all backlogs
};

} // namespace troupe::resp
