# troupe_fuzz(<name> SOURCES <file>... LIBRARIES <target>...)
#
# Always adds test_fuzz_corpus_<name>, a test that replays test/fuzz/corpus/<name>.
# With TROUPE_FUZZ, also adds the fuzzer fuzz_<name>. scripts/fuzz runs it, with test/fuzz/<name>.dict if present.
function(troupe_fuzz name)
  cmake_parse_arguments(arg "" "" "SOURCES;LIBRARIES" ${ARGN})
  add_library(fuzz_${name}_input OBJECT ${arg_SOURCES})
  target_link_libraries(fuzz_${name}_input PUBLIC ${arg_LIBRARIES} troupe_options)
  target_compile_options(fuzz_${name}_input PRIVATE $<$<CONFIG:Release>:-O0>) # only replays the corpus

  add_executable(test_fuzz_corpus_${name} replay.cpp)
  target_link_libraries(test_fuzz_corpus_${name} PRIVATE fuzz_${name}_input)
  add_test(NAME fuzz_corpus_${name}
           COMMAND test_fuzz_corpus_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})

  if(TROUPE_FUZZ)
    # libFuzzer provides main.
    add_executable(fuzz_${name} $<TARGET_OBJECTS:fuzz_${name}_input>)
    set_target_properties(fuzz_${name} PROPERTIES LINKER_LANGUAGE CXX)
    target_link_libraries(fuzz_${name} PRIVATE ${arg_LIBRARIES} troupe_options)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzz_targets fuzz_${name})
  endif()
endfunction()

if(TROUPE_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    message(FATAL_ERROR "TROUPE_FUZZ needs clang: cmake --preset fuzz")
  endif()
  add_custom_target(fuzz_targets)
endif()

troupe_fuzz(codec SOURCES codec_fuzz.cpp LIBRARIES troupe_json)
troupe_fuzz(snapshot SOURCES snapshot_fuzz.cpp LIBRARIES troupe_actors troupe_history)
troupe_fuzz(snapshot_file
  SOURCES snapshot_file_fuzz.cpp ${PROJECT_SOURCE_DIR}/testkit/cluster/virtual_disk.cpp
  LIBRARIES troupe_disk troupe_store)
troupe_fuzz(rdb SOURCES rdb_fuzz.cpp LIBRARIES troupe_store)
troupe_fuzz(replica SOURCES replica_fuzz.cpp LIBRARIES troupe_actors)
troupe_fuzz(history SOURCES history_fuzz.cpp LIBRARIES troupe_history troupe_transactions)
troupe_fuzz(redis SOURCES redis_fuzz.cpp LIBRARIES troupe_redis)
