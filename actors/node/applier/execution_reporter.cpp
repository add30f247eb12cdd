#include "actors/node/applier/execution_reporter.hpp"

#include "actors/node/router/write_window.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

/// The window of a node with a short timeout holds only a few times this.
constexpr duration max_unreported_time = std::chrono::milliseconds(5);

} // namespace

duration execution_reporter::cost_per_write() const {
  return (current_.time + last_.time) / std::max<std::int64_t>(current_.writes + last_.writes, 1);
}

void execution_reporter::on_executed(replica_id node, const write_sequence& write, std::size_t bytes) {
  ++current_.writes;
  auto& known = origins_[node];
  known.session = write.session;
  known.number = write.number;
  known.unreported_bytes += bytes;
  known.is_due |= ++known.unreported >= std::min(++known.in_period / 3, write_window::max_writes / 4) ||
                  known.unreported_bytes >= write_window::min_bytes / 4 ||
                  cost_per_write() * static_cast<std::int64_t>(known.unreported) >= max_unreported_time;
}

void execution_reporter::on_loaded(replica_id node, session_id session, std::uint64_t number) {
  if (number > 0)
    origins_[node] = {.session = session, .number = number, .is_due = true};
}

/// The write's next copy must acknowledge all replies so far, in case those have filled the session.
void execution_reporter::on_skipped(replica_id self, std::uint64_t number) {
  skipped_.push_back(number);
  if (const auto own = origins_.find(self); own != origins_.end())
    own->second.is_due |= own->second.unreported > 0;
}

execution_report execution_reporter::end_period() {
  auto report = take(true);
  last_ = std::exchange(current_, {});
  for (auto& [node, known] : origins_)
    known.in_last_period = std::exchange(known.in_period, 0);
  std::erase_if(origins_, [](const auto& known) { return known.second.in_last_period == 0; });
  return report;
}

/// The nodes that are writing get equal shares of the time.
execution_report execution_reporter::take(bool is_all_due) {
  execution_report report{{}, std::exchange(skipped_, {})};
  for (auto& [node, known] : origins_) {
    if (!known.is_due && (!is_all_due || known.unreported == 0))
      continue;
    report.list.push_back({node, {known.session, known.number, cost_per_write() * std::ssize(origins_)}});
    known.unreported = known.unreported_bytes = 0;
    known.is_due = false;
  }
  return report;
}

} // namespace troupe::actors
