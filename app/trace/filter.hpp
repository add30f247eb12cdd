#pragma once
// Which records are shown.

#include "actors/trace/read.hpp"

#include <optional>
#include <set>
#include <string>
#include <vector>

namespace troupe::trace_app {

/// Every condition that is set has to hold; of the values of one, any will do.
class filter {
 public:
  std::vector<std::string> replicas; ///< or clients, of network records
  std::vector<std::string> actors;   ///< rooms; `net` for the network between replicas
  std::vector<std::string> types;    ///< of the message itself or of the one it carries
  std::vector<std::string> terms;
  std::vector<std::string> keys;
  std::vector<std::string> clients;
  std::vector<std::string> mids;
  std::optional<double> from_s; ///< since the run began
  std::optional<double> to_s;
  bool changes = false; ///< only what changed raft's state

  /// Takes the records in their order: answers do not say which keys were asked for.
  /// `began`: when the run did, in ns.
  bool passes(const trace::record& r, std::int64_t began);

 private:
  bool is_about_keys(const trace::record& r);
  bool is_about_keys(const trace::value& v);

  std::set<std::string> about_keys_; ///< clients and MIDs of the requests for `keys`
};

/// Whether somewhere in it a member of this name has this value.
bool mentions(const trace::value& v, std::string_view name, const std::string& wanted);

} // namespace troupe::trace_app
