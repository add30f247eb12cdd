#pragma once
// The record filter of troupe-trace show.

#include "testkit/trace/reader.hpp"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// A record must match every condition that is set, and any one value of each condition.
class filter {
 public:
  std::vector<std::string> replicas; ///< also matches clients in network records
  std::vector<std::string>
      actors; ///< actor names, with or without their numbers, or `net` for network records
  std::vector<std::string> types; ///< matches a message or the message that it wraps
  std::vector<std::string> terms;
  std::vector<std::string> keys;
  std::vector<std::string> clients;
  std::vector<std::string> mids;
  std::optional<double> from_s; ///< seconds since the start of the run
  std::optional<double> to_s;
  bool changes = false; ///< only Raft state changes and notes
  bool why = false;     ///< only notes, and decisions that `is_routine` does not accept

  /// Call in record order: replies contain no keys, so they are matched through earlier requests.
  /// @param start_time  start of the run, in ns
  bool matches(const trace::trace_record& record, std::int64_t start_time);

 private:
  bool matches_keys(const trace::trace_record& record);
  bool matches_network_keys(const trace::trace_record& record);
  bool matches_actor_keys(const trace::trace_record& record);
  bool matches_keys(const trace::value& node);
  bool mentions_matched_request(std::string_view json) const;
  bool matches_actor(const trace::trace_record& record) const;
  bool matches_content(const trace::trace_record& record) const;

  std::set<std::string, std::less<>> matched_mids_;
  std::set<std::string> matched_requests_;    ///< clients and MIDs of the requests for `keys`
  std::set<std::string> matched_values_;      ///< the values that they write
  std::set<std::uint64_t> matched_handlings_; ///< the ids of the `actor` records for `keys`
};

/// Whether a healthy cluster decides this for most requests.
bool is_routine(const raft::decision& made);

/// Whether a member with this name and value exists at any depth.
bool mentions(const trace::value& node, std::string_view name, const std::string& wanted);

} // namespace troupe::trace_app
