#pragma once
// The data of a server at one moment, as an RDB file.

#include "server/admin/admin_client.hpp"
#include "server/admin/import/omissions.hpp"
#include "server/admin/import/spool_file.hpp"
#include "server/admin/slot_coverage.hpp"
#include "server/store/rdb/file_reader.hpp"

#include <chrono>
#include <functional>
#include <optional>
#include <set>

namespace troupe::admin {

using store::rdb::key_record;
using store::rdb::library_record;

/// A point in the replication stream of a Redis server.
struct replication_position {
  std::string id;
  std::uint64_t offset = 0; ///< in bytes
};

struct snapshot_summary {
  std::uint64_t stream_database = 0;     ///< selected where the replication stream continues
  std::set<std::string> skipped_modules; ///< they have data outside keys
  std::vector<omission> omissions;       ///< what is missing from the file, or was skipped in it
  bool is_from_cluster = false;          ///< Redis records this since 7.4, and Valkey since 8
};

/// Troupe does not replay append-only files, and each of them is only a part of the data.
inline constexpr std::string_view append_only_advice =
    "start redis-server on a copy of its directory, and import from that server";

struct snapshot {
  std::string name; ///< the path or the address, for messages
  spool_file file = {};
  std::optional<replication_position> position = {}; ///< if it was taken with PSYNC
  std::vector<omission> refused = {};                ///< what the server did not let a scan read
  slot_list only_slots = {}; ///< unless it is empty, `read` skips the keys of other slots, and all libraries

  /// Reads the whole file. Throws a std::runtime_error if it is corrupt or holds an unknown type, or if
  /// it is only the beginning of an append-only log.
  /// @param activity  for progress lines: `Loading`
  snapshot_summary read(std::string_view activity, const std::function<void(const key_record&)>& on_key,
                        const std::function<void(const library_record&)>& on_library) const;
  /// Whether streams have `entries-added`, `max-deleted-entry-id` and `entries-read`, as since Redis 7.0.
  bool has_stream_counters() const;
  /// The Unix time at which its server began to save it, rounded down. Nullopt if the file does not say.
  std::optional<std::chrono::seconds> creation_time() const;
};

/// The data behind one address: a snapshot of each shard.
struct dataset {
  std::string name; ///< the path or the address, for messages
  std::vector<snapshot> parts = {};
};

using snapshot_method = snapshot (*)(const endpoint&);
/// Takes the snapshots again if a slot has moved between them.
dataset take_dataset(const endpoint& server, snapshot_method take);

/// Builds a snapshot with SCAN and DUMP, for servers that refuse replicas. It is consistent only if no client
/// writes meanwhile. Throws if the server is still loading, or is a replica without its master.
snapshot scan_snapshot(const endpoint& server);

} // namespace troupe::admin
