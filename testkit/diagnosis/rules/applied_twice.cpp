// A put takes effect a second time, after a later one.
//
// Proof: its client has sent it once, and the leader's log has it both before and behind another put. A
// client had seen its value before that other put began, and a get returns it again afterwards. The course's
// retries have new ids, so applying those again is legal.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// A put that is in a leader's log on both sides of the last acknowledged put of its key.
struct repeated_put {
  const operation& get;
  put_index put;
  put_index missed;
  const log_tree::content& copy; ///< the second one
};

std::optional<repeated_put> find_repeated(const checked_run& run, const operation& get, put_index put) {
  const auto& answer = run.origin_of(*get.ok());
  const auto term =
      answer.sent < run.logs.valid_until ? run.tree.term_led_by(answer.from, answer.sent) : std::nullopt;
  const auto copies = term ? run.tree.indexes_of(put, *term) : std::vector<std::int64_t>();
  const auto& request = *run.observed.puts[put];
  const auto missed = copies.size() > 1 && request.attempts.size() == 1
                          ? last_acknowledged(run.observed, get.key, get.first_sent())
                          : std::nullopt;
  const auto between = missed ? run.tree.indexes_of(*missed, *term) : std::vector<std::int64_t>();
  const auto has_seen_value = [&](const operation& item) {
    return item.value == request.value && item.ok() &&
           item.ok()->sent < run.observed.puts[*missed]->first_sent();
  };
  if (between.empty() || between.front() <= copies.front() || between.back() >= copies.back() ||
      std::ranges::none_of(run.observed.operations, has_seen_value))
    return std::nullopt;
  return repeated_put{get, put, *missed, run.tree.contents.at(run.tree.entry_at(*term, copies.back()))};
}

instance word_applied_twice(const checked_run& run, const repeated_put& found) {
  const auto value = quote_start(found.get.value);
  const auto reader = run.origin_of(*found.get.ok()).from;
  const auto& missed = *run.observed.puts[found.missed];
  return {
      {rule::applied_twice,
       reader,
       fmt::format(
           "{} applied the put of {} again after that of {}, although the client had sent it only once.",
           to_string(reader), value, quote_start(missed.value)),
       {sending(*run.first_appends[found.put], "replicates " + value),
        sending(*missed.ok(), "acknowledges the later put"),
        decision(*found.copy.append, "replicates the first again, as " + run.tree.name_of(found.copy.entry)),
        sending(*found.get.ok(), found.get.is_comparison ? "answers a cas without the later put"
                                                         : "answers a get with " + value)},
       found.get.key}};
}

check_result check_applied_twice(const checked_run& run) {
  check_result result;
  std::map<std::pair<put_index, replica_id>, std::size_t> forwarded;
  for (const auto& item : run.sent_between({}, run.logs.valid_until))
    if (item.part == role::other && item.is_delivered() && item.body->puts.size() == 1 &&
        run.leadership_of(item.to, item.arrival))
      result.is_exercised |= ++forwarded[{item.body->puts.front(), item.to}] > 1;
  for_each_request(run, [&](const operation& get) {
    if (const auto put = !get.is_put && get.ok() ? run.observed.put_of(get.value) : std::nullopt)
      if (const auto found = find_repeated(run, get, *put))
        result.instances.push_back(word_applied_twice(run, *found));
  });
  return result;
}

} // namespace

definition applied_twice() {
  return {{.id = rule::applied_twice,
           .name = "applied-twice",
           .kind = rule_kind::safety,
           .section = "8",
           .remedy = "Remember the MIDs of the puts that you have applied, and skip a second copy.",
           .demand =
               "A request that the replicas pass on or propose again can enter the log twice. The state "
               "machine remembers the ids of the requests that it has applied, and ignores a second "
               "copy.",
           .situation = "a replica passes the same put to its leader twice",
           .may_follow_from = {rule::phantom_entry},
           .code_words = "log append("},
          {input::appends, input::values, input::positions},
          check_applied_twice};
}

} // namespace troupe::diagnosis::rules
