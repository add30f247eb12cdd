// The reasons that the core gives are true. The check uses no code of the core:
// it rebuilds every log, vote and configuration from a trace.

#include "test/support/chaos.hpp"
#include "test/support/recorded_trace.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"

#include <map>
#include <set>

namespace troupe::test::decisions_test {

using raft::because;

namespace {

/// The end of a log, which determines all of it (the Log Matching property).
struct log_end {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
};

struct traced_state {
  std::string role, voted_for, leader;
  std::uint64_t term = 0, commit = 0;
  log_end log;

  void apply(const trace::value& change) {
    for (auto [name, text] : {std::pair{"role", &role}, {"voted_for", &voted_for}, {"leader", &leader}})
      if (change.has(name))
        *text = change[name].text;
    for (auto [name, number] : {std::pair{"term", &term},
                                {"commit", &commit},
                                {"last_index", &log.index},
                                {"last_term", &log.term}})
      if (change.has(name))
        *number = change[name].number();
  }
};

class reason_checker {
 public:
  explicit reason_checker(const std::vector<replica_id>& voters) {
    for (const auto id : voters)
      first_voters_.insert(to_string(id));
  }

  /// Adds a record of the raft actor, and returns the sentences in it that are false.
  std::vector<std::string> add(const trace::trace_record& record, std::map<because, std::size_t>& confirmed) {
    self_ = record.replica;
    before_ = states_[self_];
    states_[self_].apply(trace::parse(record.raft));
    after_ = states_[self_];
    const auto content = trace::parse(record.content);
    from_ = content["from"].text;
    message_ = content["message"];
    learn(record, content);
    std::vector<std::string> lies;
    for (const auto& made : record.decisions)
      if (const auto verdict = is_true(made); verdict == false)
        lies.push_back(trace::describe(made, *parse_replica_id(self_)));
      else if (verdict)
        ++confirmed[made.why.kind];
    return lies;
  }

 private:
  using voter_set = std::set<std::string>;
  struct tenure {
    std::string leader;
    log_end inherited;
    std::map<std::uint64_t, voter_set> configurations = {}; ///< by index
  };

  void learn(const trace::trace_record& record, const trace::value& content) {
    if (after_.role == "leader" &&
        (before_.role != "leader" || before_.term != after_.term || record.type == "start")) {
      const auto last = after_.log.index - 1; // before its no-op
      tenures_[after_.term] = {self_, {last, term_at(before_.log, last)}};
    }
    if (record.type == "reconfigure" && after_.log.index > before_.log.index)
      for (const auto& id : content["configuration"]["voters"].items)
        tenures_[after_.term].configurations[before_.log.index + 1].insert(id.text);
    if (message_["granted"].text == "true")
      granted_[{self_, message_["type"].text,
                message_[message_.has("campaign") ? "campaign" : "term"].number()}]
          .insert(from_);
    auto& longest = longest_logs_[self_][after_.log.term];
    longest = std::max(longest, after_.log.index);
  }

  /// 0 if the log has no such entry.
  std::uint64_t term_at(log_end log, std::uint64_t index) const {
    if (index > log.index)
      return 0;
    while (log.term > 0 && index <= tenures_.at(log.term).inherited.index)
      log = tenures_.at(log.term).inherited;
    return log.term;
  }

  voter_set voters() const {
    for (auto log = after_.log; log.term > 0; log = tenures_.at(log.term).inherited) {
      const auto& changes = tenures_.at(log.term).configurations;
      if (const auto next = changes.upper_bound(log.index); next != changes.begin())
        return std::prev(next)->second;
    }
    return first_voters_;
  }

  bool has_majority(const std::string& reply_type, const raft::rationale& why) {
    const auto all = voters();
    const auto& granted = granted_[{self_, reply_type, why.own_term.value}];
    const auto count =
        std::ranges::count_if(all, [&](const auto& id) { return id == self_ || granted.contains(id); });
    return why.own_term.value == after_.term && count >= why.count && 2 * why.count > all.size();
  }

