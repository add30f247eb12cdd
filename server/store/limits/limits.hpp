#pragma once

// The cluster-wide limits on memory and time. See server/docs/design/scripts.md.

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::store {

/// Applying an entry checks only `maxmemory` and the hard limit of oom.hpp. The others restrict the node that
/// tries a write or serves a read.
struct apply_limits {
  std::uint64_t memory_bytes = 128 << 20; ///< how much one request may grow the heap, and the data
  std::uint64_t time_ms = 2'500;          ///< for the commands of one request, without the time in Lua
  std::uint64_t reply_bytes = 64 << 20;   ///< of one command or transaction
  std::uint64_t script_time_ms = 5'000;
  std::uint64_t script_memory_bytes = 128 << 20; ///< the Lua heap; also one redis.call, or its reply
  std::uint64_t script_effect_bytes = 32 << 20;  ///< the log entry with the effects and the reply
  std::uint64_t maxmemory = 0;                   ///< of all data; 0: unlimited. See oom.hpp
  std::uint64_t slot_move_bytes = 256 << 20;     ///< the largest slot that a shard begins to move

  friend bool operator==(const apply_limits&, const apply_limits&) = default;
};

/// The defaults for nodes that may each use `node_bytes` of memory. They follow the sizing rule of
/// server/docs/operating/scale.md, and have positive floors. They are part of the log's semantics, so
/// changing them requires a new cluster version.
apply_limits default_limits_for(std::uint64_t node_bytes);

/// A limit, its name in CONFIG and TROUPE LIMITS, and its range.
struct named_limit {
  std::string_view name;
  std::uint64_t apply_limits::*value;
  std::uint64_t min_value = 1'024;
  std::uint64_t max_value = std::uint64_t{1} << 40;
};

inline constexpr named_limit memory_limit{"max-request-memory", &apply_limits::memory_bytes};
inline constexpr named_limit time_limit{"max-request-time-ms", &apply_limits::time_ms, 1, 3'600'000};
inline constexpr named_limit reply_limit{"max-reply-size", &apply_limits::reply_bytes, 1'024, INT64_MAX};
inline constexpr named_limit script_time_limit{"max-script-time-ms", &apply_limits::script_time_ms, 1,
                                               3'600'000};
inline constexpr named_limit script_memory_limit{"max-script-memory", &apply_limits::script_memory_bytes};
inline constexpr named_limit script_effects_limit{"max-script-effects", &apply_limits::script_effect_bytes,
                                                  1'024, apply_limits{}.script_effect_bytes};
inline constexpr named_limit maxmemory_limit{"maxmemory", &apply_limits::maxmemory, 0, INT64_MAX};
inline constexpr named_limit slot_move_limit{"max-slot-move-bytes", &apply_limits::slot_move_bytes};
inline constexpr named_limit named_limits[] = {memory_limit,      time_limit,          reply_limit,
                                               script_time_limit, script_memory_limit, script_effects_limit,
                                               maxmemory_limit,   slot_move_limit};

/// The error message for a request that exceeds this limit.
std::string limit_error(const apply_limits& limits, const named_limit& limit);

/// Throws the `command_error` with that message.
[[noreturn]] void throw_limit_error(const apply_limits& limits, const named_limit& limit);

} // namespace troupe::store
