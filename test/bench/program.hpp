#pragma once
// The entry point of a benchmark.

#include "app/program.hpp"

#include <cstdio>
#include <functional>
#include <string>

namespace troupe::bench {

/// Runs a benchmark. Returns exit code 0, or 2 after printing a one-line error. Output is line-buffered, so
/// that rows appear immediately even through a pipe.
inline int run(const std::string& name, const std::function<void()>& measure) {
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  return app::run_program(name, 2, [&] {
    measure();
    return 0;
  });
}

} // namespace troupe::bench
