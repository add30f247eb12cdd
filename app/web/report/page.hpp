#pragma once
// Renders a trace as a self-contained HTML report. See docs/debugging.md.

#include "testkit/check/trace/explanation.hpp"
#include "testkit/trace/reader.hpp"

#include <chrono>
#include <iosfwd>
#include <string>
#include <string_view>

namespace troupe::web {

/// What the simulator knows about a run, beyond its trace.
struct annotations {
  std::vector<std::string> grades{};   ///< the counts and tiers, and then the explanation of each bad one
  std::vector<trace::fact> findings{}; ///< broken rules, and their evidence
  std::string source{};                ///< the source lines behind a finding
  std::string doubt{};                 ///< why the run is inconclusive; empty if it is not
};

inline constexpr std::chrono::seconds default_check_time{10};

/// Writes the report. Runs the same checks as `troupe-check trace` and highlights violations.
/// @param limit  time limit of the linearizability check
void write(const trace::timeline& timeline, std::ostream& out,
           std::chrono::nanoseconds limit = default_check_time, const annotations& notes = {});

/// The HTML template built from app/web/. Contains `trace_placeholder` exactly once.
std::string_view viewer();
inline constexpr std::string_view trace_placeholder = "<!--TRACE-->";

} // namespace troupe::web