  bool has_been_on_majority(std::uint64_t index) {
    const auto all = voters();
    const auto has_had_entry = [&](const std::string& id) {
      return std::ranges::any_of(longest_logs_[id], [&](const auto& log) {
        return term_at({log.second, log.first}, index) == term_at(after_.log, index);
      });
    };
    return 2 * std::ranges::count_if(all, has_had_entry) > std::ssize(all);
  }

  std::uint64_t field(const char* name) const { return message_[name].number(); }
  bool is_up_to_date() const {
    return std::pair(field("last_term"), field("last_index")) >=
           std::pair(before_.log.term, before_.log.index);
  }

  /// Returns nullopt for a reason that is about time, or about the host.
  std::optional<bool> is_true(const raft::decision& made) {
    const auto& why = made.why;
    const auto peer = to_string(made.peer), other = to_string(why.other), none = to_string(no_replica);
    const auto term = why.term.value, own_term = why.own_term.value, index = why.index.value;
    const bool is_about_message = peer == from_ && term == field("term") && own_term == before_.term;
    const auto& type = message_["type"].text;
    switch (why.kind) {
    case because::leader_silent:
      return before_.leader == other;
    case because::no_leader:
      return before_.leader == none;
    case because::pre_vote_failed:
      return before_.role == "pre_candidate";
    case because::election_failed:
      return before_.role == "candidate" && before_.term == own_term;
    case because::sole_voter:
      return voters() == voter_set{self_};
    case because::pre_vote_majority:
      return has_majority("pre_vote_reply", why);
    case because::vote_majority:
      return has_majority("vote_reply", why) && after_.role == "leader";
    case because::asked_by_leader:
      return type == "timeout_now" && from_ == other && tenures_.at(before_.term).leader == other;
    case because::could_win:
      return peer == from_ && is_up_to_date();
    case because::first_eligible:
      return is_up_to_date() && after_.voted_for == peer && after_.term == own_term &&
             (before_.term < own_term || before_.voted_for == none || before_.voted_for == peer);
    case because::term_begun:
      return is_about_message && term <= own_term;
    case because::is_leader:
      return before_.role == "leader";
    case because::already_voted:
      return before_.term == own_term && field("term") == own_term && before_.voted_for == other &&
             other != from_;
    case because::term_has_leader:
      return field("term") == own_term && tenures_.at(own_term).leader == other;
    case because::older_last_term:
      return term == field("last_term") && own_term == before_.log.term && term < own_term;
    case because::shorter_log:
      return term == field("last_term") && term == before_.log.term && index == field("last_index") &&
             why.own_index.value == before_.log.index && index < before_.log.index;
    case because::older_term:
      return is_about_message && term < own_term;
    case because::newer_term:
      return is_about_message && term > own_term && after_.term >= term;
    case because::leads_term:
      return peer == from_ && tenures_.at(term).leader == peer && after_.leader == peer;
    case because::removed:
      return !voters().contains(self_);
    case because::log_matches:
      return term_at(before_.log, field("previous_index")) == field("previous_term") &&
             after_.log.index == index;
    case because::log_too_short:
      return index == field("previous_index") && why.own_index.value == before_.log.index &&
             index > before_.log.index;
    case because::terms_differ:
      return term == term_at({index, field("term")}, index) && own_term == term_at(before_.log, index) &&
             term != own_term;
    case because::append_refused:
      return type == "append_rejected" && peer == from_;
    case because::stored_by_majority:
      highest_commit_ = std::max(highest_commit_, index);
      return has_been_on_majority(index) && term_at(after_.log, index) == after_.term &&
             after_.commit >= index;
    case because::reported_committed:
      return index <= highest_commit_ && after_.leader == peer && after_.commit >= index;
    case because::voter_knows_commit:
      return index <= highest_commit_ && type == "vote_reply" && after_.commit >= index;
    case because::entry_of_older_term:
      return has_been_on_majority(index) && term == term_at(after_.log, index) && term < after_.term &&
             after_.commit < index;
    case because::no_commit_in_term:
      return term_at(after_.log, before_.commit) < own_term && own_term == after_.term;
    case because::entry_missing:
      return term_at(before_.log, index) != term && term_at(after_.log, index) == term;
    case because::entry_present:
      return term_at(before_.log, index) == field("last_term");
    default:
      return std::nullopt;
    }
  }

