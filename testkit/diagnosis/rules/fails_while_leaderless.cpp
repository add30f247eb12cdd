// The replicas answer `fail` during elections, and the clients retry at once.
//
// Evidence: a request has got many such replies that name no live leader.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

check_result check_fails_while_leaderless(const checked_run& run) {
  const auto& observed = run.observed;
  const auto loops = find_loops(observed, [&](const attempt& item) {
    return item.result == attempt::answer::fail &&
           (item.leader == no_replica || !observed.is_running(item.leader, item.reply.sent));
  });
  if (loops.requests.empty())
    return {};
  std::ptrdiff_t failures = 0;
  for (const auto& request : observed.operations)
    failures += std::ranges::count(request.attempts, attempt::answer::fail, &attempt::result) +
                (request.ok() ? 0 : 1);
  return report_loops(
      rule::fails_while_leaderless, loops,
      fmt::format("The replicas replied `fail` while they knew no live leader, for {} in all. The "
                  "retries of {} made {} of the {} failures.",
                  format_span(time_in(loops)), count_of(loops.requests.size(), "request"),
                  loops.rejections.size(), failures));
}

} // namespace

definition fails_while_leaderless() {
  return {{.id = rule::fails_while_leaderless,
           .name = "fails-while-leaderless",
           .kind = rule_kind::grade,
           .section = "8",
           .remedy = "Queue requests while no leader is known. A winner sends their appends at once.",
           .demand = "The course's clients retry at once, and each `fail` counts. Keep requests in a queue "
                     "while no leader is known, and serve or redirect them once there is one. A leader sends "
                     "the appends for them at once, not at its next heartbeat.",
           .code_words = "fail"},
          {},
          check_fails_while_leaderless};
}

} // namespace troupe::diagnosis::rules
