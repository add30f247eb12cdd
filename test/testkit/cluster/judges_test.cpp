// Unit tests of the invariant checkers, driven by handwritten events.

#include "testkit/cluster/checkers/commit_judge.hpp"
#include "testkit/cluster/checkers/election_judge.hpp"
#include "testkit/cluster/checkers/lease_judge.hpp"
#include "testkit/cluster/checkers/request_judge.hpp"
#include "testkit/cluster/checkers/storage_judge.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

constexpr replica_id self{0};
constexpr replica_id first{1};
constexpr replica_id second{2};

/// One of three replicas, with empty storage. Collects the reported violations.
struct judged_replica {
  static constexpr std::size_t replicas = 3;

  report_violation report = [this](const std::string& what) {
    rules.push_back(what.substr(0, what.find(':')));
  };
  replica_view view() const { return {self, core, storage, clock, now}; }
  /// Returns the names of the invariants violated since the last call.
  std::vector<std::string> broken() { return std::exchange(rules, {}); }

  instant now{10s};
  raft::configuration members{{self, first, second}, {}};
  raft::core core{self, members, {}, now};
  actors::memory_storage storage;
  virtual_clock clock;
  raft::observer observer{members};
  std::vector<std::string> rules;
};

using rules = std::vector<std::string>;

} // namespace

TEST_CASE("checkers: a replica votes for one candidate per term") {
  judged_replica r;
  election_judge judge(r.replicas, r.observer, r.report);
  judge.sent(r.view(), first, vote_reply{{5}, true, {}});
  judge.sent(r.view(), first, vote_reply{{5}, true, {}});
  judge.sent(r.view(), second, vote_reply{{5}, false, {}});
  judge.sent(r.view(), second, vote_reply{{6}, true, {}});
  CHECK(r.broken() == rules{});
  judge.sent(r.view(), second, vote_reply{{5}, true, {}});
  CHECK(r.broken() == rules{"one vote per term"});
}

TEST_CASE("checkers: votes and acknowledgements must be durable before they are sent") {
  judged_replica r;
  storage_judge judge(r.replicas, 300ms, r.report);
  r.storage.apply({raft::hard_state{{5}, first}, nullptr, std::nullopt, {}});
  judge.sent(r.view(), first, vote_reply{{5}, true, {}});
  judge.sent(r.view(), first, append_accepted{{5}, {1}, {0}});
  judge.sent(r.view(), second, append_accepted{{4}, {1}, {9}}); // from an earlier term
  CHECK(r.broken() == rules{});
  judge.sent(r.view(), second, vote_reply{{5}, true, {}});
  judge.sent(r.view(), second, append_accepted{{5}, {1}, {1}});
  judge.sent(r.view(), second, vote_request{{6}, {}, {}, false});
  CHECK(r.broken() == rules(3, "persist before sending"));
}

TEST_CASE("checkers: a newly committed entry must be stored on a majority") {
  judged_replica r;
  std::size_t holders = 2;
  commit_judge judge(
      {1}, r.observer, [&](replica_id id, log_index, term_number) { return id.value < holders; }, r.report);
  r.observer.started(r.core);
  const auto commits = [&](std::uint64_t index) {
    raft::effects e;
    e.committed.push_back(std::make_shared<raft::entry>(raft::entry{r.core.term(), {index}, raft::no_op{}}));
    judge.stepped(r.view(), e);
  };
  commits(2);
  CHECK(r.broken() == rules{});
  holders = 1;
  commits(2); // again, by another replica
  CHECK(r.broken() == rules{});
  commits(3);
  CHECK(r.broken() == rules{"committed entries are stored on a majority"});
}

TEST_CASE("checkers: leader stickiness forbids votes, except in a leadership transfer") {
  judged_replica r;
  lease_judge judge(
      r.replicas, 150ms, [](replica_id) { return instant{}; }, r.report);
  judge.stepped(r.view(),
                r.core.step(r.now, raft::received{first, append_request{{5}, {1}, {}, {}, {}, {}}}));
  judge.sent(r.view(), first, append_accepted{{5}, {1}, {}});
  judge.sent(r.view(), second, vote_reply{{6}, true, {}});
  CHECK(r.broken() == rules{"leader stickiness"});
  raft::effects handover;
  handover.send_now.push_back({second, timeout_now{{5}}});
  judge.stepped({first, r.core, r.storage, r.clock, r.now}, handover);
  judge.sent({second, r.core, r.storage, r.clock, r.now}, self, vote_request{{6}, {}, {}, true});
  judge.sent(r.view(), second, vote_reply{{6}, true, {}});
  CHECK(r.broken() == rules{});
  judge.sent(r.view(), second, vote_reply{{7}, true, {}});
  CHECK(r.broken() == rules{"leader stickiness"});
  r.now = r.now + 150ms;
  judge.sent(r.view(), second, vote_reply{{7}, true, {}});
  CHECK(r.broken() == rules{});
}

TEST_CASE("checkers: a request may get one reply per delivery, plus one") {
  judged_replica r;
  request_judge judge(r.replicas, r.observer, r.report);
  const request_id id{"C000", "M1"};
  judge.started(r.view());
  judge.arrived(self, client_request{id, {"GET", "k"}});
  judge.answered(r.view(), client_ok{id, ""});
  judge.answered(r.view(), client_ok{id, ""});
  CHECK(r.broken() == rules{});
  judge.answered(r.view(), client_ok{id, ""});
  CHECK(r.broken() == rules{"one reply per delivery"});
  judge.started(r.view());
  judge.answered(r.view(), client_ok{id, ""});
  CHECK(r.broken() == rules{});
}
