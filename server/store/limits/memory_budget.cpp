#include "server/store/limits/memory_budget.hpp"

namespace troupe::store {

memory_budget& memory_budget::unlimited() {
  struct unlimited_budget final : memory_budget {
    memory_level level_after(std::uint64_t) override { return memory_level::ok; }
  };
  static unlimited_budget budget;
  return budget;
}

} // namespace troupe::store
