#include "testkit/cluster/drills/parser.hpp"

#include "protocol/utf8.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>

namespace troupe::testkit::drills {

namespace {

constexpr std::size_t max_replicas = 21;
constexpr std::size_t max_file_bytes = 1 << 20;
constexpr std::uint64_t max_proposals = 10'000;

struct keyword {
  std::string_view name;
  action (*read)(reader&);
};

action read_process_change(process_change what, reader& in) { return change_process{what, in.replicas()}; }

action read_elect(reader& in) {
  const auto id = in.replica();
  const bool has_voter_list = in.accept("with");
  auto voters = has_voter_list ? in.replicas() : in.all_replicas();
  std::erase(voters, id);
  if (has_voter_list && voters.empty())
    in.throw_error("\"with\" must list a voter other than the candidate");
  return elect{id, std::move(voters)};
}

action read_cut(reader& in) {
  cut result;
  result.from = in.replicas();
  result.both_ways = in.accept("from");
  if (!result.both_ways)
    in.require("to");
  result.to = in.replicas();
  return result;
}

action read_transfer(reader& in) {
  transfer result;
  in.require("from");
  result.from = in.replica();
  in.require("to");
  result.to = in.replica();
  return result;
}

/// `add 4 at 1`, `add 4 as learner at 1`
action read_add(reader& in) {
  change_members result;
  result.replicas = in.replicas();
  if (in.accept("as")) {
    if (!in.accept("learners"))
      in.require("learner");
    result.role = member_role::learner;
  }
  in.require("at");
  result.at = in.replica();
  return result;
}

action read_member_change(member_role role, reader& in) {
  change_members result{in.replicas(), role, no_replica};
  in.require("at");
  result.at = in.replica();
  return result;
}

action read_storage(reader& in) {
  auto ids = in.replicas();
  if (in.accept("fails") || in.accept("fail"))
    return fail_storage{std::move(ids)};
  if (!in.accept("take"))
    in.require("takes");
  return slow_storage{std::move(ids), in.time("a duration")};
}

action read_advance(reader& in) {
  advance result;
  result.replicas = in.replicas();
  in.require("by");
  result.time = in.time("a duration");
  return result;
}

action read_deliver(reader& in) {
  deliver result;
  result.messages = in.read_filter();
  if (in.accept("in")) {
    in.require("flight");
    result.in_flight_only = true;
  }
  result.backwards = in.accept("backwards");
  return result;
}

action read_keep(reader& in) {
  keep result;
  result.messages = in.read_filter();
  in.require("as");
  result.name = in.text("a name");
  return result;
}

action read_propose(reader& in) {
  propose result;
  if (in.next_is_number())
    result.count = in.number("a count", 1, max_proposals);
  in.require("at");
  result.at = in.replica();
  return result;
}

constexpr std::array keywords{
    keyword{"add", read_add},
    keyword{"advance", read_advance},
    keyword{"campaign", [](reader& in) -> action { return campaign{in.replica()}; }},
    keyword{"client", read_client},
    keyword{"crash", [](reader& in) { return read_process_change(process_change::crash, in); }},
    keyword{"cut", read_cut},
    keyword{"deliver", read_deliver},
    keyword{"demote", [](reader& in) { return read_member_change(member_role::learner, in); }},
    keyword{"drop", [](reader& in) -> action { return drop{in.read_filter()}; }},
    keyword{"duplicate", [](reader& in) -> action { return duplicate{in.read_filter()}; }},
    keyword{"elect", read_elect},
    keyword{"expect", read_expectation},
    keyword{"heal", [](reader&) -> action { return heal{}; }},
    keyword{"keep", read_keep},
    keyword{"pause", [](reader& in) { return read_process_change(process_change::pause, in); }},
    keyword{"promote", [](reader& in) { return read_member_change(member_role::voter, in); }},
    keyword{"propose", read_propose},
    keyword{"remove", [](reader& in) { return read_member_change(member_role::none, in); }},
    keyword{"replay", [](reader& in) -> action { return replay{in.text("a name")}; }},
    keyword{"reset",
            [](reader& in) -> action {
              in.require("counters");
              return reset_counters{};
            }},
    keyword{"restart", [](reader& in) { return read_process_change(process_change::restart, in); }},
    keyword{"resume", [](reader& in) { return read_process_change(process_change::resume, in); }},
    keyword{"run", [](reader& in) -> action { return run{in.time("a duration")}; }},
    keyword{"storage", read_storage},
    keyword{"timeout", [](reader& in) -> action { return fire_timeout{in.replicas()}; }},
    keyword{"transfer", read_transfer},
    keyword{"wait", [](reader& in) -> action { return wait{in.time("a duration")}; }},
    keyword{"wipe", [](reader& in) { return read_process_change(process_change::wipe, in); }},
};

std::string trimmed(std::string_view line) {
  const auto first = line.find_first_not_of(" \t\r");
  if (first == line.npos)
    return "";
  return std::string(line.substr(first, line.find_last_not_of(" \t\r") - first + 1));
}

/// Builds a drill line by line.
class parser {
 public:
  explicit parser(const std::string& file_name) { drill_.file_name = file_name; }

