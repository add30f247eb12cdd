#include "server/store/limits/memory_budget.hpp"

namespace troupe::store {

memory_budget& memory_budget::unlimited() {
  struct unlimited_budget final : memory_budget {
    memory_level level_after(std::uint64_t) override { return memory_level::ok; }
  };
  static unlimited_budget budget;
  return budget;
}

bool exceeds_budget(memory_budget& budget, std::uint64_t used_bytes, std::uint64_t next_bytes) {
  constexpr std::uint64_t small_request_bytes = 4 << 20;
  return used_bytes + next_bytes > small_request_bytes &&
         budget.level_after(next_bytes) >= memory_level::critical;
}

} // namespace troupe::store
