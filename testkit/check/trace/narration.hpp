#pragma once
// The parts of explain_failure, and the phrases that they share. Private to this folder.

#include "testkit/check/trace/explanation.hpp"
#include "testkit/check/trace/observed_run.hpp"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace troupe::trace {

/// Tells what happened to the value that a client should have seen, and where the one that it saw came from.
std::vector<fact> explain_wrong_value(const observed_run& run, const trace_record& violation);
/// Tells what the replicas did after the last fault.
std::vector<fact> explain_stall(const observed_run& run, const trace_record& violation);
/// Sums up the whole run, for a failure that no single event caused.
std::vector<fact> summarize_run(const observed_run& run, const trace_record& violation);

/// The time since the start of the run: `1.234567 s`.
std::string time_phrase(const observed_run& run, std::int64_t time);
/// A value or a key, abbreviated and in quotes.
std::string value_phrase(const std::string& text);
/// `a, b and c`.
std::string list_phrase(const std::vector<std::string>& items);
std::string list_phrase(const std::set<std::string>& items);
/// `1 request`, `2 requests`.
std::string count_phrase(std::size_t count, const std::string& noun);
/// `began to lead term 3` if `verb` is `began`. A claim that no append backs is worded as what was seen:
/// `named itself leader in term 3`.
std::string claim_phrase(const leadership& claim, const std::string& verb);
/// A message's type and the beginning of its members.
std::string message_phrase(const trace_record& record);

/// The last line in the period that looks like an exception, or else a line that makes up much of a replica's
/// output.
/// @param replica  empty for any
std::optional<fact> notable_output(const observed_run& run, const std::string& replica, std::int64_t from,
                                   std::int64_t until);

} // namespace troupe::trace
