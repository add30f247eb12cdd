// A new leader answers a get before it knows what is committed.
//
// Proof: the answer misses a put that an earlier leader has acknowledged, and that the new one was elected
// with. No commit index can have told it of that, and no majority can have acknowledged an entry of its own.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Whether a majority can have acknowledged any entry of the leader by then.
bool may_have_committed(const raft_run& run, const candidacy& leader, instant time) {
  std::map<replica_id, instant> reached;
  std::set<replica_id> replied{leader.replica};
  for (const auto& item : run.sent_between(leader.first_message().sent, time)) {
    if (item.from == leader.replica && !item.is_campaign() && !item.is_heartbeat && item.is_delivered()) {
      auto& earliest = reached.try_emplace(item.to, never).first->second;
      earliest = std::min(earliest, item.arrival);
    }
    if (item.to == leader.replica && item.arrival <= time && reached.contains(item.from) &&
        reached[item.from] <= item.sent && (item.part == role::append_ack || item.part == role::other))
      replied.insert(item.from);
    if (replied.size() >= run.observed.majority())
      return true;
  }
  return false;
}

/// Whether the writer's commit index has reached the reader, which then has another reason to miss the put.
bool was_told_of_commit(const raft_run& run, const candidacy& reader, const message& ok) {
  return reader.replica == ok.from ||
         std::ranges::any_of(run.arrived_between(reader.replica, ok.sent, reader.first_message().sent),
                             [&](const auto* item) {
                               return item->part == role::append && item->from == ok.from &&
                                      item->serial > ok.serial;
                             });
}

/// Proves that the leader had the put, but could not know by then that it is committed. Null otherwise.
const possession* undecided(const raft_run& run, const candidacy& reader, put_index put, instant time) {
  const auto term = term_of_ok(run, put);
  const auto* held = term && *term < reader.term ? inherited(run, reader, put) : nullptr;
  return held && !was_told_of_commit(run, reader, run.origin_of(*run.observed.puts[put]->ok())) &&
                 !may_have_committed(run, reader, time)
             ? held
             : nullptr;
}

instance word_read_before_commit(const raft_run& run, const stale_answer& stale, const possession& held) {
  auto found =
      word_stale(run, rule::read_before_commit, stale, "before it had committed an entry of its own term");
  found.summary += " It had that put in its log.";
  found.evidence.insert(found.evidence.begin(),
                        {sending(*held.proof, "has stored the put"),
                         sending(stale.reader.first_message(),
                                 fmt::format("begins term {}, which it wins", stale.reader.term))});
  return {std::move(found)};
}

check_result check_read_before_commit(const checked_run& run) {
  check_result result;
  result.is_exercised = any_get(run, [&](const message& get, put_index put) {
    const auto* leader = run.leadership_of(get.to, get.arrival);
    return leader && undecided(run, *leader, put, get.arrival);
  });
  for (const auto& stale : stale_answers(run))
    if (const auto* held = undecided(run, stale.reader, stale.missed, stale.get.ok()->sent))
      result.instances.push_back(word_read_before_commit(run, stale, *held));
  return result;
}

} // namespace

definition read_before_commit() {
  return {{.id = rule::read_before_commit,
           .name = "read-before-commit",
           .kind = rule_kind::safety,
           .section = "8",
           .remedy = "On winning, append a no-op and send it at once. Hold gets back until it is applied.",
           .demand = "A new leader does not know which of its entries are committed. It appends an entry of "
                     "its own term, such as a no-op, and holds gets back until it has committed and applied "
                     "that entry.",
           .situation = "a new leader is asked for a put of which it cannot know that it is committed",
           .code_words = "get key value"},
          {input::appends, input::acks, input::values},
          check_read_before_commit};
}

} // namespace troupe::diagnosis::rules
