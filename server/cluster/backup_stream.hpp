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
  static constexpr std::string_view type_name = "backup_shard";
  std::string name;              ///< empty if the cluster is not a shard
  std::vector<slot_range> slots; ///< see `shard_state::stored_slots`
  bool operator==(const backup_shard&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"name", &backup_shard::name}, field{"slots", &backup_shard::slots}};
  }
};

struct backup_header {
  static constexpr std::string_view type_name = "backup_header";
  static constexpr std::uint8_t code = 1;
  replica_id member; ///< the only member in the snapshot
  log_index index;   ///< of the last entry that the snapshot covers
  term_number term;
  wall_time time;                  ///< that entry's log time
  std::int64_t unix_offset_ms = 0; ///< Unix time minus log time
  std::uint64_t keys = 0;          ///< as DBSIZE counts them, in all databases
  encoding::added<1, backup_shard> shard = {};
  static constexpr auto fields() {
    return std::tuple{field{"member", &backup_header::member},
                      field{"index", &backup_header::index},
                      field{"term", &backup_header::term},
                      field{"time", &backup_header::time},
                      field{"unix_offset_ms", &backup_header::unix_offset_ms},
                      field{"keys", &backup_header::keys},
                      field{"shard", &backup_header::shard}};
  }
};

struct backup_data {
  static constexpr std::string_view type_name = "backup_data";
  static constexpr std::uint8_t code = 2;
  std::string bytes;
  static constexpr auto fields() { return std::tuple{field{"bytes", &backup_data::bytes}}; }
};

struct backup_end {
  static constexpr std::string_view type_name = "backup_end";
  static constexpr std::uint8_t code = 3;
  std::uint64_t checksum = 0; ///< of all data, by `stable_hasher`
  static constexpr auto fields() { return std::tuple{field{"checksum", &backup_end::checksum}}; }
};

using backup_part = std::variant<backup_header, backup_data, backup_end>;

} // namespace troupe::cluster
