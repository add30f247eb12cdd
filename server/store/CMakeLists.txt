# The replicated state machine, its commands and its snapshots.
troupe_library(troupe_store INSTALL
  SOURCES
    acl/authorization.cpp
    acl/password.cpp
    acl/rules.cpp
    acl/user.cpp
    acl/user_table.cpp
    commands/users.cpp
    commands/arguments.cpp
    commands/bitmaps.cpp
    commands/dump.cpp
    rdb/file_writer.cpp
    rdb/format.cpp
    rdb/input.cpp
    rdb/packed.cpp
    rdb/payload.cpp
    rdb/stream_reader.cpp
    rdb/stream_writer.cpp
    rdb/value_reader.cpp
    rdb/value_writer.cpp
    limits/limits.cpp
    limits/meter.cpp
    databases/keyspace_view.cpp
    dispatch/write_class.cpp
    dispatch/command_context.cpp
    commands/set_operations.cpp
    dispatch/commands.cpp
    dispatch/command_info.cpp
    dispatch/command_registry.cpp
    dispatch/key_spec.cpp
    databases/database.cpp
    events/event_collector.cpp
    events/keyspace_events.cpp
    commands/expire.cpp
    scripts/function_libraries.cpp
    databases/lazy_free.cpp
    text/glob.cpp
    commands/geo.cpp
    geo/geohash.cpp
    geo/search.cpp
    geo/trigonometry.cpp
    commands/hashes.cpp
    commands/hash_expire.cpp
    commands/hyperloglogs.cpp
    databases/hash_expiry_index.cpp
    databases/item.cpp
    databases/item_table.cpp
    commands/keys.cpp
    keyspace.cpp
    databases/savepoint.cpp
    scripts/script_cache.cpp
    scripts/script_effects.cpp
    commands/lists.cpp
    snapshots/snapshot_loader.cpp
    text/long_double.cpp
    commands/lcs.cpp
    text/numbers.cpp
    limits/oom.cpp
    precondition.cpp
    operations.cpp
    commands/pubsub.cpp
    replicated_settings.cpp
    replicated_store.cpp
    reply.cpp
    snapshots/snapshot_serializer.cpp
    commands/scan.cpp
    commands/sets.cpp
    commands/zset_range.cpp
    commands/sorted_sets.cpp
    commands/sort.cpp
    types/stream.cpp
    commands/stream_arguments.cpp
    commands/stream_groups.cpp
    types/stream_id.cpp
    commands/stream_info.cpp
    commands/stream_reads.cpp
    commands/streams.cpp
    commands/strings.cpp
    types/byte_string.cpp
    types/hash.cpp
    types/listpack.cpp
    types/quicklist.cpp
    types/set.cpp
    types/sorted_set.cpp
    types/stream_entries.cpp
    commands/blocking.cpp
    databases/watch_table.cpp
    commands/functions.cpp
    commands/scripting.cpp
    text/digest.cpp
    lua/base_library.cpp
    lua/bit_library.cpp
    lua/code_cache.cpp
    lua/coroutine_library.cpp
    lua/engine.cpp
    lua/json_library.cpp
    lua/json_reader.cpp
    lua/json_writer.cpp
    lua/math_library.cpp
    lua/message_pack.cpp
    lua/pattern.cpp
    lua/read_only.cpp
    lua/redis_library.cpp
    lua/string_library.cpp
    lua/struct_library.cpp
    lua/table_library.cpp
    lua/values.cpp
    lua/vm.cpp
    scripts/script_session.cpp
    slots/ownership.cpp
    slots/shard_operations.cpp
    slots/slot_exporter.cpp
    slots/staging.cpp
    snapshots/value_format.cpp
  PUBLIC troupe_cluster
  PRIVATE $<BUILD_INTERFACE:troupe_xxhash> ${ISAL_LIBRARY} ${LZF_LIBRARY} ${LUA_LIBRARY} ${OPENSSL_CRYPTO_LIBRARY})
target_include_directories(troupe_store SYSTEM
  PRIVATE ${ISAL_INCLUDE_DIR} ${LZF_INCLUDE_DIR} ${LUA_INCLUDE_DIR} ${OPENSSL_INCLUDE_DIR})

# Reads whole RDB files, for imports. A server reads only the values of RESTORE.
troupe_library(troupe_rdb_reader INSTALL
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
