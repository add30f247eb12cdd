#pragma once
// Runs that are written message by message.

#include "testkit/course/client_pool.hpp"
#include "testkit/diagnosis/analysis.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test::diagnosis_test {

using namespace std::chrono_literals;
using diagnosis::rule;
using process = diagnosis::process_event::kind;
using peers = std::initializer_list<int>;

/// Five replicas. A message takes 0.1 ms, and the next one is sent when it has arrived.
class written_run {
 public:
  static constexpr int client = course::first_client;

  void send(int from, int to, std::string_view type, const std::string& members) {
    const auto& bytes = texts_.emplace_back(fmt::format(R"({{"dst":"","type":"{}",{}}})", type, members));
    messages_.push_back({messages_.size() + 1,
                         {static_cast<std::uint16_t>(from)},
                         {static_cast<std::uint16_t>(to)},
                         now_,
                         now_ + 100us,
                         "sent",
                         bytes});
    now_ = now_ + 110us;
  }
  void send(int from, int to, std::string_view type, int term) {
    send(from, to, type, fmt::format(R"("term":{})", term));
  }
  void wait(duration time = 1s) { now_ = now_ + time; }
  /// Keeps the last message from arriving.
  void lose(std::string_view outcome = "lost") {
    messages_.back().arrival = never;
    messages_.back().outcome = outcome;
  }
  /// Delays the last message.
  void hold_up(duration time) { messages_.back().arrival = messages_.back().arrival + time; }
  void note(process what, int replica) {
    events_.push_back({what, {static_cast<std::uint16_t>(replica)}, now_});
  }
  void restart(int replica) { note(process::start, replica); }
  void crash(std::uint16_t replica, std::vector<std::string> output) {
    crashes_.push_back({{replica}, now_, "exited with status 1", std::move(output)});
  }

  void elect(int candidate, int term, peers voters) {
    wait();
    for (const int voter : voters) {
      send(candidate, voter, "ask", term);
      send(voter, candidate, "vote", term);
    }
  }
  void offer(int leader, int term, int follower, std::string_view value) {
    send(leader, follower, "append", fmt::format(R"("term":{},"entries":["{}"])", term, value));
  }
  void replicate(int leader, int term, peers followers, std::string_view value) {
    wait();
    for (const int follower : followers) {
      offer(leader, term, follower, value);
      send(follower, leader, "accepted", term);
    }
  }
  void put(int replica, std::string_view value) {
    send(client, replica, "put", fmt::format(R"("MID":"M{0}","key":"k","value":"{0}")", value));
  }
  void acknowledge(int replica, std::string_view value) {
    send(replica, client, "ok", fmt::format(R"("MID":"M{}")", value));
  }
  void store(int leader, int term, peers followers, std::string_view value) {
    put(leader, value);
    replicate(leader, term, followers, value);
    acknowledge(leader, value);
  }
  void ask(int replica) { send(client, replica, "get", R"("MID":"G","key":"k")"); }
  void answer(int replica, std::string_view value) {
    send(replica, client, "ok", fmt::format(R"("MID":"G","value":"{}")", value));
  }

  void read(int replica, std::string_view value) {
    ask(replica);
    answer(replica, value);
  }
  /// The replica rejects a get many times, and the client retries at once.
  void reject_in_loop(int replica, std::string_view type, std::string_view leader = "FFFF") {
    for (int attempt = 0; attempt < 12; ++attempt) {
      ask(replica);
      send(replica, client, type, fmt::format(R"("MID":"G","leader":"{}")", leader));
      now_ = messages_.back().sent;
    }
  }

  diagnosis::transcript transcript() const {
    diagnosis::transcript run(5, messages_, events_);
    run.crashes = crashes_;
    return run;
  }

