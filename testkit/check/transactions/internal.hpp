#pragma once
// Elle's internal consistency check.

#include "testkit/check/transactions/finding.hpp"

namespace troupe::transactions {

/// Reports reads that contradict the transaction's own reads and appends.
void judge_each_alone(const history_of_lists& history, notebook& notes);

} // namespace troupe::transactions
