#pragma once
// The reply to TROUPE BACKUP: a series of bulk strings, each with one encoded `backup_part`. A header comes
// first, then the data of a snapshot, then the end. The node closes the connection after the last.

#include "protocol/added_field.hpp"
#include "protocol/fields.hpp"
#include "protocol/types.hpp"
#include "server/cluster/shards/slot_table.hpp"

#include <cstdint>
#include <string>
#include <variant>

namespace troupe::cluster {

/// The part of a sharded cluster that a backup holds.
struct backup_shard {
  std::string name;              ///< empty if the cluster is not a shard
  std::vector<slot_range> slots; ///< see `shard_state::stored_slots`
  bool operator==(const backup_shard&) const = default;
  TROUPE_FIELDS("backup_shard", name, slots);
};

struct backup_header {
  replica_id member; ///< the only member in the snapshot
  log_index index;   ///< of the last entry that the snapshot covers
  term_number term;
  wall_time time;                  ///< that entry's log time
  std::int64_t unix_offset_ms = 0; ///< Unix time minus log time
  std::uint64_t keys = 0;          ///< as DBSIZE counts them, in all databases
  encoding::added<1, backup_shard> shard = {};
  TROUPE_CODED_FIELDS("backup_header", 1, member, index, term, time, unix_offset_ms, keys, shard);
};

struct backup_data {
  std::string bytes;
  TROUPE_CODED_FIELDS("backup_data", 2, bytes);
};

struct backup_end {
  std::uint64_t checksum = 0; ///< of all data, by `stable_hasher`
  TROUPE_CODED_FIELDS("backup_end", 3, checksum);
};

using backup_part = std::variant<backup_header, backup_data, backup_end>;

} // namespace troupe::cluster