  diagnosis::analysis analyze(const course::scenario& scenario = {}, course::run_stats stats = {}) const {
    auto protocol = diagnosis::parse_protocol(R"({
      "vote_request": [{"type": "ask", "term": "term", "last_index": "li", "last_term": "lt"}],
      "pre_vote_request": [{"type": "sound_out", "term": "term"}], "vote": [{"type": "vote", "term": "term"}],
      "append": [{"type": "append", "term": "term", "entries": "entries",
                  "prev_index": "pi", "prev_term": "pt", "commit_index": "c"},
                 {"type": "sync", "term": "term", "entries": "entries"}],
      "append_ack": [{"type": "accepted", "term": "term", "match_index": "m"},
                     {"type": "reply", "term": "term", "where": {"success": "true"}}],
      "append_refusal": [{"type": "refused", "term": "term"}]})",
                                              "test");
    protocol.patterns[diagnosis::role::append][0].positions[diagnosis::position::prev_index].offset =
        index_offset;
    if (!recognizes_votes)
      protocol.patterns.erase(diagnosis::role::vote);
    if (!recognizes_appends)
      protocol.patterns.erase(diagnosis::role::append);
    if (!is_recognized)
      protocol = {};
    protocol.timers = timers;
    stats.elapsed = now_.since_start;
    stats.first_failure = {failure, no_replica, "about MID G", now_, "G"};
    return diagnosis::analyze(transcript(), protocol, scenario, stats);
  }

  /// The names of the broken rules. `!` follows the proven cause of the failure, and `?` each of several.
  std::string verdict() const {
    const auto result = analyze();
    CHECK_FALSE(result.unchecked.contains(diagnosis::rule::vote_for_stale_log));
    std::string text;
    for (const auto& found : result.findings)
      text += fmt::format("{}{}{}", text.empty() ? "" : " ", describe(found.broken).name,
                          result.proven_cause() == found.broken                 ? "!"
                          : std::ranges::count(result.causes, found.broken) > 0 ? "?"
                                                                                : "");
    return text;
  }

  bool is_accused_of(rule which) const {
    course::scenario scenario;
    scenario.requests = requests;
    return analyze(scenario).find(which) != nullptr;
  }

  std::size_t requests = 0; ///< of the scenario's steady load
  bool is_recognized = true;
  bool recognizes_votes = true;
  bool recognizes_appends = true;
  int index_offset = 0; ///< of the previous index
  diagnosis::timers timers{150ms, 6s};
  course::failure_kind failure = course::failure_kind::wrong_value;

 private:
  std::vector<diagnosis::process_event> events_;
  std::vector<diagnosis::crash_event> crashes_;
  std::deque<std::string> texts_;
  std::vector<diagnosis::message> messages_;
  instant now_;
};

/// 0000 leads term 1, and all have "oldvalue".
struct first_term : written_run {
  first_term() {
    elect(0, 1, {1, 2, 3, 4});
    store(0, 1, {1, 2, 3, 4}, "oldvalue");
  }
};

/// A position in a log.
struct at {
  int term;
  int index;
};

/// A run whose messages have positions. 0000 leads term 1.
struct no_entries : written_run {
  using values = std::vector<std::string>;

  no_entries() { campaign(0, 1, {0, 0}, {1, 2, 3, 4}); }
  void request(int candidate, int term, at last, int voter, std::string_view type = "ask") {
    send(candidate, voter, type, fmt::format(R"("term":{},"lt":{},"li":{})", term, last.term, last.index));
  }
  /// Without voters, the request is lost.
  void campaign(int candidate, int term, at last, peers voters = {}) {
    wait(10ms);
    request(candidate, term, last, (candidate + 1) % 5);
    lose();
    for (const int voter : voters) {
      request(candidate, term, last, voter);
      send(voter, candidate, "vote", term);
    }
  }
  /// A client sends the leader each value that is new.
  void append(int leader, int term, int follower, at previous, const values& entries, int commit = 0) {
    values items;
    for (const auto& value : entries) {
      if (known.insert(value).second)
        put(leader, value);
      items.push_back(fmt::format(R"({{"v":"{}"}})", value));
    }
    send(leader, follower, "append",
         fmt::format(R"("term":{},"pt":{},"pi":{},"c":{},"entries":[{}])", term, previous.term,
                     previous.index, commit, fmt::join(items, ",")));
  }
  void accept(int follower, int term, int leader, std::ptrdiff_t match) {
    send(follower, leader, "accepted", fmt::format(R"("term":{},"m":{})", term, match));
  }
  void copy(int leader, int term, peers followers, at previous, const values& entries) {
    wait(10ms);
    for (const int follower : followers) {
      append(leader, term, follower, previous, entries);
      accept(follower, term, leader, previous.index + std::ssize(entries));
    }
    wait(10ms);
  }
  void commit(int leader, int term, int index) {
    append(leader, term, (leader + 1) % 5, {1, 4}, {}, index);
    lose();
  }

  std::set<std::string> known;
};

/// All have four entries, up to "oldvalue".
struct four_entries : no_entries {
  four_entries() {
    for (int index = 0; const auto* value : {"value1", "value2", "value3", "oldvalue"}) {
      copy(0, 1, {1, 2, 3, 4}, {1, index++}, {value});
      acknowledge(0, value);
    }
  }
};

struct short_timeouts : four_entries {
  short_timeouts() { timers = {300ms, 600ms}; }

  /// Sends heartbeats for some tenths of a second.
  void beat(int leader, int term, peers followers, int count) {
    for (int round = 0; round < count; ++round) {
      wait(100ms);
      for (const int follower : followers)
        append(leader, term, follower, {1, 4}, {});
    }
  }
};

} // namespace troupe::test::diagnosis_test
