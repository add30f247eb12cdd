#include "actors/json/writer.hpp"
#include "actors/system/parallel.hpp"
#include "app/print.hpp"
#include "server/admin/import/progress.hpp"
#include "server/admin/login_options.hpp"
#include "server/admin/slot_coverage.hpp"
#include "server/admin/subcommands.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <array>
#include <map>

namespace troupe::admin {

namespace {

using verdict = resp::health;

struct member_status {
  std::string name, address, role, state, disk, checksum;
  std::optional<std::int64_t> lag; ///< unknown if it is unreachable
};

struct open_move {
  std::int64_t slot = 0;
  std::string phase, shard;
};

/// A shard as the examined node knows it.
struct listed_shard {
  std::string name;
  slot_list slots;
  std::optional<std::int64_t> keys, used_memory; ///< unknown until it has reported to that node
  std::optional<open_move> move_out, move_in;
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
  std::string cluster, leader, leader_not_preferred_reason;
  std::int64_t term = 0, applied_index = 0;
  std::vector<member_status> members;
  std::vector<listed_shard> shards; ///< its own first; empty unless the topology is sharded
};

struct shard_report {
  listed_shard listed;
  cluster_report group;
};

/// The `name:value` lines of INFO, or the `name=value` items of one line. INFO is the only status that every
/// release reports, and a rolling upgrade mixes releases. A missing field is empty.
class info_fields {
 public:
  explicit info_fields(std::string_view text, char separator = ',', char assignment = '=') {
    while (!text.empty()) {
      auto item = store::take_until(text, separator);
      item.remove_suffix(item.ends_with('\r') ? 1 : 0);
      const std::string name(store::take_until(item, assignment));
      values_[name] = item;
    }
  }

  std::string operator[](const std::string& name) const {
    return values_.contains(name) ? values_.at(name) : "";
  }
  std::int64_t number(const std::string& name) const {
    return store::parse_integer((*this)[name]).value_or(0);
  }
  /// The values of `prefix0`, `prefix1` and so on.
  std::vector<std::string> list(const std::string& prefix) const {
    std::vector<std::string> items;
    while (values_.contains(prefix + std::to_string(items.size())))
      items.push_back(values_.at(prefix + std::to_string(items.size())));
    return items;
  }

