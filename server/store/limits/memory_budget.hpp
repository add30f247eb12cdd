#pragma once

// How close this process is to the memory limit that would end it. See server/docs/design/exhaustion.md.

#include <cstdint>
#include <string_view>

namespace troupe::store {

/// The last part of a process's memory is a reserve for what it cannot refuse: committed entries, and the
/// messages of its peers.
enum class memory_level : std::uint8_t {
  ok,       ///< the reserve is untouched
  low,      ///< it is in use: views are dropped, and large requests wait
  critical, ///< half is gone: large reads and trials fail, and the largest clients are disconnected
  exhausted ///< three quarters are gone, so the data itself must be the cause: it may not grow
};

/// The one measurement on which all parts of a node act. Nodes read different values, so the result of an
/// entry must not depend on it. Only the thread of the router and the client network actor may use it.
class memory_budget {
 public:
  virtual ~memory_budget() = default;

  /// The level that the process would have after allocating `bytes` more. It is cheap enough to call for each
  /// command and each read from a socket. Freed memory counts at once, but memory that was only handed to
  /// another thread or to a queue does not.
  virtual memory_level level_after(std::uint64_t bytes) = 0;
  memory_level level() { return level_after(0); }
  /// The level that the process would have if no other process shared its limit, as in a control group.
  virtual memory_level own_level() { return level(); }
  /// How much the process could allocate before it is `exhausted`, when a level was last read.
  virtual std::uint64_t spare_bytes() const { return UINT64_MAX; }
  /// The most `used_memory` with which the process can serve, and start again. It is constant.
  virtual std::uint64_t data_capacity() const { return UINT64_MAX; }

  /// Whether half of what `exhausted` leaves was gone too, when a level was last read.
  virtual bool is_depleted() const { return false; }
  /// The gaps between allocations, which loading the data anew would close; 0 if they are less than half of
  /// the reserve. Slow.
  virtual std::uint64_t large_gap_bytes() const { return 0; }

  /// A budget whose level is always `ok`.
  static memory_budget& unlimited();
};

inline constexpr std::string_view no_memory_error =
    "OOM This node is short of memory for such a large request; this command had no effect";

/// Whether a read, a trial or a script must stop, because the process is about to run out of memory. Small
/// requests never must, so that deleting and administration always work.
/// @param used_bytes  what it has allocated so far
/// @param next_bytes  what it is about to allocate
bool exceeds_budget(memory_budget& budget, std::uint64_t used_bytes, std::uint64_t next_bytes);

} // namespace troupe::store
