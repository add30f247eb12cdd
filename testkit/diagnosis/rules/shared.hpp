#pragma once
// The steps that several rules' proofs have in common.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

// ---- elections

bool has_won(const raft_run& run, replica_id replica, std::int64_t term);
/// Whether the candidate sent its first append before a majority can have voted for it. Defined in
/// leader_without_majority.cpp.
bool leads_unelected(const raft_run& run, const candidacy& leader);
/// The term in which a put was acknowledged, if a leader did that.
std::optional<std::int64_t> term_of_ok(const raft_run& run, put_index put);
/// Whether a message with this term or a higher one had reached the replica by then.
bool has_received_term(const raft_run& run, replica_id replica, std::int64_t term, instant time);
/// How long a leader usually leaves a follower without an append.
duration heartbeat_interval(const raft_run& run);
/// When a replica next sends an append, or else the end of the run. It is `time` if the run does not show
/// that.
instant next_append(const checked_run& run, instant time);

// ---- logs

/// The last proof until then that the replica had the put, or null.
const possession* possession_of(const raft_run& run, replica_id replica, put_index put, instant time);
/// Proves that a leader was elected with the put: no leader without it has reached it since. Null otherwise.
const possession* inherited(const raft_run& run, const candidacy& leader, put_index put);
/// Whether a leader has sent a put for two indexes, or two puts for one. The puts that a replica has accepted
/// then do not tell how long its log is. Defined in misplaced_entry.cpp.
bool has_ambiguous_indexes(const raft_run& run);
/// The messages of a promise.
std::vector<evidence_item> quote_promise(const checked_run& run, const promise& given);
/// The messages of a commit.
std::vector<evidence_item> quote_commit(const checked_run& run, const commit& claim);
/// A test for instance::has_omitted: the put is in the log that ends with `whole`, after index `kept`.
std::function<bool(put_index)> is_between(const log_tree& tree, std::int64_t kept, const log_entry& whole);
/// The acknowledgements that name the committed entry's index, or a higher one, although their appends did
/// not reach that far and their senders cannot have had the entry. Empty unless they complete a majority.
std::vector<const acknowledgement*> excessive_acks(const checked_run& run, const commit& claim);

// ---- answers

/// The put of the key whose acknowledgement came last before that time.
std::optional<put_index> last_acknowledged(const transcript& run, const std::string& key, instant time);
/// The leader that has answered a request from its own state, or null. A replica that has exchanged messages
/// of an unknown role meanwhile may only have passed on another's answer.
const candidacy* answering_leader(const raft_run& run, const operation& request);
/// Likewise, but also through a follower that relays. That is inferred, so it may only tell whose fault an
/// answer is that is known to be wrong.
const candidacy* deciding_leader(const raft_run& run, const operation& request);
/// Visits the clients' operations, and then checked_run::wrong_comparison.
void for_each_request(const checked_run& run, const std::function<void(const operation&)>& visit);
/// The message that decides the request's `ok`, and then the `ok` itself if it is another one.
std::vector<evidence_item> quote_answer(const raft_run& run, const operation& request, std::string remark);
/// The acknowledged put that an answered get misses, although no order of the requests allows that.
std::optional<put_index> missed_by(const raft_run& run, const operation& get);

/// A get that misses a put, where leaders have answered both.
struct stale_answer {
  const operation& get;
  put_index missed;
  const candidacy& reader;
  const candidacy& writer;
};

std::vector<stale_answer> stale_answers(const checked_run& run);
/// @param reason  a clause that completes the first sentence
finding word_stale(const raft_run& run, rule broken, const stale_answer& stale, const std::string& reason);
/// Whether the test passes for the first attempt of any delivered get, and the last acknowledged put of its
/// key.
bool any_get(const raft_run& run, const std::function<bool(const message&, put_index)>& test);

// ---- loops of retries

/// The rejections of one kind, of the requests that got many of them.
struct retry_loops {
  std::set<const operation*> requests;
  std::vector<const attempt*> rejections;
  std::vector<const attempt*> example; ///< those of the first such request
};

retry_loops find_loops(const transcript& run, const std::function<bool(const attempt&)>& is_wanted);
/// The time during which at least one of the rejected attempts was under way.
duration time_in(const retry_loops& loops);
/// Precondition: there are loops.
check_result report_loops(rule broken, const retry_loops& loops, std::string summary);

// ---- messages

/// Whether no replica shows that it has read a message: none replies to anybody, or adopts a term.
bool answers_nothing(const raft_run& run);
/// Says what the messages between the replicas are for. Precondition: there are some.
finding break_down_messages(const checked_run& run);

} // namespace troupe::diagnosis::rules
