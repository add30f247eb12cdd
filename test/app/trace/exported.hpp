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
  trace::story story;
};

/// Scenarios with crashes, message loss and partitions, followed by chaos runs. Computed once and cached.
const std::vector<traced_run>& traced_runs();

trace::story story_of(const std::string& text);

/// An exporter's output, and the records in the order in which it received them.
struct exported {
  std::string text;
  std::vector<trace::record> records;
};

enum class target { shiviz, shiviz_actors, perfetto, porcupine, history };
exported export_as(target t, const trace::story& s);

/// Fails the test if `text` is not valid JSON.
rapidjson::Document parsed(const std::string& text);

} // namespace troupe::test
