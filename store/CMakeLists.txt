# What is replicated: the state machine, its commands and its snapshots.
add_library(troupe_store STATIC
  commands/arguments.cpp
  commands/bitmaps.cpp
  budget.cpp
  call.cpp
  commands/combining.cpp
  commands.cpp
  database.cpp
  events.cpp
  exact_math.cpp
  commands/expiry.cpp
  function_libraries.cpp
  commands/functions.cpp
  garbage.cpp
  glob.cpp
  commands/hashes.cpp
  commands/hyperloglogs.cpp
  commands/internal.cpp
  item.cpp
  item_table.cpp
  commands/keys.cpp
  keyspace.cpp
  known_scripts.cpp
  commands/lists.cpp
  loader.cpp
  long_number.cpp
  commands/longest_common.cpp
  numbers.cpp
  oom.cpp
  commands/publishing.cpp
  random_source.cpp
  reply.cpp
  saver.cpp
  commands/scan.cpp
  lua/arena.cpp
  lua/base_library.cpp
  lua/bit_library.cpp
  lua/engine.cpp
  lua/json_library.cpp
  lua/json_reader.cpp
  lua/json_writer.cpp
  lua/lua_numbers.cpp
  lua/lua_string.cpp
  lua/lua_table.cpp
  lua/math_library.cpp
  lua/message_pack.cpp
  lua/pattern.cpp
  lua/redis_library.cpp
  lua/sha1.cpp
  lua/string_library.cpp
  lua/struct_library.cpp
  lua/table_library.cpp
  lua/values.cpp
  script_call.cpp
  commands/scripting.cpp
  commands/sets.cpp
  commands/sorted_ranges.cpp
  commands/sorted_sets.cpp
  commands/sorting.cpp
  types/stream.cpp
  commands/stream_arguments.cpp
  commands/stream_groups.cpp
  types/stream_id.cpp
  commands/stream_info.cpp
  commands/stream_reads.cpp
  commands/streams.cpp
  commands/strings.cpp
  types/types.cpp
  commands/waiting.cpp
  watch_table.cpp)
target_link_libraries(troupe_store
  PUBLIC troupe_protocol
  PRIVATE $<BUILD_INTERFACE:troupe_xxhash> $<BUILD_INTERFACE:troupe_options> ${MPFR_LIBRARY} ${OPENSSL_CRYPTO_LIBRARY})
include(lua/lua.cmake)
target_include_directories(troupe_store SYSTEM PRIVATE
  ${BOOST_INCLUDE_DIR} ${LUA_INCLUDE_DIR} ${MPFR_INCLUDE_DIR} ${OPENSSL_INCLUDE_DIR})
# Every node has to come to the same sums: no two operations in one instruction where a processor has it.
# Plain char is unsigned by default on arm64.
target_compile_options(troupe_store PRIVATE -ffp-contract=off -fsigned-char)
# They have names that Lua chose.
set_source_files_properties(lua/lua_string.cpp lua/lua_table.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
