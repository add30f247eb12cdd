// A replica goes on in its term after it has been told of a higher one.
//
// Evidence: several appends, or replies to appends, with a higher term have reached it, and it has had time
// to read them. Requests for votes do not count, because they may be ignored under a live leader, and their
// replies may be for pre-votes.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

constexpr std::size_t min_ignored = 3;

bool tells_term(const raft_message& item) {
  return item.term &&
         (item.part == role::append || item.part == role::append_ack || item.part == role::append_refusal);
}

instance word_term_ignored(const checked_run& run, const raft_messages& ignored,
                           const raft_message& request) {
  const auto& first = *ignored.front();
  return {
      .found = {rule::term_ignored,
                request.from,
                fmt::format("{} went on {} in term {}, after {} with a higher term.", to_string(request.from),
                            request.is_campaign() ? "campaigning" : "leading", *request.term,
                            count_of(ignored.size(), "message")),
                {handling(first, fmt::format("is told of term {} by {}", *first.term, to_string(first.from))),
                 sending(request, fmt::format("is still in term {}", *request.term))}},
      .has_stalled = [&run, &first, &request](const operation& item) {
        const auto& last = item.attempts.back().request;
        const auto* leader = run.leadership_of(last.to, last.sent);
        return last.sent > first.arrival && last.to == request.from && leader && leader->term == request.term;
      }};
}

check_result check_term_ignored(const checked_run& run) {
  const auto time_to_read = std::max(run.reply_window(), run.known.timers.election_timeout / 2);
  std::map<std::pair<replica_id, std::int64_t>, const raft_message*> last_requests; // by sender and term
  check_result result;
  for (const auto& item : run.messages) {
    const auto* own = item.part == role::append || item.part == role::vote_request
                          ? run.term_of(item.from, item.sent)
                          : nullptr;
    if (own && own->term == item.term)
      last_requests[{item.from, *item.term}] = &item;
    const auto* leader =
        tells_term(item) && item.is_delivered() ? run.leadership_of(item.to, item.arrival) : nullptr;
    result.is_exercised |=
        leader && item.term > leader->term && !result.is_exercised &&
        std::cmp_greater_equal(
            std::ranges::count_if(run.arrived_between(item.to, item.arrival, run.end() - time_to_read),
                                  [](const auto* next) { return tells_term(*next); }),
            min_ignored);
  }
  for (const auto& [key, request] : last_requests) {
    raft_messages ignored;
    for (const auto* item : run.arrived_between(request->from, {}, request->sent))
      if (tells_term(*item) && item->term > request->term &&
          run.observed.time_awake(item->to, item->arrival, request->sent) > time_to_read)
        ignored.push_back(item);
    if (ignored.size() >= min_ignored)
      result.instances.push_back(word_term_ignored(run, ignored, *request));
  }
  return result;
}

} // namespace

definition term_ignored() {
  return {{.id = rule::term_ignored,
           .name = "term-ignored",
           .kind = rule_kind::progress,
           .section = "5.1",
           .remedy = "At any request or reply with a higher term, adopt that term and become a follower.",
           .demand =
               "If a request or a reply has a higher term than the replica's own, the replica adopts it,"
               " forgets its vote, and becomes a follower. That holds in every role.",
           .situation = "an append or its reply tells a leader of a higher term",
           .code_words = "if term > <"},
          {input::vote_requests, input::appends},
          check_term_ignored};
}

} // namespace troupe::diagnosis::rules
