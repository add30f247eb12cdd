#pragma once
// Shows whether the commands of chaos runs have reached the cases that matter.

#include "testkit/cluster/test_cluster.hpp"

#include <map>

namespace troupe::testkit::chaos {

/// By the name of a command, and then by the shape of its reply: the reply without its numbers and strings.
using reply_counts = std::map<std::string, std::map<std::string, std::size_t>>;

reply_counts count_replies(const std::deque<tracked_request>& requests);
void add_counts(reply_counts& sum, const reply_counts& more);
/// Returns a line for each command, such as `cas: 1200 requests; 96.6 % stale; 3.4 % swapped`.
std::string describe(const reply_counts& counts);

} // namespace troupe::testkit::chaos
