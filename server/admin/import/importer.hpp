#pragma once
// The steps of `troupe-admin import`. See docs/operating/migrate.md.

#include "server/admin/import/snapshot.hpp"

namespace troupe::app::migration {

/// What to do if the target is not empty.
enum class existing_data : unsigned char { reject, remove, keep };

struct import_options {
  endpoint target;
  existing_data existing = existing_data::reject;
  bool follow = false;  ///< apply the source's writes until SIGINT or SIGTERM
  bool scan = false;    ///< do not attach as a replica
  slot_list slots = {}; ///< unless it is empty, copy only their keys. Precondition then: !follow
};

// These return whether the target equals the source in the end, apart from data that it was told to keep.
// They skip what cannot be copied, with a warning, and throw if the import cannot go on.

bool import_file(dataset file, const import_options& options);
/// Copies all masters of a Redis Cluster, and all shards of a Troupe.
bool import_server(const endpoint& source, const import_options& options);

} // namespace troupe::app::migration
