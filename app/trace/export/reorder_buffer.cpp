#include "app/trace/export/reorder_buffer.hpp"

#include <algorithm>

namespace troupe::trace {

namespace {

/// Guards against causal cycles in a corrupt file.
constexpr int max_deferrals = 64;

/// Timestamps are clamped so that arithmetic on them cannot overflow.
constexpr std::int64_t max_timestamp = std::int64_t{1} << 61U;
std::int64_t clamp_time(std::int64_t time_ns) { return std::clamp(time_ns, -max_timestamp, max_timestamp); }

} // namespace

void reorder_buffer::add(trace_record record) {
  record.sent = clamp_time(record.sent);
  record.begin = clamp_time(record.begin);
  record.end = clamp_time(record.end);
  const sort_key key(record.begin, record.id);
  if (record.id != 0)
    keys_[record.id] = key;
  pending_.emplace(key, pending_record{std::move(record)});
  if (pending_.size() > window_)
    emit_first();
}

void reorder_buffer::finish() {
  while (!pending_.empty())
    emit_first();
}

void reorder_buffer::emit_first() {
  for (;;) {
    auto first = pending_.extract(pending_.begin());
    auto& [record, deferrals] = first.mapped();
    const auto cause =
        record.cause == 0 || record.cause == record.id ? keys_.end() : keys_.find(record.cause);
    if (cause == keys_.end() || ++deferrals > max_deferrals) {
      keys_.erase(record.id);
      emit_(record);
      return;
    }
    first.key() = {cause->second.first + 1, record.id};
    keys_[record.id] = first.key();
    pending_.insert(std::move(first));
  }
}

} // namespace troupe::trace
