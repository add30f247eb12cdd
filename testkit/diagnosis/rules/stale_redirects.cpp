// The replicas send a request in circles.
//
// Evidence: a request has got many redirects.

#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::rules {

namespace {

check_result check_stale_redirects(const checked_run& run) {
  const auto loops =
      find_loops(run.observed, [](const attempt& item) { return item.result == attempt::answer::redirect; });
  if (loops.requests.empty())
    return {};
  tally<std::string_view> targets;
  for (const auto* item : loops.rejections)
    ++targets[item->leader == no_replica                                 ? "no leader"
              : item->leader == item->reply.from                         ? "their own sender"
              : !run.observed.is_running(item->leader, item->reply.sent) ? "a dead leader"
                                                                         : "a live replica"];
  const auto usual = *most_frequent(targets);
  return report_loops(
      rule::stale_redirects, loops,
      fmt::format("The replicas sent {} in circles for {} in all, with {} redirects, of which {} named "
                  "{}. Redirects do not count as failures, but they keep the simulator busy.",
                  count_of(loops.requests.size(), "request"), format_span(time_in(loops)),
                  loops.rejections.size(), targets[usual], usual));
}

} // namespace

definition stale_redirects() {
  return {{.id = rule::stale_redirects,
           .name = "stale-redirects",
           .kind = rule_kind::grade,
           .section = "8",
           .remedy = "Queue a request until you next hear from a leader, and redirect it then.",
           .demand =
               "The course's clients follow a redirect at once. Keep a request in a queue until a leader"
               " has been heard from, and redirect it then.",
           .code_words = "redirect"},
          {},
          check_stale_redirects};
}

} // namespace troupe::diagnosis::rules
