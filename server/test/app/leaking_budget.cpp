// Turns troupe-server into `leaking_server`, which stands for a defect that nobody has found yet: it has no
// memory budget, and each write that it applies beside a view leaks 8 MB.

#include "server/app/process/process_budget.hpp"
#include "server/common/crash_report.hpp"

namespace troupe::app {

store::memory_budget& process_budget(std::int64_t (*)()) {
  /// While an entry is applied, only views ask the budget, before each write.
  struct leaking_budget final : store::memory_budget {
    store::memory_level level_after(std::uint64_t bytes) override {
      if (bytes > 0 && common::is_applying_entry())
        leaked = new char[8 << 20];
      return store::memory_level::ok;
    }
    char* volatile leaked = nullptr;
  };
  static leaking_budget budget;
  return budget;
}

} // namespace troupe::app
