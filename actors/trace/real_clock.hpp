#pragma once
// Tells the readers of a real-time trace which clock its times come from.

#include "actors/trace/recorder.hpp"

#include <chrono>
#include <fstream>
#include <string>

namespace troupe::trace {

/// Returns the header with `clock` and `date`. Its `start_time` must come from `steady_clock`.
///
/// Processes share that clock if they have the same boot id, and their time namespaces the same offset.
inline header with_clock(header metadata) {
  using namespace std::chrono;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> metadata.clock;
  std::string name;
  std::int64_t offset_s = 0;
  std::int64_t offset_ns = 0;
  std::ifstream("/proc/self/timens_offsets") >> name >> offset_s >> offset_ns; // the monotonic clock is first
  if (offset_s != 0 || offset_ns != 0)
    metadata.clock += ' ' + std::to_string(offset_s) + ' ' + std::to_string(offset_ns);
  const auto age = steady_clock::now().time_since_epoch() - metadata.start_time.since_start;
  metadata.date = {floor<milliseconds>(system_clock::now().time_since_epoch() - age).count()};
  return metadata;
}

} // namespace troupe::trace