 private:
  std::map<std::string, std::string> values_;
};

/// Parses a `raft_memberN` line of INFO. A name can contain commas.
member_status parse_member(std::string_view line) {
  store::take_until(line, '=');
  const auto name = line.substr(0, line.rfind(",address="));
  const info_fields fields(line.substr(name.size()));
  return {std::string(name),
          fields["address"],
          fields["role"],
          fields["state"],
          fields["disk"],
          fields["checksum"],
          store::parse_integer(fields["lag"])};
}

/// Parses `SLOT PHASE SHARD`, or `none`.
std::optional<open_move> parse_move(std::string_view text) {
  const auto slot = store::parse_integer(store::take_until(text, ' '));
  const std::string phase(store::take_until(text, ' '));
  return slot ? std::optional(open_move{*slot, phase, std::string(text)}) : std::nullopt;
}

listed_shard parse_shard(std::string_view line, const std::vector<std::string>& nodes) {
  const info_fields fields(line.substr(0, line.find(",write_refusal=")));
  std::vector<std::string> addresses;
  for (const auto& text : nodes) {
    const info_fields node(text);
    addresses.insert(node["state"] == "online" ? addresses.begin() : addresses.end(), node["address"]);
  }
  return {fields["name"],
          parse_slots(fields["ranges"]),
          store::parse_integer(fields["keys"]),
          store::parse_integer(fields["used_memory"]),
          parse_move(fields["move_out"]),
          parse_move(fields["move_in"]),
          addresses};
}

/// Throws std::runtime_error if the node does not reply.
void examine(const endpoint& node, cluster_report& report) {
  using namespace std::chrono_literals;
  net::resp_client client(node.address, {node.user, node.password, node.tls.get()},
                          {.connect = 5s, .reply = 10s});
  const auto info = client.call({"INFO"});
  if (info.is_error())
    client.fail(info.text);
  const info_fields fields(info.text, '\n', ':');
  if (fields["raft_health"].empty())
    client.fail("not the client port of a Troupe node");
  report.cluster = fields["raft_cluster"];
  report.leader = fields["raft_leader"];
  report.leader_not_preferred_reason = fields["raft_leader_not_preferred_reason"];
  report.term = fields.number("raft_term");
  report.applied_index = fields.number("raft_applied_index");
  for (const auto& line : fields.list("raft_member"))
    report.members.push_back(parse_member(line));
  const bool is_unavailable = fields["raft_health"] == resp::health_name(verdict::unavailable);
  for (const auto& text : fields.list("raft_problem"))
    report.add_problem(is_unavailable ? verdict::unavailable : verdict::degraded, text);
  if (report.problems.empty() && fields["raft_health"] != resp::health_name(verdict::healthy))
    report.add_problem(is_unavailable ? verdict::unavailable : verdict::degraded,
                       "the node reports the health " + fields["raft_health"]);
  if (fields["shard_state"] == "starting") // its table is unknown, not empty
    report.add_problem(verdict::unavailable, "ask another node about the shards");
  else
    for (const auto& line : fields.list("shard"))
      report.shards.push_back(
          parse_shard(line, fields.list(fmt::format("shard{}_node", report.shards.size()))));
  if (report.health == verdict::unavailable)
    return;
  // Only a read proves that the leader still has a quorum. A monitoring user may not be allowed to.
  if (const auto read = client.call({"DBSIZE"}); read.is_error() && !read.text.starts_with("NOPERM"))
    report.add_problem(verdict::unavailable, "a read failed: " + read.text);
}

cluster_report report_of(const endpoint& node) {
  cluster_report report;
  try {
    examine(node, report);
  } catch (const std::runtime_error& error) {
    report.add_problem(verdict::unavailable, error.what());
  }
  return report;
}

/// Tries the shard's nodes until one of them is available.
shard_report examine_shard(const listed_shard& listed, const endpoint& login) {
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

std::vector<shard_report> examine_shards(const cluster_report& own, const endpoint& login) {
  auto reports = run_concurrently(own.shards.size(), [&](std::size_t n) { // so that timeouts do not add up
    return n == 0 ? shard_report{own.shards.front(), own} : examine_shard(own.shards[n], login);
  });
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
      app::print("{:{}}  ", row[n], widths[n]);
    app::print("{}\n", row.back());
  }
  if (!report.leader_not_preferred_reason.empty())
    app::print("the leader is not the preferred one: {}\n", report.leader_not_preferred_reason);
  app::print("\n");
}

void print_verdict(const cluster_report& report, const std::string& details) {
  app::print("{}{}\n", resp::health_name(report.health), details);
  for (const auto& problem : report.problems)
    app::print("  {}\n", problem);
}

void print_text(const cluster_report& report) {
  if (!report.members.empty())
    print_members(report);
  print_verdict(report, report.term > 0
                            ? fmt::format(" (term {}, applied index {})", report.term, report.applied_index)
                            : "");
}

void print_move(std::string_view direction, const std::optional<open_move>& move) {
  if (move)
    app::print("slot {} is moving {} shard {} ({})\n", move->slot, direction, move->shard, move->phase);
}

std::string describe_size(const listed_shard& listed) {
  if (!listed.keys || !listed.used_memory)
    return "size unknown";
  return fmt::format("{}, {}", app::pluralize(static_cast<std::uint64_t>(*listed.keys), "key"),
                     format_megabytes(static_cast<std::uint64_t>(*listed.used_memory)));
}

void print_text(const cluster_report& total, const std::vector<shard_report>& shards) {
  std::int64_t keys = 0;
  for (const auto& [listed, group] : shards) {
    keys += listed.keys.value_or(0);
    app::print("shard {}: {}, {}, {}\n", listed.name, resp::health_name(group.health),
               describe_slots(listed.slots), describe_size(listed));
    print_move("to", listed.move_out);
    print_move("from", listed.move_in);
    group.members.empty() ? app::print("\n") : print_members(group);
  }
  const bool are_all_counted =
      std::ranges::all_of(shards, [](const shard_report& shard) { return shard.listed.keys.has_value(); });
  print_verdict(total, fmt::format(" ({}, {}{})", app::pluralize(shards.size(), "shard"),
                                   are_all_counted ? "" : "at least ",
                                   app::pluralize(static_cast<std::uint64_t>(keys), "key")));
}

void write_group(json::json_writer& out, const cluster_report& report) {
  out.member("health", resp::health_name(report.health));
  out.member("problems", report.problems);
  out.member("cluster", report.cluster);
  out.member("leader", report.leader.empty() ? std::nullopt : std::optional(report.leader));
  out.member("term", report.term);
  out.member("applied_index", report.applied_index);
  const auto& reason = report.leader_not_preferred_reason;
  out.member("leader_not_preferred_reason", reason.empty() ? std::nullopt : std::optional(reason));
  out.member("members", report.members, [&out](const member_status& member) {
    out.member("name", member.name);
    out.member("peer_address", member.address);
    out.member("role", member.role);
    out.member("state", member.state);
    out.member("lag", member.lag);
    out.member("disk", member.disk);
    out.member("checksum", member.checksum);
  });
}

void write_slots(json::json_writer& out, std::string_view name, const slot_list& slots) {
  out.member(name, slots, [&out](const cluster::slot_range& range) {
    out.member("first", range.first);
    out.member("last", range.last);
  });
}

void write_move(json::json_writer& out, std::string_view name, const std::optional<open_move>& move) {
  out.key(name);
  if (!move)
    return out.null();
  out.object([&] {
    out.member("slot", move->slot);
    out.member("phase", move->phase);
    out.member("shard", move->shard);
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
  std::puts(text.c_str());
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
  auto* command =
      app::add_subcommand(app, "status", "Shows the health of a cluster, as one of its nodes sees it");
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

} // namespace troupe::admin
