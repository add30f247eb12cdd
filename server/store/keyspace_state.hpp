#pragma once
// Everything that commands operate on. Most handlers need only their database, and so only
// command_context.hpp.

#include "protocol/random_source.hpp"
#include "server/cluster/blocking_phase.hpp"
#include "server/cluster/shards/shard_state.hpp"
#include "server/store/acl/user_table.hpp"
#include "server/store/databases/database.hpp"
#include "server/store/databases/held_pops.hpp"
#include "server/store/dispatch/command_info.hpp"
#include "server/store/limits/meter.hpp"
#include "server/store/lua/engine.hpp"
#include "server/store/lua/function_libraries.hpp"
#include "server/store/lua/script_cache.hpp"
#include "server/store/lua/script_host.hpp"
#include "server/store/replicated_settings.hpp"

#include <optional>
#include <vector>

namespace troupe::store {

using cluster::blocking_phase;

/// The phase of the running command, and its outcome; see `result`.
struct blocking_state {
  blocking_phase phase = blocking_phase::non_blocking;
  blocking_status status = blocking_status::done;
  troupe::command resolved;
};

/// State shared by the commands of one request.
struct request_context {
  std::uint64_t acl_steps_left = max_acl_steps; ///< for matching the caller's patterns
  std::optional<random_source> rng;             ///< created on first use
  bool is_script = false;                       ///< the commands come from redis.call
  user_ptr restricted_user;                     ///< null if the commands need no permission check

  void reset() {
    acl_steps_left = max_acl_steps;
    rng.reset();
  }
};

class retention_gauge;
class script_request;

/// The replicated state outside the databases. Copying is O(1), and a savepoint reverts all of it.
struct keyspace_metadata {
  void use_settings(settings_ptr changed) {
    settings = std::move(changed);
    limits = settings->limits();
  }

  std::uint32_t version = latest_cluster_version; ///< the active cluster version
  script_cache scripts;
  function_libraries libraries;
  held_pops pops;
  user_table_ptr users = user_table::initial();
  settings_ptr settings = std::make_shared<replicated_settings>();
  apply_limits limits;            ///< a copy of those in `settings`
  cluster::shard_state_ptr shard; ///< set if and only if `db_metadata::is_sharded`
};

/// The state that all nodes agree on, and that a snapshot holds.
struct keyspace_data : keyspace_metadata {
  static constexpr std::size_t db_count = 16;

  keyspace_data();
  ~keyspace_data();
  keyspace_data(const keyspace_data&) = delete;
  keyspace_data& operator=(const keyspace_data&) = delete;

  /// A shard has only database 0 for its clients; see slots/staging.hpp.
  std::span<const database> client_databases() const { return {databases.data(), shard ? 1 : db_count}; }
  /// Of the held pops and all databases, including the keys that have expired.
  std::size_t allocated_bytes() const;

  db_context shared;
  std::vector<database> databases;
};

/// What this node needs to execute a request. It is not replicated, and carries nothing from one entry to the
/// next that may affect a write.
struct execution_state {
  lua::engine engine;
  step_counting_host default_host;
  script_host* host = &default_host;
  script_request* running_request = nullptr; ///< null unless Lua may run
  retention_gauge* retention = nullptr;      ///< null unless an entry is being applied or tried
  log_index entry_index;                     ///< of the current write
  std::string_view entry_session;            ///< of the current write
  bool may_hold_pop = false; ///< the current write is a single command; see execution/redelivery.hpp
  /// RNG seed and stream: the position and term of the current write. Arbitrary for reads.
  std::uint64_t rng_seed = 0;
  std::uint64_t rng_stream = 0;
  /// For requests that are reads. Seeding a generator for each would take longer than the rest of the
  /// request.
  random_source read_rng{0, 0};
  bool is_read = false;       ///< the current request is one
  request_context replicated; ///< for commands that every node executes
  request_context local;      ///< for reads, which only the client's node executes, even in a transaction
  store::meter meter;         ///< runs in reads and trials, but not for the writes of an entry
  blocking_state blocking;
  std::vector<cluster::access_denied> denials; ///< of the current operation
  bool is_out_of_memory = false; ///< `exceeds_maxmemory` when the current write began; see oom.hpp
};

/// What commands operate on. Code that executes none takes only the `keyspace_data`.
struct keyspace_state : keyspace_data, execution_state {};

} // namespace troupe::store
