# The tests of everything but the server. This folder mirrors the layout of the sources.

# What all test programs share, including main.
troupe_library(troupe_test_support
  SOURCES
    support/main.cpp
    support/process.cpp
    support/temp_directory.cpp
  PUBLIC doctest::doctest)
# It has doctest's implementation. If that is visible to an assertion, Clang's analyzer reports leaks that do not exist.
set_source_files_properties(support/main.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_compile_options(troupe_test_support PRIVATE $<IF:$<CONFIG:Release>,-O1,-O0>) # some tests assert millions of times
# An assertion becomes a function call. It is shorter to compile, but an exception in it ends the test case.
target_compile_definitions(troupe_test_support
  PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS PRIVATE TROUPE_SKIP_STATUS=${troupe_skip_status})

troupe_library(troupe_test_property UNOPTIMIZED
  SOURCES support/generators.cpp support/property.cpp
  PUBLIC troupe_json troupe_test_support rapidcheck)

# Raft cores on a simulated network.
troupe_library(troupe_test_fixtures
  SOURCES support/core_cluster.cpp support/core_fixture.cpp
  PUBLIC troupe_testkit troupe_test_support)
target_compile_options(troupe_test_fixtures PRIVATE $<$<CONFIG:Release>:-O1>)

# The Raft core, each actor in isolation, the disk log, and the course's protocol and simulator.
troupe_test(test_units UNIT
  LIBRARIES troupe_test_fixtures troupe_test_property troupe_actors troupe_diagnosis troupe_trace troupe_rapidjson)
troupe_test_sources(test_units random OPTIMIZE protocol/raft/random_cluster_test.cpp protocol/typed_changes_test.cpp)
troupe_test_sources(test_units protocol
  protocol/*.cpp protocol/raft/*.cpp actors/state/*.cpp actors/json/*.cpp testkit/course/*.cpp testkit/diagnosis/*.cpp)
troupe_test_sources(test_units system actors/system/*.cpp)
troupe_test_sources(test_units actors PRECOMPILE caf actors/disk/*.cpp actors/node/*.cpp
  actors/raft_helpers/*.cpp actors/runtime/*.cpp actors/*.cpp
  testkit/cluster/misuse_test.cpp testkit/cluster/replica_test.cpp)
target_sources(test_units PRIVATE golden/typed_test.cpp) # it needs TROUPE_TEST_DIR

# The checkers, traces, and in-process clusters on virtual time.
troupe_test(test_testkit
  LIBRARIES troupe_sim_program troupe_drills troupe_trace_check troupe_trace_export troupe_transactions troupe_web
            troupe_test_property troupe_rapidjson ZLIB::ZLIB)
troupe_test_sources(test_testkit checkers testkit/check/*.cpp testkit/trace/*.cpp app/trace/*_test.cpp)
troupe_test_sources(test_testkit cluster PRECOMPILE caf
  actors/trace/*.cpp ../app/replica/tracing.cpp app/trace/*.cpp testkit/cluster/*.cpp testkit/cluster/drills/*.cpp
  testkit/cluster/simulation/*.cpp fuzz/*_fuzz.cpp)
# In one unit, the specializations must precede the checks of all files.
set_target_properties(test_testkit_cluster PROPERTIES
  UNITY_BUILD_CODE_BEFORE_INCLUDE "#include \"testkit/cluster/api/doctest_typed_printing.hpp\"")
target_include_directories(test_testkit_cluster PRIVATE ../docs/examples)
target_sources(test_testkit PRIVATE fuzz/replay.cpp)

# End-to-end tests of the programs.
troupe_test(test_programs IO_BOUND
  LIBRARIES troupe_processes troupe_disk troupe_libedit troupe_rapidjson
  RUNS troupe-check troupe-replica troupe-sim troupe-trace failing_chaos faulty_replica c_probe cpp_probe
       user_tests held_clock recorded_sim)
troupe_test_sources(test_programs all app/*_test.cpp support/replica_processes.cpp)

# A user's actors in a cluster. Like a user's test, it sees none of Troupe's own settings for CAF.
troupe_test(test_application UNIT LIBRARIES troupe_testkit)
troupe_test_sources(test_application all testkit/application/*_test.cpp)
# To spawn a function without arguments, CAF 0.17 dereferences a null pointer to an empty tuple.
target_compile_definitions(test_application_all PRIVATE _GLIBCXX_NO_ASSERTIONS)
target_compile_options(test_application_all PRIVATE -fno-sanitize=null)
set_target_properties(test_application_all PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

# troupe_test_helper(<name> <source> <library>...): a program that takes longer to optimize than to run.
function(troupe_test_helper name source)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${ARGN} troupe_options)
  troupe_precompile(${name} caf UNOPTIMIZED)
  troupe_link_libraries_first(${name})
endfunction()
troupe_test_helper(failing_chaos app/failing_chaos.cpp troupe_sim_program)
troupe_test_helper(recorded_sim app/recorded_sim/main.cpp troupe_sim_program troupe_processes troupe_zstd)
troupe_test_helper(user_tests app/user_tests.cpp troupe_testkit troupe_test_support)

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU) # Clang has no reflection yet
  add_executable(typed_reflection reflection/typed_reflection.cpp)
  target_link_libraries(typed_reflection PRIVATE troupe_testkit troupe_test_support troupe_options)
  set_target_properties(typed_reflection PROPERTIES CXX_STANDARD 26)
  target_compile_options(typed_reflection PRIVATE -freflection -O0)
  add_test(NAME "reflection: a state machine needs no lists" COMMAND typed_reflection)
endif()
if(NOT TROUPE_SANITIZE)
  add_test(NAME "each likely mistake in a typed state machine gives one compiler error"
    COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/protocol/typed_mistakes_test.py ${CMAKE_CXX_COMPILER}
            "-I$<JOIN:$<TARGET_PROPERTY:troupe_testkit,INTERFACE_INCLUDE_DIRECTORIES>,;-I>"
    COMMAND_EXPAND_LISTS)
endif()

# Replicas for virtual time. They lack troupe_options, because a sanitized program runs only on real time.
# CMake has one PCH extension for all languages, which a C compiler of another family would overwrite.
set(pch_extension ${CMAKE_PCH_EXTENSION})
enable_language(C)
set(CMAKE_PCH_EXTENSION ${pch_extension})
find_package(Threads REQUIRED)
add_executable(c_probe app/replicas/probe.c)
target_compile_options(c_probe PRIVATE -O2 -Wp,-U_FORTIFY_SOURCE,-D_FORTIFY_SOURCE=2)
target_link_libraries(c_probe PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
add_library(held_clock MODULE support/held_clock.c)
add_library(slow_disk MODULE support/slow_disk.c) # for scripts/stress and the server's harness
set_target_properties(slow_disk PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_executable(faulty_replica app/faulty_replica.cpp)
target_link_libraries(faulty_replica PRIVATE troupe_rapidjson)
target_compile_options(faulty_replica PRIVATE -O0)
add_executable(cpp_probe app/replicas/probe.cpp)
target_link_libraries(cpp_probe PRIVATE Threads::Threads)

# The documentation examples. Each exits with status 1 if its checks fail.
foreach(example auction_mistakes auction_test bank counters lost_leader split)
  troupe_test_helper(example_${example} ../docs/examples/${example}.cpp troupe_testkit)
  add_test(NAME "example ${example}" COMMAND example_${example})
endforeach()
target_link_libraries(example_auction_test PRIVATE doctest::doctest)
set_target_properties(example_auction_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON) # it configures doctest

# Examples with actors of their own must not see Troupe's settings for CAF, which the precompiled header has.
foreach(example config_mistakes config_test)
  troupe_test_helper(example_${example} ../docs/examples/${example}.cpp troupe_testkit)
  set_target_properties(example_${example} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endforeach()
add_test(NAME "example config_test" COMMAND example_config_test)
foreach(mistake retry gap wrong_client stale_read timer race)
  add_test(NAME "example config_mistakes ${mistake}" COMMAND example_config_mistakes ${mistake})
endforeach()
# With CAF 0.17, the first run from this seed needs a burst of ten actions.
add_test(NAME "a failure of actors that stays long gives way to a shorter one" COMMAND example_config_mistakes stale_read 3001)

# Real nodes, on loopback. scripts/node-faults and scripts/bench run tally_node.
if(TARGET troupe_node)
  troupe_test(test_node IO_BOUND LIBRARIES troupe_node RUNS untidy_node)
  troupe_test_sources(test_node all node/*_test.cpp)
  add_executable(tally_node node/tally_node.cpp node/timed_run.cpp)
  target_link_libraries(tally_node PRIVATE troupe_node troupe_options)
  target_compile_options(tally_node PRIVATE $<$<CONFIG:Release>:-O1>)
  troupe_precompile(tally_node)
  foreach(case lag_of_a_lone_node lag_of_a_follower lag_of_a_leader founding wrong_date)
    add_test(NAME "node: a hung disk: ${case}"
      COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/node/hung_disk_test.py $<TARGET_FILE:tally_node> HungDisk.test_${case})
  endforeach()
  troupe_test_helper(untidy_node node/untidy_node.cpp troupe_node)
  troupe_test_helper(example_bank_node ../docs/examples/bank_node.cpp troupe_node)
  troupe_test_helper(example_caf_client ../docs/examples/caf_client.cpp troupe_node)
  find_package(CAF QUIET COMPONENTS core io)
  if(TARGET CAF::io)
    troupe_test_helper(example_caf_remote ../docs/examples/caf_remote.cpp troupe_node CAF::io)
    add_test(NAME "example caf_remote" COMMAND example_caf_remote)
    list(APPEND caf_applications "example caf_remote")
  endif()
  troupe_test_helper(caf_handle_tests node/caf_handle_tests.cpp troupe_node troupe_test_support)
  add_test(NAME "node: CAF handles" COMMAND caf_handle_tests)
  list(APPEND caf_applications "node: CAF handles")
  troupe_test_helper(example_journal ../docs/examples/journal.cpp troupe_node)
  add_test(NAME "example bank_node rejects bad input"
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/docs/bank_node_input.sh $<TARGET_FILE:example_bank_node>)
  troupe_test_helper(example_auction_node ../docs/examples/auction_node.cpp troupe_node)
  troupe_test_helper(example_auction_node_v2 ../docs/examples/auction_node.cpp troupe_node)
  target_compile_definitions(example_auction_node_v2 PRIVATE AUCTION_V2)
  troupe_test_helper(example_bank_conversion ../docs/examples/bank_conversion.cpp troupe_node)
  add_test(NAME "examples auction_node and bank_conversion upgrade real nodes"
    COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/docs/upgrades_test.py $<TARGET_FILE_DIR:example_auction_node>)
  troupe_test_helper(example_config_node ../docs/examples/config_node.cpp troupe_node)
  set_target_properties(example_config_node PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  add_test(NAME "example config_node"
    COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/docs/config_node_test.py $<TARGET_FILE:example_config_node>)
  set_tests_properties("example config_node" PROPERTIES TIMEOUT 120)
  list(APPEND caf_applications "example config_node")
  add_test(NAME "example journal" COMMAND example_journal)
  add_test(NAME "example caf_client" COMMAND example_caf_client)
  list(APPEND caf_applications "example caf_client")
endif()
# TSan misses the synchronization of ordinary CAF actors, because the packaged library is not instrumented. To check
# these programs for races, run them with a CAF that was built with TSan.
if(caf_applications AND TROUPE_SANITIZE MATCHES "thread" AND CAF_VERSION VERSION_LESS 1)
  set_tests_properties(${caf_applications} PROPERTIES ENVIRONMENT TSAN_OPTIONS=report_bugs=0)
endif()

# One test per drill file, and per lesson of the playground.
file(GLOB drills CONFIGURE_DEPENDS drills/*.txt ${PROJECT_SOURCE_DIR}/app/sim/play/lessons/*.txt)
foreach(drill ${drills})
  get_filename_component(name ${drill} NAME_WE)
  add_test(NAME "drill: ${name}" COMMAND troupe-sim drill ${drill})
  set_tests_properties("drill: ${name}" PROPERTIES TIMEOUT 60)
endforeach()

# The overhead of tracing; scripts/bench runs it. The server's benchmarks are in server/test/bench.
add_executable(bench_trace bench/trace.cpp support/replica_processes.cpp)
target_link_libraries(bench_trace PRIVATE troupe_sim_program troupe_child_process troupe_options)
target_compile_options(bench_trace PRIVATE $<$<CONFIG:Release>:-O1>)
troupe_precompile(bench_trace caf)
add_dependencies(bench_trace troupe-replica)

# What a user's actors cost in chaos runs, for scripts/bench actors.
add_executable(bench_actors EXCLUDE_FROM_ALL bench/actors.cpp)
target_link_libraries(bench_actors PRIVATE troupe_testkit troupe_options)
target_include_directories(bench_actors PRIVATE ../docs/examples)

# The calls of the library, for scripts/bench features.
if(TARGET troupe_node)
  add_executable(bench_library bench/library.cpp)
  target_link_libraries(bench_library PRIVATE troupe_testkit troupe_node troupe_options)
  target_compile_options(bench_library PRIVATE $<$<CONFIG:Release>:-O1>)
  add_executable(bench_node_calls EXCLUDE_FROM_ALL bench/node_calls.cpp)
  target_link_libraries(bench_node_calls PRIVATE troupe_node troupe_options)
  foreach(store string_store typed_store) # for scripts/bench typed, which times the compilation of each
    add_executable(bench_${store} EXCLUDE_FROM_ALL bench/typed/${store}.cpp bench/typed/driver.cpp)
    target_link_libraries(bench_${store} PRIVATE troupe_node troupe_options)
    set_target_properties(bench_${store} PROPERTIES UNITY_BUILD OFF)
  endforeach()
endif()

troupe_fuzz(codec troupe_json)
troupe_fuzz(snapshot troupe_state)
troupe_fuzz(snapshot_file troupe_test_fixtures)
troupe_fuzz(typed troupe_protocol)
troupe_fuzz(replica troupe_actors)
troupe_fuzz(history troupe_history troupe_transactions)

troupe_test_layer(troupe_protocol actors/messages.hpp)
troupe_test_layer(troupe_actors testkit/cluster/api/members.hpp)
if(TROUPE_BUILD_SERVER)
  foreach(target troupe_actors troupe_testkit troupe-sim test_units)
    troupe_test_layer(${target} server/store/text/ascii.hpp)
  endforeach()
endif()

if(TROUPE_SANITIZE)
  set(package_flags "-fsanitize=${TROUPE_SANITIZE}")
endif()
# troupe_test_cmake(<name> <script> <option>...): runs package/<script>.cmake, which finds what this build has found.
function(troupe_test_cmake name script)
  string(JOIN : prefixes ${CMAKE_PREFIX_PATH} $ENV{CMAKE_PREFIX_PATH} ${CAF_ROOT})
  add_test(NAME ${name}
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DWORK=${CMAKE_CURRENT_BINARY_DIR}/${script} ${ARGN}
            -DCOMPILER=${CMAKE_CXX_COMPILER} -P ${CMAKE_CURRENT_SOURCE_DIR}/package/${script}.cmake)
  set_property(TEST ${name} PROPERTY ENVIRONMENT CMAKE_PREFIX_PATH=${prefixes} CMAKE_GENERATOR=${CMAKE_GENERATOR})
endfunction()
set(installed "another project can link the installed library")
troupe_test_cmake(${installed} check
  -DBUILD=${PROJECT_BINARY_DIR} "-DFLAGS=${package_flags}" -DHAS_NODE=$<TARGET_EXISTS:troupe_node> -DHAS_SERVER=${TROUPE_BUILD_SERVER})
if(TROUPE_BUILD_SERVER) # it installs the server too
  set_property(TEST ${installed} APPEND PROPERTY LABELS server)
endif()
troupe_test_cmake("an unsupported CAF version is rejected when configuring" unsupported_caf)
troupe_test_cmake("the libraries that an including project builds are used" parent_targets)
troupe_test_cmake("one error lists all that a build lacks" requirements)
set(without_server "a build without the server does not need its dependencies")
set(fetched "a project that fetches Troupe builds only what it links")
troupe_test_cmake(${without_server} without_server)
troupe_test_cmake(${fetched} fetched)
find_program(TROUPE_NINJA ninja) # it lists a build's commands without running them
if(NOT TROUPE_NINJA)
  set_tests_properties(${without_server} ${fetched} PROPERTIES DISABLED ON)
endif()
if(TROUPE_NINJA AND CCACHE_PROGRAM AND CMAKE_CXX_COMPILER_ID STREQUAL GNU) # Clang's checkouts share less
  troupe_test_cmake("a second checkout is built from the cache of the first" shared_cache -DCCACHE=${CCACHE_PROGRAM})
endif()
add_test(NAME "the scripts reach CMake without dpkg" COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/package/without_dpkg.sh)
