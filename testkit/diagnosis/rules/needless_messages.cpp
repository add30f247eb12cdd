// The replicas send more messages than the scenario's limit for full credit.

#include "testkit/diagnosis/grades.hpp"
#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

check_result check_needless_messages(const checked_run& run) {
  const auto tier =
      course::tier_of(static_cast<double>(run.stats.total_msgs), run.scenario.benchmarks->total_msgs);
  if (run.messages.empty() || !has_meaningful_grades(run.stats) || tier < first_bad_tier)
    return {};
  return {{{break_down_messages(run)}}};
}

} // namespace

definition needless_messages() {
  return {{.id = rule::needless_messages,
           .name = "needless-messages",
           .kind = rule_kind::grade,
           .section = "5.3",
           .remedy = "Send heartbeats only after a pause, and repeat a message only after a timeout.",
           .demand =
               "Send a heartbeat only to a follower that has had no append for a while, repeat entries "
               "only after a timeout, and put all waiting entries into one append. Longer intervals save"
               " the most, above all for peers that do not reply."},
          {input::tiers},
          check_needless_messages};
}

} // namespace troupe::diagnosis::rules
