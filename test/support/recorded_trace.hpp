#pragma once
// Records a trace in memory and reads it back.

#include "actors/trace/recorder.hpp"
#include "testkit/trace/reader.hpp"

#include <doctest/doctest.h>

namespace troupe::test {

class memory_sink : public trace::sink {
 public:
  void write(std::string_view records) override { text += trace::print(records); }
  std::string text = format(trace::header{"0", "virtual", "test", 1, "", "", 0});
};

inline trace::timeline load_trace(const memory_sink& sink) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(sink.text));
  REQUIRE(files.back().parse_error == "");
  REQUIRE(files.back().complete);
  return trace::timeline(std::move(files));
}

} // namespace troupe::test
