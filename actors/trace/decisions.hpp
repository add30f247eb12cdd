#pragma once
// Names and sentences for the decisions of the Raft core. Traces, logs, drills and the playground all use
// them.

#include "protocol/raft/decision.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::trace {

/// Returns what a sentence calls a replica.
using replica_namer = std::function<std::string(replica_id)>;

/// The names in traces and drills, which are those of the enumerators, in their order.
std::vector<std::string_view> act_names();
std::vector<std::string_view> reason_names();
std::string_view name_of(raft::act what);
std::string_view name_of(raft::because why);
/// Return nullopt for an unknown name.
std::optional<raft::act> parse_act(std::string_view name);
std::optional<raft::because> parse_reason(std::string_view name);

/// Returns a sentence with what `self` has decided, why, and the source of the rule:
///
///     3 refuses 5 its vote: 5's log ends in term 1, and its own in term 2 (section 5.4.1).
///
/// @param name  null: replicas are called by their ids
std::string describe(const raft::decision& made, replica_id self, const replica_namer& name = nullptr);
/// Returns only the reason, in which `self` is "it". It has no source and no full stop.
std::string describe_reason(const raft::decision& made, replica_id self, const replica_namer& name = nullptr);

/// Whether a replica campaigns, wins or gives up the leadership with this.
bool changes_leadership(raft::act what);

} // namespace troupe::trace