  void parse_line(std::string_view line) {
    ++line_;
    parse_title(line);
    check_text(line);
    reader in(line, location(), drill_.setup.replicas);
    if (in.done())
      return;
    const auto keyword = in.word("a statement");
    if (keyword == "start")
      start(in);
    else if (drill_.setup.replicas == 0)
      in.throw_error(fmt::format("{} before \"start N replicas\"", quote(keyword)));
    else if (!parse_setup_line(keyword, in))
      parse_statement(keyword, in, trimmed(line));
    in.finish();
  }

  parsed_drill finish() {
    if (drill_.setup.replicas == 0)
      throw_error(location(), "missing \"start N replicas\"");
    check_setup(drill_.setup, drill_.file_name, start_line_);
    check_names();
    return std::move(drill_);
  }

 private:
  source_position location() const { return {drill_.file_name, std::max<std::size_t>(line_, 1)}; }

  void parse_title(std::string_view line) {
    const auto text = trimmed(line);
    if (drill_.title.empty() && text.starts_with('#'))
      drill_.title = trimmed(std::string_view(text).substr(1));
  }

  void check_text(std::string_view line) const {
    const auto bad = std::find_if(line.begin(), line.end(), [](char ch) {
      const auto byte = static_cast<unsigned char>(ch);
      return (byte < 0x20 && ch != '\t' && ch != '\r') || byte == 0x7F;
    });
    if (bad != line.end())
      throw_error(location(), fmt::format("invalid byte 0x{:02x} in column {}",
                                          static_cast<unsigned char>(*bad), bad - line.begin() + 1));
    if (!is_utf8(line))
      throw_error(location(), "invalid UTF-8");
  }

  void start(reader& in) {
    if (drill_.setup.replicas != 0)
      in.throw_error(fmt::format("line {} already started the replicas", start_line_));
    start_line_ = line_;
    drill_.setup.replicas = in.number("the replica count", 1, max_replicas);
    drill_.setup.logs.resize(drill_.setup.replicas);
    if (!in.accept("replica"))
      in.require("replicas");
  }

  bool parse_setup_line(const std::string& keyword, reader& in) {
    auto changed = drill_.setup;
    if (!read_setup_line(keyword, in, changed))
      return false;
    if (!drill_.statements.empty())
      in.throw_error(fmt::format("{} must precede the first statement on line {}", quote(keyword),
                                 drill_.statements.front().line));
    drill_.setup = std::move(changed);
    return true;
  }

  void parse_statement(const std::string& keyword, reader& in, std::string text) {
    const auto found = std::find_if(keywords.begin(), keywords.end(),
                                    [&](const auto& candidate) { return candidate.name == keyword; });
    if (found == keywords.end()) {
      std::string known;
      for (const auto& candidate : keywords)
        known += fmt::format("{}, ", candidate.name);
      in.throw_error(fmt::format("unknown statement {}; expected one of: {}or a setup keyword: {}",
                                 quote(keyword), known, setup_keywords()));
    }
    drill_.statements.push_back({line_, std::move(text), found->read(in)});
  }