  voter_set first_voters_;
  std::map<std::string, traced_state> states_;
  std::map<std::uint64_t, tenure> tenures_; ///< by term
  std::map<std::tuple<std::string, std::string, std::uint64_t>, voter_set>
      granted_; ///< by candidate, type and term
  std::map<std::string, std::map<std::uint64_t, std::uint64_t>> longest_logs_; ///< by replica and last term
  std::uint64_t highest_commit_ = 0;
  // Of the current record.
  std::string self_, from_;
  traced_state before_, after_;
  trace::value message_;
};

/// Keeps the records of the raft actors that have a decision, a change of the state or a vote.
struct raft_records : trace::sink {
  void write(std::string_view packed) override {
    const auto text = trace::print(packed);
    for (std::string_view rest = text; !rest.empty();) {
      const auto line = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(line.size() + 1);
      for (const std::string_view part : {R"("decisions":[)", R"("raft":{)", R"("granted":true)"})
        if (line.find(R"("to":"raft")") != line.npos && line.find(part) != line.npos) {
          records.push_back(trace::read_line(line));
          break;
        }
    }
  }
  std::vector<trace::trace_record> records;
};

} // namespace

TEST_CASE("decisions: each reason about terms, votes and logs agrees with the traced state") {
  std::map<because, std::size_t> confirmed;
  for (std::uint64_t seed = 1; seed <= test::chaos_seeds(); ++seed) {
    INFO("troupe-sim chaos --runs 1 --seed ", seed);
    const auto plan = testkit::chaos::generate_replica_schedule(seed);
    raft_records sink;
    trace::recorder recorder(sink);
    REQUIRE(testkit::chaos::run_schedule(plan, nullptr, &recorder).passed());
    recorder.stop();
    std::vector<replica_id> voters;
    while (voters.size() < plan.setup.replicas)
      voters.push_back({static_cast<std::uint16_t>(voters.size())});
    reason_checker checker(plan.setup.members ? plan.setup.members->voters : voters);
    for (const auto& record : sink.records)
      for (const auto& lie : checker.add(record, confirmed))
        FAIL("#", record.id, " is not true: ", lie);
  }
  for (const auto& [kind, count] : confirmed)
    MESSAGE(trace::name_of(kind), ": ", count);
  for (const auto kind :
       {because::vote_majority, because::first_eligible, because::shorter_log, because::older_term,
        because::newer_term, because::log_too_short, because::stored_by_majority})
    CHECK_MESSAGE(confirmed[kind] > 0, trace::name_of(kind));
}

TEST_CASE("decisions: a sentence has the act, the reason and its source") {
  const raft::decision refusal{.what = raft::act::refuses_vote,
                               .peer = {4},
                               .why = {.kind = because::older_last_term, .term = {1}, .own_term = {2}}};
  CHECK(trace::describe(refusal, {2}) ==
        "0002 refuses 0004 its vote: 0004's log ends in term 1, and its own in term 2 (section 5.4.1).");
  for (const auto what : trace::act_names())
    for (const auto why : trace::reason_names())
      CHECK_NOTHROW(trace::describe(
          {.what = *trace::parse_act(what), .why = {.kind = *trace::parse_reason(why)}}, {0}));
}

TEST_CASE("decisions: a record may lack them, or have some that only a later version knows") {
  const auto read = [](const std::string& members) {
    return trace::read_line(R"({"event":"message","sent":1,"begin":1,"end":1)" + members + "}").decisions;
  };
  CHECK(read("").empty());
  CHECK(read(R"(,"decisions":[{"act":"sings","because":"unfit"},{"act":"steps_down","because":"unfit"}])")
            .size() == 1);
  CHECK_THROWS_AS(read(R"(,"decisions":[1])"), trace::read_error);
}

} // namespace troupe::test::decisions_test
