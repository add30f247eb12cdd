#pragma once

#include "actors/trace/context.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <map>

namespace troupe::testkit {

/// Returns the message id (MID) that a course replica's request with this number has.
inline std::string mid_of(request_number number) { return "M" + std::to_string(number); }

/// The requests of a cluster's clients.
struct request_log {
  /// Returns the request with this MID, or null.
  const tracked_request* find(const std::string& mid) const {
    const auto found = by_mid.find(mid);
    return found == by_mid.end() ? nullptr : &all[found->second];
  }
  /// Strictly increasing, so that a request is ordered after the preceding reply even if no time has passed.
  instant next_timestamp(instant now) { return last_timestamp = std::max(now, last_timestamp + duration(1)); }

  std::deque<tracked_request> all;
  std::map<std::string, request_number> by_mid;
  /// With a trace: the record of each request's reply, or else of its first sending. By MID.
  std::map<std::string, trace::context> records;
  std::map<request_number, reply_callback> callbacks; ///< of pending requests
  instant last_timestamp{};
};

} // namespace troupe::testkit
