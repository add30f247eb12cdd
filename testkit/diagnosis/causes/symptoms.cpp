#include "testkit/diagnosis/causes/causes.hpp"

namespace troupe::diagnosis::causes {

std::span<const rule_description> symptoms() {
  const auto symptom = [](rule id, std::string_view name, std::string_view remedy, std::string_view demand,
                          std::string_view code_words) {
    return rule_description{id, name, rule_kind::symptom, "", remedy, demand, {}, {}, code_words};
  };
  static const std::vector descriptions{
      symptom(rule::answers_nothing, "answers-nothing",
              "Check that your handlers run: the framing (a datagram has no newline), and --transport.",
              "A datagram or a packet is one whole message. Only the transport `stream` and Maelstrom end "
              "each message with a newline.",
              "recv split buffer"),
      symptom(rule::elections_without_votes, "elections-without-votes",
              "At a higher term, forget your vote in every role, and then answer that same request.",
              "A vote binds a replica for one term only. Timeouts must be random, or the candidates keep "
              "splitting the votes.",
              "if vote term"),
      symptom(rule::no_leader, "no-leader",
              "Campaign at every random timeout, also as a candidate or after a vote, and while no message "
              "arrives.",
              "An election can fail, so a replica campaigns again until it wins or hears from a leader.",
              "timeout elect time("),
      symptom(rule::short_terms, "short-terms",
              "Let the shortest election timeout span more heartbeats, and repair a log in few steps.",
              "A leader commits only after it has brought a majority up to date, so it must last longer than "
              "that takes.",
              "timeout elect random"),
      symptom(
          rule::dropped_requests, "dropped-requests",
          "Redirect or queue each request. Empty the queue when you win, and when you hear from a leader.",
          "The course's clients never repeat a request that gets no reply.", "put get redirect queue"),
      symptom(rule::misaddressed_reply, "misaddressed-reply",
              "Set a reply's `dst` to the request's `src`. A redirect names the leader only in `leader`.",
              "The simulator delivers a message to its `dst`, and a client never repeats a request that gets "
              "no reply.",
              "dst src redirect"),
      symptom(
          rule::endless_retries, "endless-retries",
          "Take the leader from each valid append, and name it in your redirects. A leader serves requests.",
          "The course's clients go to the replica that a reply names, or to any if that is dead or unknown.",
          "redirect fail leader"),
      symptom(
          rule::stuck_replication, "stuck-replication",
          "Repeat entries until they are acknowledged, as many as fit into a message. At a refusal, go back "
          "to where that log ends.",
          "A put commits only when a majority has it and all earlier entries, and any message can be lost.",
          "next index entr"),
      symptom(rule::slow_start, "slow-start",
              "Elect the first leader sooner, and serve the requests that have waited for it at once.",
              "A client sends gets only after one of its puts has succeeded, and the course demands most of "
              "the gets.",
              "timeout elect"),
      symptom(rule::few_messages, "few-messages",
              "Send each put at once, or in smaller batches, and let the followers acknowledge it.",
              "The course takes too few messages as a sign that puts are not replicated.", ""),
      symptom(rule::unanswered_put, "unanswered-put",
              "Keep the client and the MID in each entry. As the leader, answer every put that you apply, "
              "also inherited ones. Ignore acknowledgements once you have stepped down.",
              "The course expects a get to return the last put that got `ok`, so a put must be answered when "
              "it takes effect.",
              "ok commit appl"),
      symptom(rule::second_reply, "second-reply",
              "Forget a request once you have redirected or failed it, and do neither while its entry can "
              "still commit.",
              "The client retries a rejected request with a new MID, and the course fails any further reply "
              "to the old one.",
              "redirect fail queue"),
      symptom(rule::reordered_puts, "reordered-puts",
              "Give each put one index, and apply and answer the entries once, in that order.",
              "Entries can arrive twice or late, so only their places in the log may decide which value is "
              "the last.",
              "append( extend( appl key"),
      symptom(rule::missing_put, "missing-put",
              "Vote only for a log that is not behind yours, and answer a put only when a majority has it.",
              "Every leader must have all acknowledged puts.", "vote log last"),
      symptom(rule::unapplied_put, "unapplied-put",
              "Keep each entry that you accept, and apply all up to the commit index, in order and in every "
              "role.",
              "A replica answers a get only when it has applied every acknowledged put.", "get key value"),
      symptom(rule::unwritten_value, "unwritten-value",
              "Store a put's value under its key, and return it unchanged in the member `value`.",
              "A get returns the value of the last put of its key.", "get key value")};
  return descriptions;
}

} // namespace troupe::diagnosis::causes
