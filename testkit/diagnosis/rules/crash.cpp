// A replica exits by itself, or one of its threads ends with an exception.
//
// Evidence: its error output, and the last message that had reached it. Crashes are the same if they have
// the same kind of error at the same place.

#include "protocol/quote.hpp"
#include "testkit/diagnosis/error_output.hpp"
#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The last message from a peer or a client that had reached the replica, or null.
const message* last_input(const raft_run& run, const crash_event& event) {
  const auto inputs = run.arrived_between(event.replica, {}, event.at);
  const message* last = inputs.empty() ? nullptr : inputs.back();
  for (const auto& request : run.observed.operations)
    for (const auto& sent : request.attempts)
      if (sent.request.to == event.replica && sent.request.arrival <= event.at &&
          (!last || sent.request.arrival > last->arrival))
        last = &sent.request;
  return last;
}

instance word_crash(const raft_run& run, const crash_event& event) {
  const auto error = read_error(event.output);
  const auto* input = last_input(run, event);
  const auto subject = (event.reason.empty() ? "A thread of " : "") + to_string(event.replica);
  finding found{rule::crash,
                event.replica,
                fmt::format("{} {}{}.", subject,
                            error.text.empty() ? "ended: " + event.reason : "ended with " + error.text,
                            input ? ", after a message of type " + quote(read_body(input->bytes).type) : ""),
                {}};
  if (input)
    found.evidence.push_back(arrival(*input, "gets its last message, from " + to_string(input->from)));
  found.evidence.push_back({.from = event.replica,
                            .to = event.replica,
                            .at = event.at,
                            .remark = "crashes",
                            .content = error.text.empty() ? event.reason : error.text,
                            .shows_code = true});
  found.signature = error.text.empty() ? event.reason : error.kind + ' ' + error.place;
  found.place = error.place;
  found.output = error.lines;
  return {std::move(found)};
}

check_result check_crash(const checked_run& run) {
  check_result result;
  for (const auto& event : run.observed.crashes)
    result.instances.push_back(word_crash(run, event));
  return result;
}

} // namespace

definition crash() {
  return {{.id = rule::crash,
           .name = "crash",
           .kind = rule_kind::crash,
           .section = "",
           .remedy = "Handle that case. Any message can arrive late, in any role, and with any index.",
           .demand = "The course fails a run in which a replica exits. A message can be lost or late, so it "
                     "can arrive in any role and term, and name an index that the log does not have."},
          {},
          check_crash};
}

} // namespace troupe::diagnosis::rules
