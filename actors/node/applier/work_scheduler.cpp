#include "actors/node/applier/work_scheduler.hpp"

#include <algorithm>

namespace troupe::actors {

std::optional<work_kind> work_scheduler::pick(kind_set ready) {
  std::optional<std::size_t> next;
  for (std::size_t kind = 0; kind < kind_count; ++kind)
    if (ready[kind] && (!next || debts_[kind] < debts_[*next]))
      next = kind;
  const auto least = next ? debts_[*next] : duration::max();
  for (auto& debt : debts_)
    debt -= std::min(debt, least);
  return next ? std::optional(static_cast<work_kind>(*next)) : std::nullopt;
}

/// Steps that take no time, as in a simulation, still take turns.
void work_scheduler::charge(work_kind kind, duration time) {
  auto& debt = debts_[static_cast<std::size_t>(kind)];
  debt += std::max<duration>(time, std::chrono::microseconds(1));
  if (kind == work_kind::read)
    debt = std::min(debt, max_read_debt);
}

} // namespace troupe::actors
