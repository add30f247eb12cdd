#include "server/store/databases/undo_log.hpp"

#include <algorithm>

namespace troupe::store {

void undo_log::add(record change) {
  if (is_active())
    records_.push_back(std::move(change));
}

void undo_log::add_patch(patched_string change, std::uint64_t new_version) {
  // One command can add several patches.
  const auto total = patch_bytes_.try_emplace(new_version, patch_bytes_of(change.version)).first;
  total->second += record_bytes + change.bytes.size();
  records_.push_back(std::move(change));
}

void undo_log::shrink_record(std::size_t database, const hashed_key_view& key, item_record& changed,
                             std::uint64_t new_version) {
  const auto* const elements = changed.has_string() ? nullptr : packed_elements(changed.open());
  if (!elements || !protects(*changed))
    return;
  auto& change = last_record_of(database, key);
  auto* const old =
      change.old && change.old->exclusive_value() ? packed_elements(*change.old->exclusive_value()) : nullptr;
  if (!old || (old->is_shared() && !old->shares_with(*elements)))
    return;
  const auto spent = patch_bytes_of(changed->version) + record_bytes;
  if (spent >= old->heap_bytes())
    return;
  listpack_difference patch(*old, *elements);
  if (spent + patch.heap_bytes() >= old->heap_bytes())
    return;
  patch_bytes_[new_version] = spent + patch.heap_bytes();
  change.patch = std::move(patch);
  *old = {};
}

/// Only the records of the same command follow it.
undo_log::replaced_item& undo_log::last_record_of(std::size_t database, const hashed_key_view& key) {
  const auto found = std::find_if(records_.rbegin(), records_.rend(), [&](const record& change) {
    const auto* const replaced = std::get_if<replaced_item>(&change);
    return replaced && replaced->database == database && replaced->key().bytes == key.bytes;
  });
  expects(found != records_.rend());
  return std::get<replaced_item>(*found);
}

} // namespace troupe::store
