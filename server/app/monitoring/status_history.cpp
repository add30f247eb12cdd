#include "server/app/monitoring/status_history.hpp"

#include "protocol/cluster/host_port.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/server_state.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::app {

namespace {

using member = resp::cluster_status::member;

constexpr std::size_t max_samples = 180;
constexpr std::size_t max_events = 40;

template <class List>
void keep_latest(List& list, std::size_t max) {
  if (list.size() > max)
    list.erase(list.begin());
}

/// The same letters as in the trace viewer.
char role_letter(const member& node) {
  if (!node.condition.is_up())
    return 'x';
  return node.is_leader ? 'L' : node.role == resp::member_role::voter ? 'F' : 'N';
}

std::uint64_t to_microseconds(duration time) {
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

template <class List, class Get>
void add_numbers(json::json_writer& json, std::string_view name, const List& list, Get&& get) {
  json.key(name);
  json.start_array();
  for (const auto& item : list)
    json.number(get(item));
  json.end_array();
}

void add_member(json::json_writer& json, const member& node, const resp::cluster_status& status) {
  json.member("id", to_string(node.id));
  json.member("name", node.name);
  json.member("address", node.address);
  json.member("host", bracketed(node.host));
  json.member("role", role_name(node.role));
  json.member("is_self", node.id == status.id);
  json.member("http_port", node.last_report.http_port);
  json.member("applied", node.last_report.applied.value);
  json.member("lag", node.lag);
  json.member("clients", node.last_report.clients);
  json.member("memory", node.last_report.memory);
  json.member("condition", node.condition.name());
  json.member("disk", to_string(node.disk));
  if (node.last_report.disk_available != UINT64_MAX)
    json.member("disk_available", node.last_report.disk_available);
  json.member("round_trip_us", to_microseconds(node.traffic.round_trip));
}

void add_moves(json::json_writer& json, const cluster::shard_state& state) {
  const auto add = [&json](std::string_view name, cluster::hash_slot slot, const std::string& shard,
                           std::string_view phase) {
    json.key(name);
    json.object([&] {
      json.member("slot", slot);
      json.member("shard", shard);
      json.member("phase", phase);
    });
  };
  if (const auto& move = state.outgoing)
    add("outgoing", move->slot, move->target, to_string(move->phase));
  if (const auto& move = state.incoming)
    add("incoming", move->slot, move->source, resp::incoming_phase_name(move->is_complete));
  json.member("completed_moves", state.completed_moves);
}

void add_shard_view(json::json_writer& json, const resp::shard_view::shard& shard,
                    const cluster::slot_table& table) {
  json.member("name", shard.name);
  json.member("is_reachable", shard.is_reachable);
  json.member("slots", table.slots_of(shard.name), [&json](const cluster::slot_range& range) {
    json.member("first", range.first);
    json.member("last", range.last);
  });
  json.member("nodes", shard.nodes, [&json](const cluster::reported_node& node) {
    json.member("name", node.node.name);
    json.member("host", bracketed(node.node.host));
    json.member("http_port", node.http_port);
    json.member("is_leader", node.is_leader);
    json.member("is_online", node.is_online);
  });
  if (!shard.status)
    return;
  json.member("keys", shard.status->keys);
  json.member("memory", shard.status->used_memory);
  json.member("maxmemory", shard.status->maxmemory);
  json.member("write_refusal", shard.status->write_refusal);
  add_moves(json, shard.status->state);
}

} // namespace

void status_history::record(resp::server_state& server, std::span<const resp::problem> problems,
                            wall_time time) {
  const auto& current = server.node().get_cluster_status();
  time_ = time;
  if (std::ranges::count(current.members, current.id, &member::id) == 0)
    return; // this node has not applied its own join yet
  if (!members_.empty())
    detect_events(current);
  detect_write_failure(problems);
  add_local_sample(server);
  terms_.push_back(current.term);
  keep_latest(terms_, max_samples);
  std::vector<member_history> members;
  for (const auto& node : current.members) {
    const auto known = std::find_if(members_.begin(), members_.end(),
                                    [&](const auto& history) { return history.latest.id == node.id; });
    members.push_back(known == members_.end() ? member_history() : std::move(*known));
    add_sample(members.back(), node);
  }
  members_ = std::move(members);
  latest_ = current;
}

void status_history::add_local_sample(resp::server_state& server) {
  constexpr double p99 = 0.99;
  const auto syncs = server.node().get_cluster_status().sync_latency.since(latest_.sync_latency);
  const auto errors = server.statistics().errors;
  const auto earlier_errors = errors < errors_ ? 0 : errors_; // CONFIG RESETSTAT resets the counter
  local_samples_.push_back({errors - earlier_errors, syncs.quantile(0.5), syncs.quantile(p99)});
  keep_latest(local_samples_, max_samples);
  errors_ = errors;
  error_counts_ = resp::error_counts(server);
  stats_ = server.node().get_stats();
  shards_ = server.node().shards();
}

void status_history::detect_write_failure(std::span<const resp::problem> problems) {
  const auto failure = problems.empty() ? std::nullopt : problems.front().failure;
  // A start is no incident, and elections have events of their own.
  if (failure == failure_ || failure == resp::write_failure::not_serving ||
      failure == resp::write_failure::no_leader)
    return;
  failure_ = failure;
  if (failure)
    add_event("warning", problems.front().text);
  else
    add_event("recovery", "writes succeed again");
}

void status_history::add_event(std::string kind, std::string text) {
  events_.push_front({time_, std::move(kind), std::move(text)});
  if (events_.size() > max_events)
    events_.pop_back();
}

void status_history::add_sample(member_history& history, const member& current) const {
  history.latest = current;
  history.roles += role_letter(current);
  history.reports.push_back(current.condition.is_reachable() ? current.last_report
                                                             : cluster::status_report());
  keep_latest(history.roles, max_samples);
  keep_latest(history.reports, max_samples);
}

void status_history::detect_events(const resp::cluster_status& current) {
  const auto leader = resp::leader_name(current), earlier = resp::leader_name(latest_);
  if (leader.empty() && !earlier.empty())
    add_event("warning", "no leader");
  else if (!leader.empty() && (leader != earlier || current.term != latest_.term))
    add_event("leader", fmt::format("{} became leader at term {}", leader, current.term));
  for (auto& history : members_) {
    const auto found = std::ranges::find(current.members, history.latest.id, &member::id);
    if (found == current.members.end())
      add_event("member", fmt::format("{} was removed", history.latest.name));
    else
      detect_events(history, *found);
  }
  for (const auto& node : current.members)
    if (std::ranges::count(latest_.members, node.id, &member::id) == 0)
      add_event("member", fmt::format("{} joined", node.name));
}

void status_history::detect_events(member_history& before, const member& current) {
  if (before.latest.role != current.role && current.role == resp::member_role::voter)
    add_event("member", fmt::format("{} was promoted to voter", current.name));
  if (current.condition != before.latest.condition &&
      current.condition.leadership() != cluster::member_condition::leader_rule::fit)
    add_event("warning", fmt::format("{} {}", current.name, current.condition.description()));
  if (before.latest.condition.is_reachable() && !current.condition.is_reachable()) {
    before.became_unreachable = true;
  } else if (before.became_unreachable && current.condition.is_reachable()) {
    add_event("member", fmt::format("{} is reachable again", current.name));
    before.became_unreachable = false;
  }
}

void status_history::write_local(json::json_writer& json, const resp::health_metrics& health) const {
  std::uint64_t keys = 0;
  for (const auto& database : stats_.keyspace)
    keys += database.keys;
  json.member("keys", keys);
  json.member("memory", stats_.used_memory);
  json.member("maxmemory", stats_.maxmemory);
  json.member("resident_memory", stats_.resident_memory);
  if (health.disk && stats_.disk_available != UINT64_MAX) {
    json.key("disk");
    json.object([&] {
      json.member("total", health.disk->total_bytes);
      json.member("available", stats_.disk_available);
      json.member("reserve", stats_.disk_reserve);
    });
  }
  json.member("errors_by_code", error_counts_);
  add_numbers(json, "errors", local_samples_, [](const auto& sample) { return sample.errors; });
  add_numbers(json, "sync_median_us", local_samples_,
              [](const auto& sample) { return to_microseconds(sample.sync_p50); });
  add_numbers(json, "sync_tail_us", local_samples_,
              [](const auto& sample) { return to_microseconds(sample.sync_p99); });
}

std::string status_history::json(const resp::health_metrics& health) const {
  std::string text;
  json::json_writer json(text);
  json.start_object();
  json.member("cluster", latest_.name);
  json.member("health", resp::health_name(resp::overall_health(health.problems)));
  json.member("problems", health.problems, [&](const resp::problem& found) {
    json.member("text", found.text);
    json.member("affects_writes", found.failure.has_value());
  });
  json.key("local");
  json.object([&] { write_local(json, health); });
  json.member("time", time_.ms);
  json.member("span", max_samples);
  json.member("terms", terms_);
  json.member("servers", members_, [&](const member_history& history) {
    add_member(json, history.latest, latest_);
    json.member("roles", history.roles);
    add_numbers(json, "commands", history.reports, [](const auto& report) { return report.commands; });
    add_numbers(json, "median_us", history.reports,
                [](const auto& report) { return to_microseconds(report.latency_p50); });
    add_numbers(json, "tail_us", history.reports,
                [](const auto& report) { return to_microseconds(report.latency_p99); });
  });
  if (shards_ && shards_->state)
    json.member("shards", shards_->shards,
                [&](const auto& shard) { add_shard_view(json, shard, shards_->state->table); });
  json.member("events", events_, [&](const event& item) {
    json.member("time", item.time.ms);
    json.member("kind", item.kind);
    json.member("text", item.text);
  });
  json.end_object();
  return text;
}

} // namespace troupe::app
