#pragma once
// Finds the keys for which replaying the source's commands on the target was not enough. See
// server/docs/design/keyspace.md.

#include "server/admin/import/command_keys.hpp"
#include "server/admin/import/expiry_table.hpp"
#include "server/admin/import/translation.hpp"

#include <set>

namespace troupe::admin {

struct replayed_command {
  replicated_command command;
  command_keys keys;
  staleness leaves = staleness::none; ///< in the keys that it writes, even if nothing goes wrong
};

struct stale_key {
  key_name name;
  staleness part;
};

/// The invariant: a key that is neither stale nor known to differ is the same in the target as it was in the
/// source after the last recorded command, except that the target may have expired it already.
class stale_keys {
 public:
  /// Call in the order of the stream, once the target has answered the command.
  /// @param now_ms  not before the time at which the target executed it, on the target's clock
  void record(const replayed_command& replayed, std::int64_t now_ms);

  /// The target now has the source's value.
  void set_copied(const key_record& record);
  /// The target no longer has a key that the source does not show.
  void set_deleted(const key_name& name);
  /// The target is about to get the source's metadata.
  void set_metadata_copied(const key_name& name);
  /// The key differs, and copying it is pointless until a command uses it: it cannot be copied, or it belongs
  /// to the target's other data.
  void set_different(const key_name& name);

  /// Up to `count` stale keys. Successive calls take turns through all of them.
  std::vector<stale_key> next(std::size_t count);
  std::size_t size() const { return stale_.size(); }
  expiry_table& expiries() { return expiries_; }

 private:
  bool has_wrong_input(const replayed_command& replayed, std::int64_t now_ms) const;
  void mark(const key_name& name, staleness part);
  void record_flush(const replicated_command& command);
  void swap_databases(std::uint64_t first, std::uint64_t second);

  expiry_table expiries_;
  std::map<key_name, staleness> stale_;
  std::set<key_name> different_;
  key_name last_returned_;
};

} // namespace troupe::admin
