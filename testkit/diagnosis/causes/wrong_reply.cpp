// Why a client got a wrong reply. For a get, the two values are followed to the replica that has answered.

#include "testkit/diagnosis/causes/causes.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::causes {

using namespace rules;

namespace {

/// The first append whose commit index includes the put. Null if the positions show none by then.
const raft_message* first_commit_of(const raft_run& run, put_index put, instant until) {
  const auto* first = run.first_appends[put];
  const auto previous = first && first->entries() ? first->read(position::prev_index) : std::nullopt;
  if (!previous || has_ambiguous_indexes(run) || until < first->sent)
    return nullptr;
  const auto index = *previous + 1 + (std::ranges::find(*first->entries(), put) - first->entries()->begin());
  for (const auto& item : run.sent_between(first->sent, until))
    if (item.part == role::append && item.read(position::commit_index) >= index)
      return run.may_have(item.from, put, item.sent) ? &item : nullptr;
  return nullptr;
}

class wrong_value {
 public:
  wrong_value(const checked_run& run, const operation& get, put_index missed)
      : run_(run), get_(get), answer_(run.origin_of(*get.ok())), missed_(missed),
        promise_(run.origin_of(*run.observed.puts[missed]->ok())) {}

  std::optional<likely_cause> explain() const {
    const auto source = run_.observed.put_of(get_.value);
    if (!get_.value.empty() && std::ranges::none_of(run_.observed.operations, [&](const operation& item) {
          return item.is_put && item.key == get_.key && item.value == get_.value;
        }))
      return word(rule::unwritten_value, "but no client had put that value under that key");
    // Only the course's check demands that puts take effect in the order of their replies.
    if (source && run_.stats.first_failure->kind == course::failure_kind::wrong_value)
      if (auto cause = explain_by_replies(*source))
        return cause;
    if (!run_.may_have(answer_.from, missed_, answer_.sent))
      return explain_absence();
    const auto* newer = last_arrival_of(missed_);
    if (const auto* older = source ? last_arrival_of(*source) : nullptr;
        older && newer && older->arrival > newer->arrival) {
      auto cause =
          word(rule::reordered_puts, "after the older put had reached it again, behind the newer one");
      cause.symptom.evidence.push_back(handling(*older, "gets the older put again"));
      cause.suspects = {rule::misplaced_entry, rule::phantom_entry};
      return cause;
    }
    if (newer)
      return explain_unapplied();
    return is_shown() || was_promised_early() ? std::optional(explain_absence()) : std::nullopt;
  }

 private:
  /// @param reason  a clause that completes the sentence
  likely_cause word(rule symptom, std::string_view reason, std::vector<rule> suspects = {},
                    std::string_view remedy = {}) const {
    const auto value = quote_start(run_.observed.puts[missed_]->value);
    auto evidence = quote_answer(
        run_, get_, get_.is_comparison ? "answers a cas without it" : "answers a get without it");
    evidence.insert(evidence.begin(), sending(promise_, "acknowledges the put of " + value));
    const auto deed = get_.is_comparison ? "answered a cas without"
                                         : fmt::format("returned {} instead of", quote_start(get_.value));
    return {{.broken = symptom,
             .replica = answer_.from,
             .summary = fmt::format("{} {} {}, {}.", to_string(answer_.from), deed, value, reason),
             .evidence = std::move(evidence),
             .key = get_.key,
             .remedy = remedy},
            std::move(suspects)};
  }

  /// Whether any message between replicas shows the missed put.
  bool is_shown() const {
    return std::ranges::any_of(run_.messages, [&](const auto& item) { return item.body->carries(missed_); });
  }

  /// Whether the missed put got its `ok` before a majority had been heard from.
  bool was_promised_early() const {
    const auto& request = run_.observed.puts[missed_]->attempts.back().request;
    std::set heard{promise_.from};
    for (const auto* item : run_.arrived_between(promise_.from, request.arrival, promise_.sent))
      heard.insert(item->from);
    return heard.size() < run_.observed.majority();
  }

