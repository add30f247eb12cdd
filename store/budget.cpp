#include "store/budget.hpp"

#include "store/call.hpp"
#include "store/lua/meter.hpp"

#include <fmt/format.h>

namespace troupe::kv {

void budget::visit(std::uint64_t elements, std::uint64_t bytes) {
  constexpr std::uint64_t bytes_per_step = 8;
  spend(elements * script::meter::for_entry + bytes / bytes_per_step);
}

void budget::reject(const named_limit& limit) const {
  throw refusal{fmt::format("ERR request exceeds {} ({}, see TROUPE LIMITS); this command had no effect",
                            limit.name, limits_.*limit.value),
                true};
}

} // namespace troupe::kv
