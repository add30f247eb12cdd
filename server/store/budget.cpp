#include "server/store/budget.hpp"

#include "server/store/command_context.hpp"

#include <fmt/format.h>

namespace troupe::store {

void budget::charge_elements(std::uint64_t elements, std::uint64_t bytes) {
  constexpr std::uint64_t bytes_per_step = 8;
  charge_steps(elements * element_steps + bytes / bytes_per_step);
}

std::string limit_error(const apply_limits& limits, const named_limit& limit) {
  return fmt::format("ERR request exceeds {} ({}, see TROUPE LIMITS); this command had no effect", limit.name,
                     limits.*limit.value);
}

void budget::reject(const named_limit& limit) const {
  throw command_error{limit_error(limits_, limit), true};
}

} // namespace troupe::store