  /// The last message that brought the put to the reader, from a peer or its client.
  const message* last_arrival_of(put_index put) const {
    const auto& request = run_.observed.puts[put]->attempts.back().request;
    const message* last = request.to == answer_.from ? &request : nullptr;
    for (const auto* item : run_.arrived_between(answer_.from, request.sent, answer_.sent))
      if (run_.proposes(*item, put))
        last = item;
    return last;
  }

  /// Explains a put that nobody has answered, because a replica may have committed it after stepping down.
  std::optional<likely_cause> explain_unelected_commit(put_index put) const {
    const auto* proof = first_commit_of(run_, put, answer_.sent);
    const auto* sender = proof ? run_.leadership_of(proof->from, proof->sent) : nullptr;
    if (!sender || run_.votes.empty() || sender->majority_at <= proof->sent ||
        !leads_unelected(run_, *sender))
      return std::nullopt;
    auto cause = word(rule::unanswered_put,
                      fmt::format("from a put that nobody ever answered, and whose commit {} first announced "
                                  "without being the leader",
                                  to_string(proof->from)),
                      {rule::leader_without_majority});
    cause.symptom.evidence.push_back(sending(*proof, "announces the commit of the later put"));
    return cause;
  }

  /// Explains a value that may be the newer one, although the replies say otherwise.
  std::optional<likely_cause> explain_by_replies(put_index source) const {
    const auto& returned = *run_.observed.puts[source];
    const auto& missed = *run_.observed.puts[missed_];
    const auto& request = returned.attempts.back().request;
    const auto* ok = returned.ok();
    if (ok && ok->serial < answer_.serial) {
      if (request.serial < missed.attempts.back().request.serial)
        return std::nullopt;
      return word(rule::reordered_puts, "whose put had been sent earlier, but was answered later");
    }
    if (request.serial < missed.attempts.front().request.serial)
      return std::nullopt;
    if (auto cause = ok ? std::nullopt : explain_unelected_commit(source))
      return cause;
    const auto* arrived = request.to == answer_.from ? &request : last_arrival_of(source);
    const auto* leader = arrived ? run_.leadership_of(answer_.from, arrived->arrival) : nullptr;
    const bool is_inherited =
        (arrived != &request && !leader) || leader != run_.leadership_of(answer_.from, answer_.sent);
    auto cause =
        !ok && is_inherited
            ? word(rule::unanswered_put, "from a put that it had inherited, and that nobody ever answered")
            : word(rule::unanswered_put,
                   ok ? "from a put that was answered only later" : "from a put that it never answered",
                   {rule::uncommitted_read},
                   "Apply a put only when it is committed, and answer its client at that moment.");
    if (!ok && !is_inherited)
      cause.suspects.push_back(rule::unanswered_commit);
    if (has_ambiguous_indexes(run_))
      cause.suspects.insert(cause.suspects.begin(), rule::misplaced_entry);
    cause.symptom.evidence.push_back(arrival(request, "gets the put of " + quote_start(returned.value)));
    return cause;
  }

