// Validates the ShiViz export by parsing it as ShiViz does, with the regex on its first line.

#include "test/app/trace/export_support.hpp"

#include <doctest/doctest.h>
#include <map>
#include <regex>
#include <set>

using namespace troupe;
using namespace troupe::test;

namespace {

using vector_clock = std::map<std::string, std::uint64_t>;

struct event {
  std::string host;
  vector_clock clock;
  std::string text;
};

std::vector<std::string> lines_of(const std::string& text) {
  std::vector<std::string> lines;
  std::size_t begin = 0;
  for (auto end = text.find('\n'); end != text.npos; begin = end + 1, end = text.find('\n', begin))
    lines.push_back(text.substr(begin, end - begin));
  CHECK(begin == text.size());
  return lines;
}

/// std::regex has no named groups and requires escaped braces.
std::regex expression_of(std::string line) {
  for (const auto* name : {"?<host>", "?<clock>", "?<event>"}) {
    REQUIRE(line.find(name) != line.npos);
    line.erase(line.find(name), std::string(name).size());
  }
  return std::regex(std::regex_replace(line, std::regex("[{}]"), "\\$&"));
}

vector_clock clock_of(const std::string& json) {
  vector_clock clock;
  const auto document = parse_json(json);
  REQUIRE(document.IsObject());
  bool valid = true; // a single assertion, because each CHECK is slow
  for (const auto& item : document.GetObject()) {
    valid = valid && item.value.IsUint64() && item.value.GetUint64() > 0 &&
            clock.emplace(item.name.GetString(), item.value.GetUint64()).second;
  }
  CHECK_MESSAGE(valid, json);
  return clock;
}

std::vector<event> read_log(const std::string& text) {
  const auto lines = lines_of(text);
  REQUIRE(lines.size() > 2);
  CHECK(lines[0] == "(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)");
  CHECK(lines[1].empty()); // no delimiter between runs
  REQUIRE(lines.size() % 2 == 0);
  const auto expression = expression_of(lines[0]);
  std::vector<event> events;
  for (std::size_t i = 2; i < lines.size(); i += 2) {
    std::smatch match;
    const auto both = lines[i] + '\n' + lines[i + 1];
    REQUIRE_MESSAGE(std::regex_match(both, match, expression), both);
    events.push_back({match[1], clock_of(match[2]), match[3]});
    CHECK(!events.back().host.empty());
    CHECK(!events.back().text.empty());
  }
  return events;
}

bool covers(const vector_clock& a, const vector_clock& b) {
  return std::all_of(b.begin(), b.end(), [&](const auto& entry) {
    const auto own = a.find(entry.first);
    return own != a.end() && own->second >= entry.second;
  });
}

void merge(vector_clock& a, const vector_clock& b) {
  for (const auto& [host, ticks] : b)
    a[host] = std::max(a[host], ticks);
}

/// Applies ShiViz's rules: each host numbers its events from 1, and vector clocks are transitive.
void check_clocks(const std::vector<event>& events) {
  std::map<std::string, std::vector<vector_clock>> clocks_by_host; // each host's clocks, in event order
  bool transitive = true;
  for (const auto& entry : events) {
    auto& own = clocks_by_host[entry.host];
    REQUIRE(entry.clock.contains(entry.host));
    CHECK(entry.clock.at(entry.host) == own.size() + 1);
    if (!own.empty())
      CHECK(covers(entry.clock, own.back()));
    for (const auto& [host, ticks] : entry.clock) {
      if (host == entry.host)
        continue;
      const auto& others = clocks_by_host[host];
      transitive = transitive && ticks <= others.size() && covers(entry.clock, others[ticks - 1]);
    }
    own.push_back(entry.clock);
  }
  CHECK(transitive);
}

/// Each clock must be the merge of the host's previous clock and the cause's clock, plus one tick. This rules
/// out both missing and spurious causal edges.
void check_causes(const std::vector<event>& events, const std::vector<trace::trace_record>& records) {
  std::map<std::string, vector_clock> last;
  std::map<std::uint64_t, vector_clock> by_id;
  std::size_t at = 0;
  for (const auto& record : records) {
    if (record.event == "end")
      continue;
    REQUIRE(at < events.size());
    const auto& entry = events[at++];
    auto expected = last[entry.host];
    if (record.cause != 0) {
      REQUIRE(by_id.contains(record.cause));
      merge(expected, by_id[record.cause]);
    }
    ++expected[entry.host];
    CHECK(entry.clock == expected);
    last[entry.host] = by_id[record.id] = entry.clock;
  }
  CHECK(at == events.size());
}

std::set<std::string> hosts_of(const std::vector<event>& events) {
  std::set<std::string> hosts;
  for (const auto& entry : events)
    hosts.insert(entry.host);
  return hosts;
}

} // namespace

TEST_CASE("shiviz: every line parses and the vector clocks are correct") {
  for (const auto& run : traced_runs())
    for (const auto format : {target::shiviz, target::shiviz_actors}) {
      CAPTURE(run.name);
      const auto out = export_as(format, run.timeline);
      const auto events = read_log(out.text);
      check_clocks(events);
      check_causes(events, out.records);
    }
}

TEST_CASE("shiviz: hosts are replicas and clients, or optionally actors") {
  const auto& run = traced_runs().front();
  const auto hosts = hosts_of(read_log(export_as(target::shiviz, run.timeline).text));
  for (const auto* name : {"0000", "0004", "C000", "C007", "global"})
    CHECK_MESSAGE(hosts.contains(name), name);
  CHECK(hosts.size() == 5 + 8 + 1);
  const auto actors = hosts_of(read_log(export_as(target::shiviz_actors, run.timeline).text));
  for (const auto* name : {"0000/network", "0000/router", "0000/raft", "0000/log_store", "C000"})
    CHECK_MESSAGE(actors.contains(name), name);
  CHECK_FALSE(actors.contains("0000/"));
}

TEST_CASE("shiviz: the vector clock of a reply covers its request") {
  const auto events = read_log(export_as(target::shiviz, traced_runs().front().timeline).text);
  std::size_t replies = 0;
  for (const auto& entry : events)
    if (entry.host.starts_with("C0") && entry.text.starts_with("ok ")) {
      ++replies;
      CHECK(entry.clock.at(entry.host) > 1);
      CHECK(entry.clock.size() > 2); // the client, the leader and a follower
    }
  CHECK(replies > 250);
}
