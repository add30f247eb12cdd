#include "server/app/status.hpp"

#include "actors/json/writer.hpp"
#include "server/app/logging.hpp"
#include "server/app/login_options.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/store/ascii.hpp"
#include "server/store/numbers.hpp"

#include <fmt/format.h>

#include <array>
#include <map>

namespace troupe::app {

namespace {

using verdict = redis::health;

struct member_status {
  std::string name, address, role, state, disk, checksum;
  std::optional<std::int64_t> lag; ///< unknown if it is unreachable
};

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

/// Throws std::runtime_error if the node does not reply.
void examine(const migration::endpoint& node, cluster_report& report) {
  using namespace std::chrono_literals;
  asio::io_context io;
  network::resp_client client(io, node.address, {node.user, node.password, node.tls.get()},
                              {.connect = 5s, .reply = 10s});
  const auto info = client.call({"INFO", "raft"});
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
  if (report.health == verdict::unavailable)
    return;
  // Only a read proves that the leader still has a quorum. A monitoring user may not be allowed to.
  if (const auto read = client.call({"DBSIZE"}); read.is_error() && !read.text.starts_with("NOPERM"))
    report.add_problem(verdict::unavailable, "a read failed: " + read.text);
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

void print_text(const cluster_report& report) {
  if (!report.members.empty())
    print_members(report);
  fmt::print("{}", redis::health_name(report.health));
  if (report.term > 0)
    fmt::print(" (term {}, applied index {})", report.term, report.applied_index);
  fmt::print("\n");
  for (const auto& problem : report.problems)
    fmt::print("  {}\n", problem);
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

void print_json(const cluster_report& report) {
  std::string text;
  json::json_writer out(text);
  out.start_object();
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
  out.end_object();
  fmt::print("{}\n", force_utf8(text));
}

struct status_arguments {
  location_arguments node;
  bool as_json = false;
};

int show_status(const status_arguments& arguments) {
  const auto node = arguments.node.server();
  cluster_report report;
  try {
    examine(node, report);
  } catch (const std::runtime_error& error) {
    report.add_problem(verdict::unavailable, error.what());
  }
  arguments.as_json ? print_json(report) : print_text(report);
  return static_cast<int>(report.health);
}

} // namespace

void add_status_command(CLI::App& app, int& status) {
  const auto arguments = std::make_shared<status_arguments>();
  arguments->node.name = local_node_address();
  auto* command = app.add_subcommand("status", "Shows the health of a cluster, as one of its nodes sees it");
  command->footer("Exit status: 0 if the cluster is healthy; 1 if it serves reads, but writes fail or a "
                  "member has a problem; "
                  "2 if it is unavailable through this node, or on error.");
  command->add_option("NODE", arguments->node.name, "HOST:PORT of any node")->capture_default_str();
  command->add_flag("--json", arguments->as_json, "print one JSON object instead of a table");
  add_login_options(*command, arguments->node, "", "the node");
  command->callback([arguments, &status] { status = show_status(*arguments); });
}

} // namespace troupe::app
