#pragma once
// Does each transaction agree with itself?

#include "testkit/check/transactions/finding.hpp"

namespace troupe::transactions {

/// Notes transactions that read something else than their own steps before allow.
void judge_each_alone(const history_of_lists& history, notebook& notes);

} // namespace troupe::transactions
