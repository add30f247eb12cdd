#pragma once
// The expiry times of the source's keys and hash fields, at the current point of the replication stream.

#include "server/admin/import/command_stream.hpp"
#include "server/admin/import/snapshot.hpp"

#include <map>
#include <unordered_map>

namespace troupe::admin {

/// Errs on the early side: it may hold a time for a key that has a later one, or none. All times are Unix
/// times in milliseconds.
class expiry_table {
 public:
  /// Replaces what is known about the key.
  void assign(const key_record& record);
  /// @param command  as `translate` produces it
  void update(const replicated_command& command);
  /// Whether the command may have had another effect than on the source, because the key, or a field that the
  /// command needs, has expired by `now_ms`.
  bool may_have_missed(const key_name& name, const arg_list& command, std::int64_t now_ms) const;
  /// Whether the command only deletes what has expired by `now_ms`, as a master does on its own.
  bool is_expiry(const replicated_command& command, std::int64_t now_ms) const;
  /// Forgets the keys that have expired before `time_ms`. The source sends no DEL for a key that goes with
  /// its last element. Does nothing until the table has doubled in size.
  void prune(std::int64_t time_ms);

 private:
  using time_map = std::unordered_map<std::string, std::int64_t>;
  struct database {
    time_map keys;
    std::unordered_map<std::string, time_map> fields;
  };

  void erase(const key_name& name);
  void copy(const key_name& from, const key_name& to);
  void update_string(const replicated_command& command);
  void update_fields(const replicated_command& command);
  void update_restored(const replicated_command& command);
  bool is_due(const key_name& name, std::int64_t now_ms) const;
  /// Null if no field has a TTL.
  const time_map* fields_of(const key_name& name) const;
  std::size_t size() const;

  std::map<std::uint64_t, database> databases_;
  std::size_t pruned_size_ = 0;
};

} // namespace troupe::admin
