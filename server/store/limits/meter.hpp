#pragma once

// Measures the memory and time that one request really uses. See server/docs/design/scripts.md.

#include "server/store/limits/limits.hpp"
#include "server/store/limits/memory_budget.hpp"

#include <chrono>
#include <cstddef>
#include <optional>

namespace troupe::store {

/// How the store reads its thread's heap and a clock. Nodes read different values, so applying an entry must
/// not depend on them.
struct resource_gauges {
  /// The bytes that the calling thread has allocated, minus those that it has freed.
  std::int64_t (*heap_bytes)() = [] { return std::int64_t{0}; };
  /// A monotonic clock. If it is null, each poll counts as `poll_time`, which is repeatable.
  std::chrono::nanoseconds (*clock)() = nullptr;
  /// Never null, and must outlive the store.
  memory_budget* budget = &memory_budget::unlimited();

  static constexpr std::chrono::nanoseconds poll_time{100};
};

/// Stops a read, or the trial of a write, at `max-request-memory` and `max-request-time-ms`, and at the end
/// of the process's budget. The functions that check a limit throw `command_error`, and keep throwing
/// afterwards. A write may call them only while its data structures are consistent; its trial then reverts
/// it.
class meter {
 public:
  /// A meter that does not run, and accepts everything.
  meter() = default;
  /// @param room_bytes  how far the data is below `maxmemory`; see `allow_long_string`
  meter(const resource_gauges& gauges, const apply_limits& limits, std::uint64_t room_bytes = 0);

  /// Call in each iteration of a loop. Checks the heap, and now and then the time.
  void poll() {
    if (is_running_)
      on_poll();
  }
  /// Checks the heap and the time. Call before or after a step that may be long.
  void check();
  /// Call before a single allocation that may be large.
  void announce(std::uint64_t bytes);
  /// Raises the limit by the bytes that a stored string gains, if the room below `maxmemory` holds them. Call
  /// it only for a gain of more than a page, so that many short strings stay under the limit.
  void allow_long_string(std::uint64_t bytes);
  /// Checks how much `used_memory` has grown. A COPY shares its data, but not after a restart.
  void check_data_growth(std::uint64_t bytes);

  /// What happens between these two does not count: Lua has its own limits, and lets other actors run.
  void pause();
  void resume();

  std::uint64_t polls() const { return polls_; }

 private:
  void on_poll();
  void check_budget(std::uint64_t used_bytes, std::uint64_t next_bytes);
  std::chrono::nanoseconds now() const;
  [[noreturn]] void exceed(const named_limit& limit);

  resource_gauges gauges_;
  apply_limits limits_;
  bool is_running_ = false;
  bool is_paused_ = false;
  const named_limit* exceeded_ = nullptr;
  std::uint64_t max_bytes_ = 0;
  std::uint64_t room_bytes_ = 0;
  std::uint64_t polls_ = 0;
  std::uint64_t budget_checked_at_ = 0; ///< the bytes that had been used then
  bool has_exceeded_budget_ = false;
  /// Each is the reading at the start, moved by the pauses. While paused, it is minus what has been used.
  std::int64_t heap_origin_ = 0;
  std::optional<std::chrono::nanoseconds> time_origin_; ///< read late, because most reads never need it
};

} // namespace troupe::store
