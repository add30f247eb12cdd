#include "store/budget.hpp"

#include "store/command_context.hpp"
#include "store/lua/step_budget.hpp"

#include <fmt/format.h>

namespace troupe::store {

void budget::charge_elements(std::uint64_t elements, std::uint64_t bytes) {
  constexpr std::uint64_t bytes_per_step = 8;
  charge_steps(elements * lua::step_budget::entry_cost + bytes / bytes_per_step);
}

void budget::reject(const named_limit& limit) const {
  throw command_error{
      fmt::format("ERR request exceeds {} ({}, see TROUPE LIMITS); this command had no effect", limit.name,
                  limits_.*limit.value),
      true};
}

} // namespace troupe::store
