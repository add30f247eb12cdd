#pragma once
// Elle's internal consistency check.

#include "testkit/check/transactions/anomaly.hpp"

namespace troupe::transactions {

/// Reports reads that contradict the transaction's own reads and appends.
void check_internal_consistency(const list_append_history& history, anomaly_collector& anomalies);

} // namespace troupe::transactions
