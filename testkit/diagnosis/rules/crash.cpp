// A replica exits by itself, or one of its threads ends with an exception.
//
// Evidence: its error output, and the message that it has read last, if that is clear. Crashes are the same
// if they have the same kind of error at the same place.

#include "protocol/quote.hpp"
#include "testkit/diagnosis/error_output.hpp"
#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// The message that the replica has read just before its crash, or null. A replica can sleep or fall behind,
/// so all that have arrived since its last sign of life must be of one type.
const message* last_input(const raft_run& run, const crash_event& event) {
  constexpr duration max_handling_time = 1ms;
  std::vector<const message*> inputs;
  std::set<instant> outputs{instant{}};
  const auto note = [&](const message& item) {
    if (item.to == event.replica && item.arrival < event.at)
      inputs.push_back(&item);
    if (item.from == event.replica)
      outputs.insert(item.sent);
  };
  std::ranges::for_each(run.messages, note);
  for (const auto& request : run.observed.operations)
    for (const auto& sent : request.attempts) {
      note(sent.request);
      note(sent.reply);
    }

  if (inputs.empty())
    return nullptr;
  const auto* last = std::ranges::max(inputs, {}, &message::arrival);
  const auto active = *std::prev(outputs.upper_bound(last->arrival));
  std::erase_if(inputs, [&](const message* item) { return item->arrival < active; });
  const auto is_alike = [type = read_body(last->bytes).type](const message* item) {
    return read_body(item->bytes).type == type;
  };
  return event.at - last->arrival <= max_handling_time && std::ranges::all_of(inputs, is_alike) ? last
                                                                                                : nullptr;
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
