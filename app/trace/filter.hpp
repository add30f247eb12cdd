#pragma once
// The record filter of troupe-trace show.

#include "actors/trace/read.hpp"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// A record must match every condition that is set, and any one value of each condition.
class filter {
 public:
  std::vector<std::string> replicas; ///< also matches clients in network records
  std::vector<std::string> actors;   ///< actor names, or `net` for network records
  std::vector<std::string> types;    ///< matches a message or the message that it wraps
  std::vector<std::string> terms;
  std::vector<std::string> keys;
  std::vector<std::string> clients;
  std::vector<std::string> mids;
  std::optional<double> from_s; ///< seconds since the start of the run
  std::optional<double> to_s;
  bool changes = false; ///< only Raft state changes and notes

  /// Call in record order: replies contain no keys, so they are matched through earlier requests.
  /// @param start_time  start of the run, in ns
  bool passes(const trace::record& r, std::int64_t began);

 private:
  bool is_about_keys(const trace::record& r);
  bool is_about_keys(const trace::value& v);

  std::set<std::string> about_keys_; ///< clients and MIDs of the requests for `keys`
};

/// Whether a member with this name and value exists at any depth.
bool mentions(const trace::value& v, std::string_view name, const std::string& wanted);

} // namespace troupe::trace_app
