#include "server/store/execution/savepoint.hpp"

#include "protocol/overloaded.hpp"
#include "server/store/keyspace_state.hpp"

#include <algorithm>

namespace troupe::store {

savepoint::savepoint(keyspace_data& state)
    : state_(state), first_record_(state.shared.undo.records_.size()),
      enclosing_version_(std::exchange(state.shared.undo.base_version_, state.shared.last_version)),
      db_metadata_(state.shared), keyspace_metadata_(state) {
  std::ranges::transform(state.databases, touched_versions_.begin(), &database::touched_version);
}

savepoint::~savepoint() {
  auto& undo = state_.shared.undo;
  undo.base_version_ = enclosing_version_;
  is_released_ ? merge_into_enclosing() : roll_back();
  if (!undo.is_active() && !undo.patch_bytes_.empty())
    undo = {};
}

void savepoint::roll_back() {
  auto& databases = state_.databases;
  const overloaded revert{
      [&](undo_log::swapped_databases& change) {
        databases[change.database].swap_contents(databases[change.other]);
      },
      [&](auto& change) { databases[change.database].undo(change); },
  };
  for (auto& records = state_.shared.undo.records_; records.size() > first_record_; records.pop_back())
    std::visit(revert, records.back());
  for (std::size_t n = 0; n < databases.size(); ++n)
    databases[n].restore_touched_version(touched_versions_[n]);
  static_cast<db_metadata&>(state_.shared) = std::move(db_metadata_);
  static_cast<keyspace_metadata&>(state_) = std::move(keyspace_metadata_);
}

/// Drops the old items that the enclosing savepoint does not need. Otherwise each script of a long
/// transaction would leave its own copy of a key.
void savepoint::merge_into_enclosing() {
  auto& undo = state_.shared.undo;
  const auto is_obsolete = [&](const undo_log::record& change) {
    const auto* const replaced = std::get_if<undo_log::replaced_item>(&change);
    return !undo.is_active() || (replaced && replaced->old && !undo.protects(**replaced->old));
  };
  const auto first = undo.records_.begin() + static_cast<std::ptrdiff_t>(first_record_);
  // Such a record may hold the last reference to a large collection.
  for (auto change = first; change != undo.records_.end(); ++change)
    if (auto* const replaced = std::get_if<undo_log::replaced_item>(&*change);
        !undo.is_active() && replaced && replaced->old)
      state_.shared.lazy_free.add(*std::exchange(replaced->old, std::nullopt));
  undo.records_.erase(std::remove_if(first, undo.records_.end(), is_obsolete), undo.records_.end());
}

} // namespace troupe::store