  /// Checks that saved messages and clients are defined before they are used.
  void check_names() const {
    std::set<std::string> kept;
    std::set<std::string> clients;
    for (const auto& entry : drill_.setup.entries)
      clients.insert(entry.client);
    const auto check = [this](const std::set<std::string>& names, const std::string& name, std::size_t line,
                              std::string_view what) {
      if (!names.contains(name))
        throw_error({drill_.file_name, line}, fmt::format("{} {} yet", what, quote(name)));
    };
    for (const auto& stmt : drill_.statements) {
      if (const auto* step = std::get_if<keep>(&stmt.action))
        kept.insert(step->name);
      if (const auto* step = std::get_if<send_request>(&stmt.action))
        clients.insert(step->client);
      if (const auto* step = std::get_if<replay>(&stmt.action))
        check(kept, step->name, stmt.line, "no messages kept as");
      if (const auto* step = std::get_if<retry_request>(&stmt.action))
        check(clients, step->client, stmt.line, "no request from client");
      if (const auto* step = std::get_if<expect_reply>(&stmt.action))
        check(clients, step->client, stmt.line, "no request from client");
      if (const auto* step = std::get_if<expect_reply_count>(&stmt.action))
        check(clients, step->client, stmt.line, "no request from client");
    }
  }

  parsed_drill drill_;
  std::size_t line_ = 0;
  std::size_t start_line_ = 0;
};

std::string read_file(const std::string& path) {
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored))
    throw parse_error(fmt::format("{}: is a directory", path));
  std::ifstream file(path, std::ios::binary);
  if (!file)
    throw parse_error(fmt::format("{}: {}", path, std::strerror(errno)));
  std::string text(max_file_bytes + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > max_file_bytes)
    throw parse_error(fmt::format("{}: file exceeds {} bytes", path, max_file_bytes));
  return text;
}

} // namespace

std::string format_ids(const std::vector<replica_id>& ids) {
  std::string text;
  for (auto id : ids)
    text += fmt::format("{}{}", text.empty() ? "" : " ", number_of(id));
  return text;
}

// ---- shared operands

std::vector<replica_id> reader::all_replicas() const {
  std::vector<replica_id> all;
  for (std::size_t i = 0; i < replicas_; ++i)
    all.push_back({static_cast<std::uint16_t>(i)});
  return all;
}

replica_id reader::replica() {
  const auto value = number("a replica number", 0, UINT64_MAX);
  if (value < 1 || value > replicas_)
    throw_error(fmt::format("there is no replica {}: they are numbered from 1 to {}", value, replicas_));
  return {static_cast<std::uint16_t>(value - 1)};
}

std::vector<replica_id> reader::replicas() {
  if (accept("all"))
    return all_replicas();
  std::set<replica_id> found;
  do {
    const auto first = replica();
    const auto last = accept("..") ? replica() : first;
    if (last < first)
      throw_error(fmt::format("empty range {}..{}", number_of(first), number_of(last)));
    for (auto i = first.value; i <= last.value; ++i)
      found.insert({i});
    accept("and");
  } while (next_is_number());
  return {found.begin(), found.end()};
}

message_filter reader::read_simple_filter() {
  drills::message_filter filter;
  if (accept("oldest"))
    filter.pick = pick_mode::oldest;
  else if (accept("newest"))
    filter.pick = pick_mode::newest;
  if (!accept("all"))
    do {
      filter.types.push_back(one_of(message_types(), "message type"));
      accept("and");
    } while (!done() && !next_is("from") && !next_is("to") && !next_is("with") && !next_is("except") &&
             !next_is("as") && !next_is("in") && !next_is("sent") && !next_is("backwards"));
  if (accept("from"))
    filter.from = replicas();
  if (accept("to"))
    filter.to = replicas();
  if (accept("with"))
    do {
      const auto name = word("a field");
      if (!is_field(name))
        throw_error(fmt::format("no message has a field {}", quote(name)));
      filter.conditions.push_back({name, accept("yes")  ? 1
                                         : accept("no") ? 0
                                                        : number("a field's value", 0, UINT64_MAX)});
      accept("and");
    } while (!done() && !next_is("except") && !next_is("as") && !next_is("in") && !next_is("sent") &&
             !next_is("backwards"));
  return filter;
}

message_filter reader::read_filter() {
  auto filter = read_simple_filter();
  while (accept("except"))
    filter.exclusions.push_back(read_simple_filter());
  return filter;
}

// ---- entry points

parsed_drill parse(std::string_view text, const std::string& file_name) {
  parser builder(file_name);
  while (!text.empty()) {
    const auto end = std::min(text.find('\n'), text.size());
    builder.parse_line(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return builder.finish();
}

parsed_drill load(const std::string& path) { return parse(read_file(path), path); }

} // namespace troupe::testkit::drills
