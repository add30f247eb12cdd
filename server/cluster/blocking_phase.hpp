#pragma once

#include <cstdint>
#include <string_view>

namespace troupe::cluster {

/// How a command such as BLPOP behaves if it finds no data.
enum class blocking_phase : std::uint8_t {
  non_blocking, ///< replies null, as in a transaction or a script
  probe,        ///< a read that reports whether there is data, without consuming it
  first_attempt,
  retry, ///< the client has blocked before, so keys of another type are skipped
};

constexpr std::string_view to_string(blocking_phase phase) {
  constexpr std::string_view names[] = {"non_blocking", "probe", "first_attempt", "retry"};
  return names[static_cast<std::size_t>(phase)];
}

} // namespace troupe::cluster
