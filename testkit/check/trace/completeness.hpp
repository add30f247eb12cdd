#pragma once
// Tells whether a trace has enough of its run for a verdict on the replies.

#include "testkit/check/trace/client_history.hpp"

#include <string>

namespace troupe::trace {

/// Says why any store would pass with these operations; empty if that is not so.
std::string find_missing_success(const history::operations& operations);
std::string find_missing_success(const client_history& clients);

/// Says where a file has lost or repeated records after its first one; empty if none has. What is left then
/// proves nothing, not even a violation.
std::string find_lost_records(const timeline& timeline);

/// Says which file is damaged or cut off; empty if none is. The file of a single process may lack its end
/// record, because processes get killed.
std::string find_damage(const recording& file);
std::string find_damage(const timeline& timeline);

/// Says why the trace may lack client operations of its run; empty if it has them all.
std::string find_gap(const timeline& timeline);

} // namespace troupe::trace
