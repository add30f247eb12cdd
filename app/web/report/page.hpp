#pragma once
// Renders a trace as a self-contained HTML report. See docs/trace_viewer.md.

#include "actors/trace/reader.hpp"

#include <chrono>
#include <iosfwd>
#include <string>
#include <string_view>

namespace troupe::web {

/// Writes the report. Runs the same checks as `troupe-check trace` and highlights violations.
/// @param limit  time limit of the linearizability check
void write(const trace::timeline& timeline, std::ostream& out,
           std::chrono::nanoseconds limit = std::chrono::seconds(10));

/// Writes the report to a file. Throws std::runtime_error with a one-line message containing the path.
void write(const trace::timeline& timeline, const std::string& path);

/// The HTML template built from app/web/. Contains `trace_placeholder` exactly once.
std::string_view viewer();
inline constexpr std::string_view trace_placeholder = "<!--TRACE-->";

} // namespace troupe::web
