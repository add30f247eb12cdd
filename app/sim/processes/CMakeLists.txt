# Replica processes on real and on virtual time.

# The library that runs inside the replicas. It needs only the C library, whatever the options of this build are.
set(preload_library /dev/null)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|aarch64)$")
  add_library(troupe_preload MODULE
    preload/clocks.cpp preload/descriptors.cpp preload/entry.cpp preload/files.cpp preload/go.cpp preload/helper.cpp
    preload/machine.cpp preload/paths.cpp preload/scheduler.cpp preload/sockets.cpp preload/tasks.cpp)
  target_compile_options(troupe_preload PRIVATE
    $<FILTER:$<TARGET_PROPERTY:troupe_options,INTERFACE_COMPILE_OPTIONS>,INCLUDE,^-W>
    -O2 -fvisibility=hidden -fno-exceptions -fno-rtti -fno-sanitize=all -fno-stack-protector -fno-lto
    -Wp,-U_FORTIFY_SOURCE -Wp,-U_GLIBCXX_ASSERTIONS) # a plain -U would come before a distribution's -Wp,-D
  # The address keeps it away from where an earlier program of the same process had its C library: see entry.cpp.
  target_link_options(troupe_preload PRIVATE
    -nodefaultlibs -fno-sanitize=all -s -fuse-ld=bfd LINKER:-z,defs,-z,now,-z,initfirst,-Ttext-segment=0x2000000000)
  target_link_libraries(troupe_preload PRIVATE c gcc)
  set(preload_library $<TARGET_FILE:troupe_preload>)
endif()
troupe_embed_text(${preload_library} preload_library.cpp BINARY
  HEADER app/sim/processes/virtual_process.hpp NAMESPACE troupe::sim FUNCTION preload_library)

troupe_library(troupe_processes
  SOURCES
    process_cluster.cpp
    program_check.cpp
    real_time_cluster.cpp
    replica_socket.cpp
    virtual_time_cluster.cpp
    replica_inbox.cpp
    virtual_process.cpp
    ${CMAKE_CURRENT_BINARY_DIR}/preload_library.cpp
  PUBLIC troupe_child_process troupe_course
  PRIVATE troupe_command_line)
