#pragma once
// Progress lines on standard error.

#include "app/print.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdint>
#include <string>

namespace troupe::admin {

using steady = std::chrono::steady_clock;

inline std::string format_megabytes(std::uint64_t bytes) {
  return fmt::format("{:.1f} MB", static_cast<double>(bytes) / (1 << 20));
}

/// Prints a line every two seconds, unless it is unchanged.
class progress {
 public:
  /// @param make_line  called only if a line is due
  template <class F>
  void report(F make_line) {
    if (steady::now() < next_report_)
      return;
    next_report_ = steady::now() + interval;
    if (auto line = make_line(); line != last_line_) {
      app::print(stderr, "{}\n", line);
      last_line_ = std::move(line);
    }
  }

 private:
  static constexpr std::chrono::seconds interval{2};

  steady::time_point next_report_ = steady::now() + interval;
  std::string last_line_;
};

} // namespace troupe::admin