  likely_cause explain_absence() const {
    const auto* reader = run_.leadership_of(answer_.from, answer_.sent);
    const auto named = get_.attempts.back().leader;
    if (!reader && named != no_replica && named != answer_.from)
      return word(rule::missing_put, "which had not reached it, and it named another leader",
                  {rule::read_by_follower}, describe(rule::read_by_follower).remedy);
    if (!is_shown() && was_promised_early())
      return word(rule::missing_put,
                  "which was acknowledged at once, and which no message between replicas shows",
                  {rule::ack_before_majority},
                  "Send each put to all followers, and answer it only when a majority has it.");
    const auto* writer = run_.leadership_of(promise_.from, promise_.sent);
    if (reader && writer && reader->term == writer->term)
      return word(rule::missing_put, "which another leader of the same term had acknowledged",
                  {rule::leader_without_majority, rule::double_vote}, describe(rule::double_vote).remedy);
    if (reader && writer && reader->leads_from() < writer->leads_from())
      return word(rule::missing_put, "which a later leader had acknowledged", {rule::read_by_deposed_leader},
                  describe(rule::read_by_deposed_leader).remedy);
    if (std::ranges::any_of(run_.arrived_between(answer_.from, promise_.sent, answer_.sent),
                            [&](const auto* item) {
                              return item->from == promise_.from && !item->body->puts.empty() &&
                                     item->body->puts.back() > missed_;
                            }))
      return word(rule::missing_put, "which had never reached it, although later puts had",
                  {rule::misplaced_entry, rule::accepted_mismatch},
                  "Refuse entries behind a gap, repeat them as the leader, and vote only for a log that is "
                  "not behind yours.");
    return word(rule::missing_put, "which had never reached it", {rule::vote_for_stale_log});
  }

  /// Whether the reader has only just taken over: its commit index is below the missed put, or it has
  /// answered no put, and the old leader had no time to announce the commit.
  bool has_not_caught_up() const {
    const auto term = run_.tree.term_led_by(answer_.from, answer_.sent);
    const auto indexes = term ? run_.tree.indexes_of(missed_, *term) : std::vector<std::int64_t>();
    for (const auto& item : run_.sent_between(answer_.sent, never))
      if (!indexes.empty() && item.from == answer_.from && item.term == term)
        if (const auto commit = item.read(position::commit_index); commit && *commit < indexes.front())
          return true;
    constexpr duration time_to_announce = 1s;
    if (std::ranges::any_of(
            run_.arrived_between(answer_.from, promise_.sent, answer_.sent), [&](const auto* item) {
              return item->from == promise_.from && item->sent > promise_.sent + time_to_announce &&
                     !item->body->puts.empty();
            }))
      return false;
    return std::ranges::none_of(run_.observed.puts, [&](const operation* put) {
      const auto* ok = put->ok() ? &run_.origin_of(*put->ok()) : nullptr;
      return ok && ok->from == answer_.from && ok->serial >= promise_.serial && ok->serial < answer_.serial;
    });
  }

  likely_cause explain_unapplied() const {
    if (has_not_caught_up())
      return word(rule::unapplied_put, "which had reached it, but which it had not yet shown to be committed",
                  {rule::read_before_commit}, describe(rule::read_before_commit).remedy);
    return word(rule::unapplied_put, "although that put had reached it in time to be applied",
                {rule::misplaced_entry, rule::dropped_entry, rule::phantom_entry, rule::accepted_mismatch,
                 rule::kept_conflict, rule::unchecked_commit, rule::skipped_entry});
  }

  const checked_run& run_;
  const operation& get_;
  const message& answer_; ///< as the leader has sent it, if it was relayed
  put_index missed_;
  const message& promise_; ///< the `ok` for the missed put
};

} // namespace

std::optional<likely_cause> explain_wrong_value(const checked_run& run, const operation& get,
                                                put_index missed) {
  return wrong_value(run, get, missed).explain();
}

std::optional<likely_cause> explain_second_reply(const checked_run& run) {
  for (const auto& request : run.observed.operations)
    for (const auto& reply : request.duplicate_replies) {
      const auto body = read_body(reply.bytes);
      const auto first = std::ranges::find(request.attempts, body.text("MID"), &attempt::mid);
      if (first != request.attempts.end() && first->result != attempt::answer::ok &&
          run.stats.first_failure->detail.find(first->mid) != std::string::npos)
        return likely_cause{
            {rule::second_reply,
             reply.from,
             fmt::format("{} sent {} for a request that {} had already rejected.", to_string(reply.from),
                         quote_start(body.type), to_string(first->reply.from)),
             {decision(first->reply, "rejects a request"), decision(reply, "replies to it again")}}};
    }
  return std::nullopt;
}

} // namespace troupe::diagnosis::causes
