#include "server/admin/status.hpp"

#include "actors/json/writer.hpp"
#include "protocol/utf8.hpp"
#include "server/admin/import/progress.hpp"
#include "server/admin/login_options.hpp"
#include "server/admin/slot_coverage.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/store/ascii.hpp"
#include "server/store/numbers.hpp"

#include <fmt/format.h>

#include <array>
#include <future>
#include <map>

namespace troupe::app {

namespace {

using verdict = redis::health;

struct member_status {
  std::string name, address, role, state, disk, checksum;
  std::optional<std::int64_t> lag; ///< unknown if it is unreachable
};

/// A shard as the examined node knows it.
struct listed_shard {
  std::string name;
  slot_list slots;
  std::int64_t keys = 0, used_memory = 0;
  std::string move_out, move_in;      ///< `SLOT PHASE SHARD`; empty if there is none
  std::vector<std::string> addresses; ///< those of online nodes first
};

/// One Raft group.
struct cluster_report {
  void add_problem(verdict severity, std::string text) {
    health = std::max(health, severity);
    problems.push_back(std::move(text));
  }

  verdict health = verdict::healthy;
  std::vector<std::string> problems;
  std::string cluster, leader;
  std::int64_t term = 0, applied_index = 0;
  std::vector<member_status> members;
  std::vector<listed_shard> shards; ///< its own first; empty unless the topology is sharded
};

struct shard_report {
  listed_shard listed;
  cluster_report group;
};

using field_map = std::map<std::string, std::string>;

field_map parse_fields(std::string_view text, char separator, char assignment) {
  field_map fields;
  while (!text.empty()) {
    auto item = store::take_until(text, separator);
    item.remove_suffix(item.ends_with('\r') ? 1 : 0);
    const std::string name(store::take_until(item, assignment));
    fields[name] = item;
  }
  return fields;
}

/// Parses a `raft_memberN` line of INFO. A name can contain commas.
member_status parse_member(std::string_view line) {
  store::take_until(line, '=');
  const auto name_end = std::min(line.rfind(",address="), line.size());
  auto fields = parse_fields(line.substr(name_end), ',', '=');
  return {std::string(line.substr(0, name_end)),
          fields["address"],
          fields["role"],
          fields["state"],
          fields["disk"],
          fields["checksum"],
          store::parse_integer(fields["lag"])};
}

listed_shard parse_shard(field_map& info, const std::string& prefix) {
  const std::string_view line = info[prefix];
  auto fields = parse_fields(line.substr(0, line.find(",write_refusal=")), ',', '=');
  const auto move = [&fields](const char* name) { return fields[name] == "none" ? "" : fields[name]; };
  listed_shard shard{fields["name"],
                     parse_slots(fields["ranges"]),
                     store::parse_integer(fields["keys"]).value_or(0),
                     store::parse_integer(fields["used_memory"]).value_or(0),
                     move("move_out"),
                     move("move_in"),
                     {}};
  for (std::size_t n = 0; info.contains(fmt::format("{}_node{}", prefix, n)); ++n) {
    auto node = parse_fields(info[fmt::format("{}_node{}", prefix, n)], ',', '=');
    shard.addresses.insert(node["state"] == "online" ? shard.addresses.begin() : shard.addresses.end(),
                           node["address"]);
  }
  return shard;
}

/// Throws std::runtime_error if the node does not reply.
void examine(const migration::endpoint& node, cluster_report& report) {
  using namespace std::chrono_literals;
  network::resp_client client(node.address, {node.user, node.password, node.tls.get()},
                              {.connect = 5s, .reply = 10s});
  const auto info = client.call({"INFO"});
  if (info.is_error())
    client.fail(info.text);
  auto fields = parse_fields(info.text, '\n', ':');
  if (!fields.contains("raft_health"))
    client.fail("not the client port of a Troupe node");
  report.cluster = fields["raft_cluster"];
  report.leader = fields["raft_leader"];
  report.term = store::parse_integer(fields["raft_term"]).value_or(0);
  report.applied_index = store::parse_integer(fields["raft_applied_index"]).value_or(0);
  for (std::size_t n = 0; fields.contains(fmt::format("raft_member{}", n)); ++n)
    report.members.push_back(parse_member(fields[fmt::format("raft_member{}", n)]));
  const auto severity = fields["raft_health"] == redis::health_name(verdict::unavailable)
                            ? verdict::unavailable
                            : verdict::degraded;
  for (std::size_t n = 0; fields.contains(fmt::format("raft_problem{}", n)); ++n)
    report.add_problem(severity, fields[fmt::format("raft_problem{}", n)]);
  for (std::size_t n = 0; fields.contains(fmt::format("shard{}", n)); ++n)
    report.shards.push_back(parse_shard(fields, fmt::format("shard{}", n)));
  if (report.health == verdict::unavailable)
    return;
  // Only a read proves that the leader still has a quorum. A monitoring user may not be allowed to.
  if (const auto read = client.call({"DBSIZE"}); read.is_error() && !read.text.starts_with("NOPERM"))
    report.add_problem(verdict::unavailable, "a read failed: " + read.text);
}

cluster_report report_of(const migration::endpoint& node) {
  cluster_report report;
  try {
    examine(node, report);
  } catch (const std::runtime_error& error) {
    report.add_problem(verdict::unavailable, error.what());
  }
  return report;
}

/// Tries the shard's nodes until one of them is available.
shard_report examine_shard(const listed_shard& listed, const migration::endpoint& login) {
  std::optional<cluster_report> best;
  for (const auto& address : listed.addresses) {
    auto next = report_of(login.at(address));
    if (!next.cluster.empty() && next.cluster != listed.name) {
      const auto problem = fmt::format("{} now belongs to the cluster {}", address, next.cluster);
      next = {};
      next.add_problem(verdict::unavailable, problem);
    }
    if (!best || !next.members.empty())
      best = std::move(next);
    if (best->health != verdict::unavailable)
      break;
  }
  if (!best)
    best.emplace().add_problem(verdict::unavailable, "none of its nodes is known");
  return {listed, std::move(*best)};
}

std::vector<shard_report> examine_shards(const cluster_report& own, const migration::endpoint& login) {
  std::vector<std::future<shard_report>> others; // so that timeouts do not add up
  for (const auto& listed : std::span(own.shards).subspan(1))
    others.push_back(
        std::async(std::launch::async, [&listed, &login] { return examine_shard(listed, login); }));
  std::vector<shard_report> reports;
  reports.push_back({own.shards.front(), own});
  for (auto& other : others)
    reports.push_back(other.get());
  std::ranges::stable_sort(reports, {}, [](const shard_report& report) {
    return report.listed.slots.empty() ? cluster::slot_count : report.listed.slots.front().first;
  });
  return reports;
}

slot_list unassigned_slots(const std::vector<shard_report>& shards) {
  slot_list assigned;
  for (const auto& shard : shards)
    assigned.insert(assigned.end(), shard.listed.slots.begin(), shard.listed.slots.end());
  return find_coverage(assigned).missing;
}

/// Replaces the health and the problems with those of all shards. Clients do not need a shard without slots.
void add_up(const std::vector<shard_report>& shards, cluster_report& total) {
  total.health = verdict::healthy;
  total.problems.clear();
  if (const auto missing = unassigned_slots(shards); !missing.empty())
    total.add_problem(verdict::unavailable, "no shard has " + describe_slots(missing));
  for (const auto& [listed, group] : shards)
    for (const auto& problem : group.problems)
      total.add_problem(listed.slots.empty() ? verdict::degraded : group.health,
                        fmt::format("shard {}: {}", listed.name, problem));
}

void print_members(const cluster_report& report) {
  std::vector<std::array<std::string, 6>> rows{{"NAME", "PEER ADDRESS", "ROLE", "STATE", "LAG", "CHECKSUM"}};
  for (const auto& member : report.members)
    rows.push_back({member.name, member.address.empty() ? "-" : member.address,
                    member.name == report.leader ? "leader" : member.role, member.state,
                    member.lag ? std::to_string(*member.lag) : "?", member.checksum});
  std::array<std::size_t, 5> widths{}; // the last column is not padded
  for (const auto& row : rows)
    for (std::size_t n = 0; n < widths.size(); ++n)
      widths[n] = std::max(widths[n], row[n].size());
  for (const auto& row : rows) {
    for (std::size_t n = 0; n < widths.size(); ++n)
      fmt::print("{:{}}  ", row[n], widths[n]);
    fmt::print("{}\n", row.back());
  }
  fmt::print("\n");
}

void print_verdict(const cluster_report& report, const std::string& details) {
  fmt::print("{}{}\n", redis::health_name(report.health), details);
  for (const auto& problem : report.problems)
    fmt::print("  {}\n", problem);
}

void print_text(const cluster_report& report) {
  if (!report.members.empty())
    print_members(report);
  print_verdict(report, report.term > 0
                            ? fmt::format(" (term {}, applied index {})", report.term, report.applied_index)
                            : "");
}

struct open_move {
  explicit open_move(std::string_view text)
      : slot(store::parse_integer(store::take_until(text, ' ')).value_or(0)),
        phase(store::take_until(text, ' ')), shard(text) {}

