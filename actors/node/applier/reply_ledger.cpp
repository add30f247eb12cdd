#include "actors/node/applier/reply_ledger.hpp"

#include "protocol/stable_hasher.hpp"

#include <utility>

namespace troupe::actors {

/// The members load snapshots of different ages, so nothing here may depend on the entries before that mark.
reply_ledger reply_ledger::without_hashes() {
  reply_ledger ledger;
  ledger.is_hashing_ = false;
  ledger.hashes_.last_write = {1};
  return ledger;
}

void reply_ledger::on_reply(log_index index, std::string_view reply) {
  if (!is_hashing_)
    return;
  hashes_.running = stable_hash(reply, hashes_.running + index.value);
  hashes_.last_write = index;
}

void reply_ledger::on_mark(const reply_mark& mark, log_index index) {
  if (hashes_.awaits_record() || mark.previous != hashes_.mark)
    return;
  hashes_.mark = index;
  hashes_.marked = std::exchange(hashes_.running, 0);
  if (!std::exchange(is_hashing_, true))
    hashes_.recorded = index;
}

std::optional<index_range> reply_ledger::on_record(const reply_record& record, wall_time time) {
  if (!hashes_.awaits_record() || record.mark != hashes_.mark)
    return std::nullopt;
  const index_range range{std::exchange(hashes_.recorded, record.mark), record.mark};
  const auto own = std::exchange(hashes_.marked, 0);
  if (!record.hash) {
    disagreement_ = range;
    disagreed_at_ = time;
  } else if (time.ms >= disagreed_at_.ms + disagreement_memory.count()) {
    disagreement_.reset();
  }
  return record.hash.value_or(own) == own ? std::nullopt : std::optional(range);
}

} // namespace troupe::actors
