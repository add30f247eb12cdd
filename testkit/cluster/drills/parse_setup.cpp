// Parses and validates the setup lines between `start` and the first statement.

#include "testkit/cluster/drills/parser.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <set>

namespace troupe::testkit::drills {

namespace {

constexpr std::size_t max_entries = 10'000;
constexpr std::uint64_t max_term = 1'000'000'000;
constexpr std::uint64_t max_bytes = 1 << 30;

/// Parses `1 2: VALUE`, and gives that value to each listed replica's log.
template <auto field, auto read_value>
void read_for_logs(reader& in, setup& config) {
  const auto ids = in.replicas();
  if (in.has_read_leader())
    in.throw_error("the setup has no leader yet");
  const auto value = std::invoke(read_value, in.require(":"));
  for (auto id : ids) {
    config.logs[id.value].*field = value;
    config.logs[id.value].line = in.where().line;
  }
}

std::vector<std::uint64_t> read_log(reader& in) {
  std::vector<std::uint64_t> terms;
  while (!in.done()) {
    const auto term = in.number("an entry's term", 1, max_term);
    if (!terms.empty() && term < terms.back())
      in.throw_error(fmt::format("log terms must not decrease, but {} follows {}", term, terms.back()));
    terms.push_back(term);
    if (terms.size() > max_entries)
      in.throw_error(fmt::format("a log of more than {} entries", max_entries));
  }
  return terms;
}

std::uint64_t read_term(reader& in) { return in.number("a term", 0, max_term); }
std::uint64_t read_index(reader& in) { return in.number("an index", 0, max_entries); }

/// `entry 3 of term 2: client A puts x=1`
void read_entry(reader& in, setup& config) {
  initial_entry entry{.index = in.number("an entry's index", 1, max_entries),
                      .term = in.require("of").require("term").number("an entry's term", 1, max_term),
                      .client = in.require(":").require("client").word("a client name"),
                      .write = read_command(in),
                      .line = in.where().line};
  if (entry.write[0] == "GET")
    in.throw_error("a log entry cannot be a read-only command");
  config.entries.push_back(std::move(entry));
}

bool read_yes_or_no(reader& in) {
  if (in.accept("yes"))
    return true;
  in.require("no");
  return false;
}

raft::replication_mode read_replication(reader& in) {
  using enum raft::replication_mode;
  return in.one_of({"quorum", "all"}, "policy") == 0 ? minimal_quorum : all_followers;
}

void read_option(reader& in, setup& config) {
  auto& raft = config.raft;
  auto& router = config.router;
  const auto read_election_timeout = [&] {
    raft.election_timeout_min = in.time("the minimum election timeout");
    raft.election_timeout_max = in.require("..").time("the maximum election timeout");
  };
  const struct {
    std::string_view name;
    std::function<void()> read;
  } options[] = {
      {"election_timeout", read_election_timeout},
      // By default, nothing is retransmitted before the next heartbeat.
      {"heartbeat", [&] { raft.retry_min = raft.heartbeat_interval = in.time("the heartbeat interval"); }},
      {"lease", [&] { raft.lease = in.time("the lease"); }},
      {"retry", [&] { raft.retry_min = in.time("the minimum retry interval"); }},
      {"commit_notice", [&] { raft.commit_notice_delay = in.time("the commit notice delay"); }},
      {"startup_delay", [&] { raft.startup_delay = in.time("the startup election delay"); }},
      {"leader_contact_timeout",
       [&] { router.leader_contact_timeout = in.time("the leader contact timeout"); }},
      {"snapshot_after", [&] { router.snapshot_after_bytes = in.number("a size in bytes", 0, max_bytes); }},
      {"one_entry_per_append", [&] { config.one_entry_per_append = read_yes_or_no(in); }},
      {"replication", [&] { raft.replication = read_replication(in); }}};
  options[in.one_of(names_in(options), "option")].read();
}

/// Log Matching: logs that share an entry must be identical up to it. Returns the first index that violates
/// this, or 0.
std::size_t find_mismatch(const std::vector<std::uint64_t>& a, const std::vector<std::uint64_t>& b) {
  std::size_t different = 0;
  for (std::size_t i = 0; i < std::min(a.size(), b.size()); ++i) {
    if (a[i] != b[i] && different == 0)
      different = i + 1;
    if (a[i] == b[i] && different != 0)
      return different;
  }
  return 0;
}

struct setup_line {
  std::string_view name;
  void (*read)(reader&, setup&);
};

constexpr std::array setup_lines{
    setup_line{"commit", read_for_logs<&initial_log::commit, read_index>},
    setup_line{"entry", read_entry},
    setup_line{"learners", [](reader& in, setup& config) { config.learners = in.replicas(); }},
    setup_line{"log", read_for_logs<&initial_log::terms, read_log>},
    setup_line{"seed", [](reader& in, setup& config) { config.seed = in.number("a seed", 0, UINT64_MAX); }},
    setup_line{"set", read_option},
    setup_line{"snapshot", read_for_logs<&initial_log::snapshot, read_index>},
    setup_line{"term", read_for_logs<&initial_log::term, read_term>},
    setup_line{"vote", read_for_logs<&initial_log::voted_for, &reader::replica>},
    setup_line{"voters", [](reader& in, setup& config) { config.voters = in.replicas(); }},
};

// ---- validation

void check_log(const setup& config, std::size_t number, const std::string& file_name) {
  const auto& log = config.logs[number - 1];
  const source_position where{file_name, log.line};
  const auto last_term = log.terms.empty() ? 0 : log.terms.back();
  if (log.term.value_or(last_term) < last_term)
    throw_error(where, fmt::format("the log of {} ends in term {}, beyond its current term {}", number,
                                   last_term, *log.term));
  if (log.voted_for != no_replica && log.term.value_or(last_term) == 0)
    throw_error(where, fmt::format("{} has voted in term 0, in which there is no election", number));
  if (log.committed() > log.terms.size())
    throw_error(where, fmt::format("the log of {} has {} entries, of which {} cannot be committed", number,
                                   log.terms.size(), log.committed()));
  // Committed entries must be on a majority, or a leader could be elected without them (section 5.4.3).
  const auto voters = members_of(config).voters;
  for (std::size_t i = 0; i < log.committed(); ++i) {
    const auto holders = std::ranges::count_if(voters, [&](replica_id voter) {
      const auto& terms = config.logs[voter.value].terms;
      return terms.size() > i && terms[i] == log.terms[i];
    });
    if (static_cast<std::size_t>(holders) <= voters.size() / 2)
      throw_error(where, fmt::format("entry {} of {} cannot be committed: {} of {} voters hold it", i + 1,
                                     number, holders, voters.size()));
  }
}

void check_members(const setup& config, const source_position& where) {
  const auto members = members_of(config);
  if (members.voters.empty())
    throw_error(where, "at least one voter is required");
  for (auto id : members.learners)
    if (members.is_voter(id))
      throw_error(where, fmt::format("{} is both a voter and a learner", number_of(id)));
}

void check_entries(const setup& config, const std::string& file_name) {
  std::set<std::pair<std::uint64_t, std::uint64_t>> known;
  for (const auto& entry : config.entries) {
    const bool exists = std::ranges::any_of(config.logs, [&entry](const initial_log& log) {
      return log.terms.size() >= entry.index && log.terms[entry.index - 1] == entry.term;
    });
    if (!exists)
      throw_error({file_name, entry.line},
                  fmt::format("no log has an entry {} of term {}", entry.index, entry.term));
    if (!known.emplace(entry.index, entry.term).second)
      throw_error({file_name, entry.line},
                  fmt::format("entry {} of term {} is defined twice", entry.index, entry.term));
  }
}

} // namespace

raft::options default_raft_options() {
  raft::options options;
  options.lease = duration::zero();
  options.commit_notice_delay = duration::zero();
  options.retry_min = options.heartbeat_interval;
  return options;
}

raft::configuration members_of(const setup& config) {
  raft::configuration members{config.voters.value_or(std::vector<replica_id>{}), config.learners};
  for (std::size_t i = 0; !config.voters && i < config.replicas; ++i)
    if (const replica_id id{static_cast<std::uint16_t>(i)}; !members.is_learner(id))
      members.voters.push_back(id);
  return members;
}

std::vector<std::string_view> setup_keywords() { return names_in(setup_lines); }

bool read_setup_line(const std::string& name, reader& in, setup& config) {
  const auto found = std::ranges::find(setup_lines, name, &setup_line::name);
  if (found == setup_lines.end())
    return false;
  found->read(in, config);
  return true;
}

void check_setup(const setup& config, const std::string& file_name, std::size_t start_line) {
  const source_position start{file_name, start_line};
  if (const auto valid = raft::validate_options(config.raft); !valid)
    throw_error(start, fmt::format("invalid options: {}", valid.error()));
  check_members(config, start);
  for (std::size_t i = 0; i < config.logs.size(); ++i)
    for (std::size_t j = 0; j < i; ++j)
      if (const auto index = find_mismatch(config.logs[j].terms, config.logs[i].terms))
        throw_error(
            {file_name, std::max(config.logs[i].line, config.logs[j].line)},
            fmt::format("log matching is violated by the logs of {} and {}: they differ at index {} but "
                        "share a later entry",
                        j + 1, i + 1, index));
  for (std::size_t number = 1; number <= config.logs.size(); ++number)
    check_log(config, number, file_name);
  check_entries(config, file_name);
}

} // namespace troupe::testkit::drills
