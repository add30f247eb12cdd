// Parses and validates the setup lines between `start` and the first statement.

#include "store/commands.hpp"
#include "testkit/cluster/scenarios/parser.hpp"

#include <algorithm>
#include <array>
#include <set>
#include <type_traits>

namespace troupe::script {

namespace {

constexpr std::size_t most_entries = 10'000;
constexpr std::uint64_t highest_term = 1'000'000'000;
constexpr std::uint64_t most_bytes = 1 << 30;

/// Parses `1 2: VALUE`. `parse_value` returns a setter, which is applied to each listed replica's log.
template <class Say>
void say_of_logs(reader& r, setup& into, Say say) {
  const auto ids = r.replicas();
  r.require(":");
  const auto read = say();
  for (auto id : ids) {
    read(into.logs[id.value]);
    into.logs[id.value].line = r.where().line;
  }
}

void read_log(reader& r, setup& into) {
  say_of_logs(r, into, [&] {
    std::vector<std::uint64_t> terms;
    while (!r.done()) {
      terms.push_back(r.number("an entry's term", 1, highest_term));
      if (terms.size() > 1 && terms.back() < terms[terms.size() - 2])
        r.complain(fmt::format("log terms must not decrease, but {} follows {}", terms.back(),
                               terms[terms.size() - 2]));
      if (terms.size() > most_entries)
        r.complain(fmt::format("a log of more than {} entries", most_entries));
    }
    return [terms](given_log& l) { l.terms = terms; };
  });
}

void read_term(reader& r, setup& into) {
  say_of_logs(r, into,
              [&] { return [term = r.number("a term", 0, highest_term)](given_log& l) { l.term = term; }; });
}

void read_vote(reader& r, setup& into) {
  say_of_logs(r, into, [&] { return [candidate = r.replica()](given_log& l) { l.voted_for = candidate; }; });
}

void read_commit(reader& r, setup& into) {
  say_of_logs(r, into, [&] {
    return [index = r.number("an index", 0, most_entries)](given_log& l) { l.commit = index; };
  });
}

void read_snapshot(reader& r, setup& into) {
  say_of_logs(r, into, [&] {
    return [index = r.number("an index", 0, most_entries)](given_log& l) { l.snapshot = index; };
  });
}

/// `entry 3 of term 2: client A puts x=1`
void read_entry(reader& r, setup& into) {
  given_entry e;
  e.line = r.where().line;
  e.index = r.number("an entry's index", 1, most_entries);
  r.require("of");
  r.require("term");
  e.term = r.number("an entry's term", 1, highest_term);
  r.require(":");
  r.require("client");
  e.client = r.word("a client name");
  e.write = read_command(r);
  if (kv::find_command(e.write.words())->access == kv::access::reads)
    r.complain("a log entry cannot be a read-only command");
  into.entries.push_back(std::move(e));
}

bool read_yes_or_no(reader& r) {
  if (r.accept("yes"))
    return true;
  r.require("no");
  return false;
}

void read_option(reader& r, setup& into) {
  static constexpr std::array names{"election_timeout",
                                    "heartbeat",
                                    "lease",
                                    "retry",
                                    "commit_notice",
                                    "startup_delay",
                                    "leader_contact_timeout",
                                    "snapshot_after",
                                    "one_entry_per_append"};
  const std::string_view name = names[r.one_of(names, "option")];
  if (name == "election_timeout") {
    into.raft.election_timeout_min = r.time("the minimum election timeout");
    r.require("..");
    into.raft.election_timeout_max = r.time("the maximum election timeout");
  } else if (name == "heartbeat") {
    into.raft.heartbeat_interval = r.time("the heartbeat interval");
    // By default, nothing is retransmitted before the next heartbeat.
    into.raft.retry_min = into.raft.heartbeat_interval;
  } else if (name == "lease") {
    into.raft.lease = r.time("the lease");
  } else if (name == "retry") {
    into.raft.retry_min = r.time("the minimum retry interval");
  } else if (name == "commit_notice") {
    into.raft.commit_notice_delay = r.time("the commit notice delay");
  } else if (name == "startup_delay") {
    into.raft.start_quiet = r.time("the startup election delay");
  } else if (name == "leader_contact_timeout") {
    into.router.leader_silence = r.time("the leader contact timeout");
  } else if (name == "snapshot_after") {
    into.router.snapshot_after_bytes = r.number("a size in bytes", 0, most_bytes);
  } else if (name == "one_entry_per_append") {
    into.one_entry_per_append = read_yes_or_no(r);
  }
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
  std::string_view keyword;
  void (*read)(reader&, setup&);
};

constexpr std::array setup_lines{
    setup_line{"commit", read_commit},
    setup_line{"entry", read_entry},
    setup_line{"learners", [](reader& r, setup& into) { into.learners = r.replicas(); }},
    setup_line{"log", read_log},
    setup_line{"seed", [](reader& r, setup& into) { into.seed = r.number("a seed", 0, UINT64_MAX); }},
    setup_line{"set", read_option},
    setup_line{"snapshot", read_snapshot},
    setup_line{"term", read_term},
    setup_line{"vote", read_vote},
    setup_line{"voters", [](reader& r, setup& into) { into.voters = r.replicas(); }},
};

// ---- validation

void check_log(const setup& s, std::size_t number, const std::string& origin) {
  const auto& l = s.logs[number - 1];
  const place where{origin, l.line};
  const auto last_term = l.terms.empty() ? 0 : l.terms.back();
  if (l.term.value_or(last_term) < last_term)
    complain(where, fmt::format("the log of {} ends in term {}, beyond its current term {}", number,
                                last_term, *l.term));
  if (l.voted_for != nobody && l.term.value_or(last_term) == 0)
    complain(where, fmt::format("{} has voted in term 0, in which there is no election", number));
  if (l.committed() > l.terms.size())
    complain(where, fmt::format("the log of {} has {} entries, of which {} cannot be committed", number,
                                l.terms.size(), l.committed()));
  // Committed entries must be on a majority, or a leader could be elected without them (section 5.4.3).
  const auto voters = members_of(s).voters;
  for (std::size_t i = 0; i < l.committed(); ++i) {
    const auto holders = std::count_if(voters.begin(), voters.end(), [&](replica_id v) {
      const auto& terms = s.logs[v.value].terms;
      return terms.size() > i && terms[i] == l.terms[i];
    });
    if (static_cast<std::size_t>(holders) <= voters.size() / 2)
      complain(where, fmt::format("entry {} of {} cannot be committed: {} of {} voters hold it", i + 1,
                                  number, holders, voters.size()));
  }
}

void check_members(const setup& s, const place& where) {
  const auto members = members_of(s);
  if (members.voters.empty())
    complain(where, "at least one voter is required");
  for (auto id : members.learners)
    if (members.is_voter(id))
      complain(where, fmt::format("{} is both a voter and a learner", number_of(id)));
}

void check_entries(const setup& s, const std::string& origin) {
  std::set<std::pair<std::uint64_t, std::uint64_t>> known;
  for (const auto& e : s.entries) {
    const bool exists = std::any_of(s.logs.begin(), s.logs.end(), [&e](const given_log& l) {
      return l.terms.size() >= e.index && l.terms[e.index - 1] == e.term;
    });
    if (!exists)
      complain({origin, e.line}, fmt::format("no log has an entry {} of term {}", e.index, e.term));
    if (!known.emplace(e.index, e.term).second)
      complain({origin, e.line}, fmt::format("entry {} of term {} is defined twice", e.index, e.term));
  }
}

} // namespace

raft::options quiet_options() {
  raft::options o;
  o.lease = duration::zero();
  o.commit_notice_delay = duration::zero();
  o.retry_min = o.heartbeat_interval;
  return o;
}

raft::configuration members_of(const setup& s) {
  raft::configuration c{s.voters.value_or(std::vector<replica_id>{}), s.learners};
  for (std::size_t i = 0; !s.voters && i < s.replicas; ++i)
    if (const replica_id id{static_cast<std::uint16_t>(i)}; !c.is_learner(id))
      c.voters.push_back(id);
  return c;
}

std::string setup_keywords() {
  std::string all;
  for (const auto& l : setup_lines)
    all += fmt::format("{}{}", all.empty() ? "" : ", ", l.keyword);
  return all;
}

bool read_setup_line(const std::string& keyword, reader& r, setup& into) {
  const auto found = std::find_if(setup_lines.begin(), setup_lines.end(),
                                  [&](const setup_line& l) { return l.keyword == keyword; });
  if (found == setup_lines.end())
    return false;
  found->read(r, into);
  return true;
}

void check_setup(const setup& s, const std::string& origin, std::size_t start_line) {
  const place start{origin, start_line};
  if (const auto fault = raft::find_fault(s.raft))
    complain(start, fmt::format("invalid options: {}", *fault));
  check_members(s, start);
  for (std::size_t i = 0; i < s.logs.size(); ++i)
    for (std::size_t j = 0; j < i; ++j)
      if (const auto index = find_mismatch(s.logs[j].terms, s.logs[i].terms))
        complain({origin, std::max(s.logs[i].line, s.logs[j].line)},
                 fmt::format("log matching is violated by the logs of {} and {}: they differ at index {} but "
                             "share a later entry",
                             j + 1, i + 1, index));
  for (std::size_t number = 1; number <= s.logs.size(); ++number)
    check_log(s, number, origin);
  check_entries(s, origin);
}

} // namespace troupe::script
