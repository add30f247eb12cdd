#pragma once
// Renders a trace as a self-contained HTML report. See docs/page.md.

#include "actors/trace/read.hpp"

#include <chrono>
#include <iosfwd>
#include <string>
#include <string_view>

namespace troupe::page {

/// Writes the report. Runs the same checks as `troupe-check trace` and highlights violations.
/// @param limit  time limit of the linearizability check
void write(const trace::story& s, std::ostream& to,
           std::chrono::nanoseconds limit = std::chrono::seconds(10));

/// Writes the report to a file. Throws std::runtime_error with a one-line message containing the path.
void write(const trace::story& s, const std::string& path);

/// The HTML template built from app/web/. Contains `trace_placeholder` exactly once.
std::string_view viewer();
inline constexpr std::string_view trace_mark = "<!--TRACE-->";

} // namespace troupe::page
