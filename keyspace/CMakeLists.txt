# What is replicated: the state machine, its commands and its snapshots.
add_library(troupe_keyspace STATIC
  arguments.cpp
  bitmaps.cpp
  budget.cpp
  call.cpp
  combining.cpp
  command_maker.cpp
  commands.cpp
  database.cpp
  events.cpp
  exact_math.cpp
  expiry.cpp
  function_libraries.cpp
  functions.cpp
  garbage.cpp
  glob.cpp
  hashes.cpp
  hyperloglogs.cpp
  internal.cpp
  item.cpp
  item_table.cpp
  keys.cpp
  keyspace.cpp
  known_scripts.cpp
  lists.cpp
  loader.cpp
  long_number.cpp
  longest_common.cpp
  numbers.cpp
  oom.cpp
  publishing.cpp
  random_source.cpp
  reply.cpp
  saver.cpp
  scan.cpp
  script/arena.cpp
  script/base_library.cpp
  script/bit_library.cpp
  script/engine.cpp
  script/json_library.cpp
  script/json_reader.cpp
  script/json_writer.cpp
  script/lua_numbers.cpp
  script/lua_string.cpp
  script/lua_table.cpp
  script/math_library.cpp
  script/message_pack.cpp
  script/pattern.cpp
  script/redis_library.cpp
  script/sha1.cpp
  script/string_library.cpp
  script/struct_library.cpp
  script/table_library.cpp
  script/values.cpp
  script_call.cpp
  scripting.cpp
  sets.cpp
  sorted_ranges.cpp
  sorted_sets.cpp
  sorting.cpp
  stream.cpp
  stream_arguments.cpp
  stream_groups.cpp
  stream_id.cpp
  stream_info.cpp
  stream_reads.cpp
  streams.cpp
  strings.cpp
  types.cpp
  waiting.cpp
  watch_table.cpp)
target_link_libraries(troupe_keyspace
  PUBLIC troupe_protocol
  PRIVATE $<BUILD_INTERFACE:troupe_xxhash> $<BUILD_INTERFACE:troupe_options> ${MPFR_LIBRARY} ${OPENSSL_CRYPTO_LIBRARY})
include(script/lua.cmake)
target_include_directories(troupe_keyspace SYSTEM PRIVATE
  ${BOOST_INCLUDE_DIR} ${LUA_INCLUDE_DIR} ${MPFR_INCLUDE_DIR} ${OPENSSL_INCLUDE_DIR})
# Every node has to come to the same sums: no two operations in one instruction where a processor has it.
# Plain char is unsigned by default on arm64.
target_compile_options(troupe_keyspace PRIVATE -ffp-contract=off -fsigned-char)
# They have names that Lua chose.
set_source_files_properties(script/lua_string.cpp script/lua_table.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