  std::int64_t slot;
  std::string phase, shard;
};

void print_move(std::string_view direction, const std::string& text) {
  if (const open_move move(text); !text.empty())
    fmt::print("slot {} is moving {} shard {} ({})\n", move.slot, direction, move.shard, move.phase);
}

void print_text(const cluster_report& total, const std::vector<shard_report>& shards) {
  std::int64_t keys = 0;
  for (const auto& [listed, group] : shards) {
    keys += listed.keys;
    fmt::print("shard {}: {}, {}, {}, {}\n", listed.name, redis::health_name(group.health),
               describe_slots(listed.slots), pluralize(static_cast<std::uint64_t>(listed.keys), "key"),
               migration::format_megabytes(static_cast<std::uint64_t>(listed.used_memory)));
    print_move("to", listed.move_out);
    print_move("from", listed.move_in);
    group.members.empty() ? fmt::print("\n") : print_members(group);
  }
  print_verdict(total, fmt::format(" ({}, {})", pluralize(shards.size(), "shard"),
                                   pluralize(static_cast<std::uint64_t>(keys), "key")));
}

void write_member(json::json_writer& out, const member_status& member) {
  out.start_object();
  out.member("name", member.name);
  out.member("peer_address", member.address);
  out.member("role", member.role);
  out.member("state", member.state);
  out.key("lag");
  member.lag ? out.signed_number(*member.lag) : out.null();
  out.member("disk", member.disk);
  out.member("checksum", member.checksum);
  out.end_object();
}

void write_group(json::json_writer& out, const cluster_report& report) {
  out.member("health", redis::health_name(report.health));
  out.key("problems");
  out.start_array();
  for (const auto& problem : report.problems)
    out.string(problem);
  out.end_array();
  out.member("cluster", report.cluster);
  out.key("leader");
  report.leader.empty() ? out.null() : out.string(report.leader);
  out.key("term");
  out.signed_number(report.term);
  out.key("applied_index");
  out.signed_number(report.applied_index);
  out.key("members");
  out.start_array();
  for (const auto& member : report.members)
    write_member(out, member);
  out.end_array();
}

void write_slots(json::json_writer& out, std::string_view name, const slot_list& slots) {
  out.member(name, slots, [&out](const cluster::slot_range& range) {
    out.member("first", range.first);
    out.member("last", range.last);
  });
}

void write_move(json::json_writer& out, std::string_view name, const std::string& text) {
  out.key(name);
  if (text.empty())
    return out.null();
  const open_move move(text);
  out.object([&] {
    out.member("slot", move.slot);
    out.member("phase", move.phase);
    out.member("shard", move.shard);
  });
}

void print_json(const cluster_report& report, const std::vector<shard_report>& shards) {
  std::string text;
  json::json_writer out(text);
  out.start_object();
  write_group(out, report);
  if (!shards.empty()) {
    write_slots(out, "unassigned_slots", unassigned_slots(shards));
    out.member("shards", shards, [&out](const shard_report& shard) {
      out.member("name", shard.listed.name);
      write_slots(out, "slots", shard.listed.slots);
      out.member("keys", shard.listed.keys);
      out.member("used_memory", shard.listed.used_memory);
      write_move(out, "outgoing_move", shard.listed.move_out);
      write_move(out, "incoming_move", shard.listed.move_in);
      write_group(out, shard.group);
    });
  }
  out.end_object();
  fmt::print("{}\n", to_utf8(text));
}

struct status_arguments {
  location_arguments node;
  bool as_json = false;
};

int show_status(const status_arguments& arguments) {
  const auto node = arguments.node.server();
  auto report = report_of(node);
  std::vector<shard_report> shards;
  if (!report.shards.empty() && !node.is_one_shard) {
    shards = examine_shards(report, node);
    add_up(shards, report);
  }
  if (arguments.as_json)
    print_json(report, shards);
  else
    shards.empty() ? print_text(report) : print_text(report, shards);
  return static_cast<int>(report.health);
}

} // namespace

void add_status_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<status_arguments>();
  arguments->node.name = local_node_address();
  auto* command = app.add_subcommand("status", "Shows the health of a cluster, as one of its nodes sees it");
  command->footer("Exit status: 0 if the cluster is healthy; 1 if it serves reads, but writes fail or a "
                  "member has a problem; "
                  "2 if it is unavailable through this node, or on error. With shards, it is 2 if any slot "
                  "is unavailable.");
  command->add_option("NODE", arguments->node.name,
                      "HOST:PORT of any node (default: 127.0.0.1, with the port in TROUPE_PORT or 6379)");
  command->add_flag("--json", arguments->as_json, "print one JSON object instead of a table");
  add_one_shard_option(*command, arguments->node, "show only the node's own shard");
  add_login_options(*command, arguments->node, "", "the node");
  command->callback([arguments, &status] { status = show_status(*arguments); });
}

} // namespace troupe::app
