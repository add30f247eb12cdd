#include "server/router/monitoring/trace_coordinator.hpp"

#include "server/cluster/session.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

/// How long the nodes may take to write their traces. Generous, because a trace can be hundreds of megabytes.
constexpr auto trace_write_timeout = std::chrono::minutes(1);

} // namespace

trace_coordinator::trace_coordinator(const context& node)
    : context_(node), trace_id_(cluster::initial_request_id(node.setup.session)) {}

void trace_coordinator::start(const resp::trace_request& request, const resp::cluster_status& cluster) {
  if (client_)
    return context_.responses.add_error(request.key, "ERR a trace is already in progress");
  client_ = request.key;
  deadline_ = context_.now() + request.length + trace_write_timeout;
  participants_.clear();
  const cluster::record_request record{++trace_id_, request.length};
  for (const auto& node : cluster.members) {
    participants_.push_back(
        {node.id, node.name,
         node.condition.is_reachable() ? std::nullopt : std::optional<std::string>("unreachable")});
    if (node.condition.is_reachable() && node.id != context_.self())
      context_.out.notices.push_back({node.id, record});
  }
  on_notice(context_.self(), record);
}

void trace_coordinator::on_notice(replica_id from, const cluster::record_request& request) {
  const auto on_done = [send = context_.actor.send_recording, from, id = request.id](std::string path,
                                                                                     std::string error) {
    send(from, {id, std::move(path), std::move(error)});
  };
  if (!context_.setup.hooks.record_trace)
    return on_done("", "this node cannot record traces");
  std::map<replica_id, std::string> names;
  for (const auto& member : context_.state.cluster().members())
    names.emplace(member.id, member.name);
  context_.setup.hooks.record_trace(request.length, std::move(names), on_done);
}

void trace_coordinator::on_notice(replica_id from, const cluster::record_response& response) {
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

void trace_coordinator::check_timeout() {
  if (client_ && context_.now() >= deadline_)
    finish();
}

void trace_coordinator::finish() {
  store::reply lines;
  lines.array(participants_.size());
  for (const auto& node : participants_)
    lines.bulk(fmt::format("{}  {}", node.name, node.result.value_or("timed out")));
  context_.responses.add_reply(*std::exchange(client_, std::nullopt), lines.take_typed());
}

} // namespace troupe::router
