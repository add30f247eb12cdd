#include "testkit/cluster/drills/parser.hpp"

#include "protocol/utf8.hpp"

#include <algorithm>
#include <array>

namespace troupe::testkit::drills {

namespace {

constexpr std::uint64_t max_events = 1'000'000;
constexpr std::uint64_t max_proposals = 10'000;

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

cut read_links(reader& in) {
  auto from = in.replicas();
  const bool both_ways = in.accept("from");
  return {std::move(from), (both_ways ? in : in.require("to")).replicas(), both_ways};
}

action read_transfer(reader& in) {
  return transfer{in.require("from").replica(), in.require("to").replica()};
}

/// `add 4 at 1`, `add 4 as learner at 1`
action read_add(reader& in) {
  auto ids = in.replicas();
  const bool is_learner = in.accept("as");
  if (is_learner && !in.accept("learners"))
    in.require("learner");
  return change_members{std::move(ids), is_learner ? member_role::learner : member_role::voter,
                        in.require("at").replica()};
}

action read_member_change(member_role role, reader& in) {
  return change_members{in.replicas(), role, in.require("at").replica()};
}

action read_storage(reader& in) {
  auto ids = in.replicas();
  if (in.accept("fails") || in.accept("fail"))
    return fail_storage{std::move(ids)};
  if (!in.accept("take"))
    in.require("takes");
  return slow_storage{std::move(ids), in.time("a duration")};
}

action read_advance(reader& in) { return advance{in.replicas(), in.require("by").time("a duration")}; }

action read_deliver(reader& in) {
  auto messages = in.read_filter();
  const bool in_flight_only = in.accept("in");
  if (in_flight_only)
    in.require("flight");
  return deliver{std::move(messages), in_flight_only, in.accept("backwards")};
}

action read_keep(reader& in) { return keep{in.read_filter(), in.require("as").text("a name")}; }

action read_propose(reader& in) {
  const auto count = in.next_is_number() ? in.number("a count", 1, max_proposals) : 1;
  return propose{count, in.require("at").replica()};
}

action read_request(command request, reader& in) {
  return await_request{std::move(request), in.accept("at") ? std::optional(in.replica()) : std::nullopt};
}

action read_put(reader& in) {
  return read_request({"SET", in.text("a key"), in.require("=").text("a value")}, in);
}

action read_action(const std::string& name, reader& in);

/// `first 2 rounds of elect 3`
action read_first_rounds(reader& in) {
  in.read_round_limit();
  const auto name = in.word("a statement");
  if (name == "first" || name == "expect")
    in.throw_error(fmt::format("{} has no rounds", quote(name)));
  return read_action(name, in);
}

constexpr std::array keywords{
    keyword{"add", read_add},
    keyword{"advance", read_advance},
    keyword{"campaign", [](reader& in) -> action { return campaign{in.replica()}; }},
    keyword{"client", read_client},
    keyword{"crash", [](reader& in) { return read_process_change(process_change::crash, in); }},
    keyword{"cut", [](reader& in) -> action { return read_links(in); }},
    keyword{"deliver", read_deliver},
    keyword{"demote", [](reader& in) { return read_member_change(member_role::learner, in); }},
    keyword{"drop", [](reader& in) -> action { return drop{in.read_filter()}; }},
    keyword{"duplicate", [](reader& in) -> action { return duplicate{in.read_filter()}; }},
    keyword{"elect", read_elect},
    keyword{"expect", read_expectation},
    keyword{"first", read_first_rounds},
    keyword{"get",
            [](reader& in) {
              return read_request({"GET", in.text("a key")}, in);
            }},
    keyword{"heal", [](reader& in) -> action { return in.done() ? heal{} : heal{read_links(in)}; }},
    keyword{"keep", read_keep},
    keyword{"pause", [](reader& in) { return read_process_change(process_change::pause, in); }},
    keyword{"promote", [](reader& in) { return read_member_change(member_role::voter, in); }},
    keyword{"propose", read_propose},
    keyword{"put", read_put},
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
    keyword{"step",
            [](reader& in) -> action {
              return next_events{in.done() ? 1 : in.number("a count", 1, max_events)};
            }},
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

action read_action(const std::string& name, reader& in) {
  const auto found = std::ranges::find(keywords, name, &keyword::name);
  if (found != keywords.end())
    return found->read(in);
  in.throw_error(fmt::format("unknown statement {}; expected one of: {}, or a setup keyword: {}", quote(name),
                             fmt::join(names_in(keywords), ", "), fmt::join(setup_keywords(), ", ")));
}

} // namespace

void parser::parse_line(std::string_view line) {
  ++line_;
  if (bytes_ + line.size() > drill_file.max_bytes())
    throw_error(location(), fmt::format("the drill exceeds {} bytes", drill_file.max_bytes()));
  bytes_ += line.size() + 1;
  parse_title(line);
  check_text(line);
  reader in(line, location(), drill_.setup.replicas);
  if (in.done())
    return;
  const auto name = in.word("a statement");
  if (name == "start")
    start(in);
  else if (drill_.setup.replicas == 0)
    in.throw_error(fmt::format("{} before \"start N replicas\"", quote(name)));
  else if (!parse_setup_line(name, in))
    check_names(drill_.statements.emplace_back(
        statement{line_, trimmed(line), read_action(name, in), in.has_read_leader(), in.max_rounds()}));
  in.finish();
}

void parser::check_setup() const {
  if (drill_.setup.replicas == 0)
    throw_error(location(), "missing \"start N replicas\"");
  drills::check_setup(drill_.setup, drill_.file_name, start_line_);
}

void parser::parse_title(std::string_view line) {
  const auto text = trimmed(line);
  if (drill_.title.empty() && text.starts_with('#'))
    drill_.title = trimmed(std::string_view(text).substr(1));
}

void parser::check_text(std::string_view line) const {
  const auto bad = std::ranges::find_if(line, [](char ch) {
    const auto byte = static_cast<unsigned char>(ch);
    return (byte < 0x20 && ch != '\t' && ch != '\r') || byte == 0x7F;
  });
  if (bad != line.end())
    throw_error(location(), fmt::format("invalid byte 0x{:02x} in column {}",
                                        static_cast<unsigned char>(*bad), bad - line.begin() + 1));
  if (!is_utf8(line))
    throw_error(location(), "invalid UTF-8");
}

void parser::start(reader& in) {
  if (drill_.setup.replicas != 0)
    in.throw_error(fmt::format("line {} already started the replicas", start_line_));
  start_line_ = line_;
  drill_.setup.replicas = in.number("the replica count", 1, max_replicas);
  drill_.setup.logs.resize(drill_.setup.replicas);
  if (!in.accept("replica"))
    in.require("replicas");
}

bool parser::parse_setup_line(const std::string& name, reader& in) {
  if (!read_setup_line(name, in, drill_.setup))
    return false;
  if (!drill_.statements.empty())
    in.throw_error(fmt::format("{} must precede the first statement on line {}", quote(name),
                               drill_.statements.front().line));
  if (in.has_read_leader())
    in.throw_error("the setup has no leader yet");
  if (name == "entry")
    client_names_.insert(drill_.setup.entries.back().client);
  return true;
}

/// Checks that saved messages and clients are defined before they are used.
void parser::check_names(const statement& stmt) {
  const auto check = [this](const std::set<std::string>& names, const std::string& name,
                            std::string_view what) {
    if (!names.contains(name))
      throw_error(location(), fmt::format("{} {} yet", what, quote(name)));
  };
  if (const auto* step = std::get_if<keep>(&stmt.action))
    kept_names_.insert(step->name);
  if (const auto* step = std::get_if<send_request>(&stmt.action))
    client_names_.insert(step->client);
  if (std::holds_alternative<await_request>(stmt.action))
    client_names_.insert(await_request::client);
  if (const auto* step = std::get_if<replay>(&stmt.action))
    check(kept_names_, step->name, "no messages kept as");
  if (const auto* step = std::get_if<retry_request>(&stmt.action))
    check(client_names_, step->client, "no request from client");
  if (const auto* step = std::get_if<expect_reply>(&stmt.action))
    check(client_names_, step->client, "no request from client");
  if (const auto* step = std::get_if<expect_reply_count>(&stmt.action))
    check(client_names_, step->client, "no request from client");
}

std::string format_ids(const std::vector<replica_id>& ids) {
  return fmt::to_string(fmt::join(ids | std::views::transform(number_of), " "));
}

// ---- entry points

parsed_drill parse(std::string_view text, const std::string& file_name) {
  parser builder(file_name);
  while (!text.empty()) {
    const auto end = std::min(text.find('\n'), text.size());
    builder.parse_line(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  builder.check_setup();
  return builder.drill();
}

action with_leader(const statement& stmt, std::size_t replicas, replica_id leader) {
  reader in(stmt.text, {"line", stmt.line}, replicas, leader);
  return read_action(in.word("a statement"), in);
}

std::string first_rounds_of(const statement& stmt, std::uint64_t rounds) {
  const auto whole = stmt.max_rounds == 0 ? stmt.text : trimmed(stmt.text.substr(stmt.text.find("of") + 2));
  return fmt::format("first {} round{} of {}", rounds, rounds == 1 ? "" : "s", whole);
}

parsed_drill load(const std::string& path) try {
  return parse(disk::read_file(path, drill_file), path);
} catch (const disk::input_error& error) {
  throw parse_error(error.what());
}

} // namespace troupe::testkit::drills
