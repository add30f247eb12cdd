#pragma once
// Traced virtual-time runs and helpers for the exporter tests.

#include "app/trace/export/exporter.hpp"

#include <rapidjson/document.h>
#include <string>
#include <vector>

namespace troupe::test {

struct traced_run {
  std::string name;
  std::string text;
  trace::timeline timeline;
};

/// Scenarios with crashes, message loss and partitions, followed by chaos runs. Computed once and cached.
const std::vector<traced_run>& traced_runs();

trace::timeline timeline_of(const std::string& text);

/// An exporter's output, and the records in the order in which it received them.
struct export_result {
  std::string text;
  std::vector<trace::trace_record> records;
};

enum class target { perfetto, history };
export_result export_as(target format, const trace::timeline& timeline);

/// Fails the test if `text` is not valid JSON.
rapidjson::Document parse_json(const std::string& text);

} // namespace troupe::test
