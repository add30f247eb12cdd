#pragma once
// What EXEC needs to know about the CONFIG commands of a transaction.

#include "server/resp/connection/transaction.hpp"
#include "server/resp/settings.hpp"

namespace troupe::resp {

/// Whether a queued command gets or sets parameters. The transaction must then go through the log.
bool uses_settings(const transaction& txn);

/// The cluster-wide changes of the valid CONFIG SETs, in order.
std::vector<cluster::setting> replicated_changes(const settings& config, const transaction& txn);

} // namespace troupe::resp
