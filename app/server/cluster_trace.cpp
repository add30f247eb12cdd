#include "app/server/cluster_trace.hpp"

#include "app/version.hpp"
#include "store/reply.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::app {

namespace {

/// Generous, because a trace can be hundreds of megabytes and is written at low priority.
constexpr auto trace_write_timeout = std::chrono::minutes(1);

} // namespace

void cluster_trace::start(request_id client, duration length) {
  if (client_)
    return callbacks_.reply(client_fail{std::move(client), "ERR a trace is already in progress"});
  client_ = std::move(client);
  participants_.clear();
  ++trace_id_;
  for (const auto& node : callbacks_.cluster().members) {
    const auto id = parse_replica_id(node.id).value_or(no_replica);
    participants_.push_back(
        {id, node.name, node.is_reachable ? std::nullopt : std::optional<std::string>("unreachable")});
    if (node.is_reachable && id != self_)
      callbacks_.send_to_peer(id, cluster::record_request{trace_id_, length});
  }
  timeout_timer_.expires_after(length + trace_write_timeout);
  timeout_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      finish();
  });
  record(length, trace_id_,
         [this](const cluster::record_response& response) { on_message(self_, response); });
}

void cluster_trace::on_message(replica_id from, const cluster::record_request& request) {
  record(request.length, request.id, [this, from](cluster::record_response response) {
    callbacks_.send_to_peer(from, std::move(response));
  });
}

void cluster_trace::record(duration length, std::uint64_t trace_id,
                           std::function<void(cluster::record_response)> on_done) {
  trace::header header{.program = std::string(version),
                       .mode = "real",
                       .scenario = "",
                       .seed = 0,
                       .command = fmt::format("TROUPE TRACE {}", length / std::chrono::seconds(1)),
                       .replica = to_string(self_)};
  for (const auto& node : callbacks_.cluster().members)
    header.members.push_back(parse_replica_id(node.id).value_or(no_replica));
  header.replicas = header.members.size();
  local_.start(length, std::move(header),
               [trace_id, on_done = std::move(on_done)](std::string path, std::string error) {
                 on_done({trace_id, std::move(path), std::move(error)});
               });
}

void cluster_trace::on_message(replica_id from, const cluster::record_response& response) {
  const auto found = std::find_if(participants_.begin(), participants_.end(),
                                  [&](const auto& node) { return node.id == from; });
  if (!client_ || response.id != trace_id_ || found == participants_.end())
    return;
  found->result =
      response.path + (response.path.empty() || response.error.empty() ? "" : "  ") + response.error;
  if (std::all_of(participants_.begin(), participants_.end(),
                  [](const auto& node) { return node.result.has_value(); }))
    finish();
}

void cluster_trace::finish() {
  timeout_timer_.cancel();
  store::reply lines;
  lines.array(participants_.size());
  for (const auto& node : participants_)
    lines.bulk(fmt::format("{}  {}", node.name, node.result.value_or("timed out")));
  callbacks_.reply(client_ok{*std::exchange(client_, std::nullopt), lines.take()});
}

} // namespace troupe::app
