#pragma once
// Finds the likely cause of a failure that no rule is proven to have caused. Private to the diagnosis.
//
// A rule is checked forwards, and needs a proof. These checks go backwards from the failure, and only report
// what fits. They follow the clients' requests and values, and use as much of the protocol as is recognized.

#include "testkit/diagnosis/rules/rules.hpp"

namespace troupe::diagnosis::causes {

using rules::checked_run;
using operation_list = std::vector<const operation*>;

std::span<const rule_description> symptoms();

/// The last that was seen of a request that got no `ok`.
struct request_fate {
  auto operator<=>(const request_fate&) const = default;

  std::string_view text; ///< completes "The request was"
  std::string_view remedy;
  std::optional<rule> symptom{}; ///< none if a correct replica loses such requests too
};

request_fate fate_of(const checked_run& run, const operation& request);

// Each of these returns nullopt if nothing fits.

/// Explains why these requests were answered late or never.
std::optional<likely_cause> explain_stall(const checked_run& run, const operation_list& stalled);
/// Explains why the replicas have sent fewer messages than the scenario demands.
std::optional<likely_cause> explain_few_messages(const checked_run& run);
/// Explains the answer to a get, which should have had the value of `missed`.
std::optional<likely_cause> explain_wrong_value(const checked_run& run, const operation& get,
                                                put_index missed);
/// Explains the run's first failure, if that is a further reply to a rejected request.
std::optional<likely_cause> explain_second_reply(const checked_run& run);

} // namespace troupe::diagnosis::causes
