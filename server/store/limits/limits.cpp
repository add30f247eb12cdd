#include "server/store/limits/limits.hpp"

#include "server/store/command_error.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::store {

apply_limits default_limits_for(std::uint64_t node_bytes) {
  constexpr std::uint64_t process_bytes = 300'000'000; // buffers, the log's cache and one request
  constexpr std::uint64_t min_maxmemory = 8 << 20;
  constexpr std::uint64_t min_request_bytes = 32 << 20; // twice the largest command
  apply_limits limits;
  const auto by_sizing_rule = (node_bytes - std::min(node_bytes, process_bytes)) / 3 * 2;
  limits.maxmemory = std::max({by_sizing_rule, node_bytes / 8, min_maxmemory});
  limits.memory_bytes = std::clamp(node_bytes / 8, min_request_bytes, limits.memory_bytes);
  limits.script_memory_bytes = std::clamp(node_bytes / 8, min_request_bytes, limits.script_memory_bytes);
  limits.reply_bytes = std::clamp(node_bytes / 16, min_request_bytes, limits.reply_bytes);
  return limits;
}

std::string limit_error(const apply_limits& limits, const named_limit& limit) {
  const auto* const remedy =
      limit.name == reply_limit.name ? "Read the data in parts" : "Split the work into smaller requests";
  return fmt::format("ERR request exceeds {} ({}, see TROUPE LIMITS). {}; this command had no effect",
                     limit.name, limits.*limit.value, remedy);
}

void throw_limit_error(const apply_limits& limits, const named_limit& limit) {
  throw command_error{limit_error(limits, limit), true};
}

} // namespace troupe::store
