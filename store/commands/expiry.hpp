#pragma once
// Times to live, as several commands take them.

#include "store/call.hpp"

namespace troupe::kv {

enum class time_unit : unsigned char { seconds, milliseconds };

/// Whether the nth word is EX, PX, EXAT or PXAT, and the same as at the place `before` if there was one.
bool is_time_unit(const call& c, std::size_t n, std::optional<std::size_t> before);
/// What `EX 10` means, whose first word is the nth. Or a refusal.
wall_time ending_time(const call& c, std::size_t n);
/// What the nth word means, counted from now.
wall_time ending_time(const call& c, std::size_t n, time_unit unit);

} // namespace troupe::kv
