# The replicated state machine, its commands and its snapshots.
troupe_library(troupe_store INSTALL
  SOURCES
    keyspace.cpp
    operations.cpp
    precondition.cpp
    preferred_leaders.cpp
    replicated_settings.cpp
    replicated_store.cpp
    reply.cpp
    write_class.cpp
    acl/password.cpp
    acl/rules.cpp
    acl/user.cpp
    acl/user_table.cpp
    commands/arguments.cpp
    commands/bitmaps.cpp
    commands/blocking.cpp
    commands/dump.cpp
    commands/expire.cpp
    commands/functions.cpp
    commands/geo.cpp
    commands/hash_expire.cpp
    commands/hashes.cpp
    commands/hyperloglogs.cpp
    commands/keys.cpp
    commands/lcs.cpp
    commands/lists.cpp
    commands/pubsub.cpp
    commands/scan.cpp
    commands/scripting.cpp
    commands/set_operations.cpp
    commands/sets.cpp
    commands/sort.cpp
    commands/sorted_sets.cpp
    commands/stream_arguments.cpp
    commands/stream_groups.cpp
    commands/stream_info.cpp
    commands/stream_reads.cpp
    commands/streams.cpp
    commands/strings.cpp
    commands/users.cpp
    commands/zset_range.cpp
    databases/database.cpp
    databases/expiry_index.cpp
    databases/hash_expiry_index.cpp
    databases/held_pops.cpp
    databases/item.cpp
    databases/item_record.cpp
    databases/item_table.cpp
    databases/keyspace_view.cpp
    databases/lazy_free.cpp
    databases/undo_log.cpp
    databases/value_format.cpp
    databases/watch_table.cpp
    dispatch/command_info.cpp
    dispatch/command_registry.cpp
    dispatch/commands.cpp
    dispatch/key_spec.cpp
    events/event_collector.cpp
    events/keyspace_events.cpp
    execution/authorization.cpp
    execution/command_context.cpp
    execution/oom.cpp
    execution/redelivery.cpp
    execution/retention_gauge.cpp
    execution/savepoint.cpp
    geo/geohash.cpp
    geo/search.cpp
    geo/trigonometry.cpp
    limits/limits.cpp
    limits/memory_budget.cpp
    limits/meter.cpp
    lua/base_library.cpp
    lua/bit_library.cpp
    lua/coroutine_library.cpp
    lua/engine.cpp
    lua/function_libraries.cpp
    lua/json_library.cpp
    lua/json_reader.cpp
    lua/json_writer.cpp
    lua/math_library.cpp
    lua/message_pack.cpp
    lua/pattern.cpp
    lua/read_only.cpp
    lua/redis_library.cpp
    lua/script_cache.cpp
    lua/string_library.cpp
    lua/struct_library.cpp
    lua/table_library.cpp
    lua/values.cpp
    lua/vm.cpp
    rdb/file_writer.cpp
    rdb/format.cpp
    rdb/input.cpp
    rdb/packed.cpp
    rdb/payload.cpp
    rdb/stream_reader.cpp
    rdb/stream_writer.cpp
    rdb/value_reader.cpp
    rdb/value_writer.cpp
    scripts/script_effects.cpp
    scripts/script_session.cpp
    slots/ownership.cpp
    slots/record_reader.cpp
    slots/shard_operations.cpp
    slots/slot_exporter.cpp
    slots/staging.cpp
    snapshots/snapshot_loader.cpp
    snapshots/snapshot_serializer.cpp
    snapshots/value_verifier.cpp
    text/digest.cpp
    text/glob.cpp
    text/long_double.cpp
    text/numbers.cpp
    types/byte_string.cpp
    types/hash.cpp
    types/listpack.cpp
    types/quicklist.cpp
    types/set.cpp
    types/sorted_set.cpp
    types/stream.cpp
    types/stream_entries.cpp
    types/stream_id.cpp
  PUBLIC troupe_cluster
  PRIVATE troupe_xxhash troupe_isal troupe_liblzf troupe_lua OpenSSL::Crypto)

# Reads whole RDB files, for imports. A server reads only the values of RESTORE.
troupe_library(troupe_rdb_reader
  SOURCES rdb/file_reader.cpp
  PUBLIC troupe_store)
target_compile_options(troupe_rdb_reader PRIVATE -fsigned-char)

# Replaces operator new in the programs that link it.
troupe_library(troupe_counted_heap INSTALL
  SOURCES limits/counted_heap.cpp
  PUBLIC troupe_store)
if(TROUPE_SANITIZE MATCHES "address|thread")
  target_compile_definitions(troupe_counted_heap PRIVATE TROUPE_SANITIZER_OWNS_HEAP)
endif()
troupe_library(troupe_uncounted_heap INSTALL
  SOURCES limits/uncounted_heap.cpp
  PUBLIC troupe_store)
