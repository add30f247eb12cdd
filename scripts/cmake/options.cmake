# Compiler options for all Troupe targets. Linked privately, so that they do not propagate to dependent projects.
add_library(troupe_options INTERFACE)
include(CheckCXXCompilerFlag)

# Adds those of the options that the compiler knows.
function(troupe_add_known_options)
  set(CMAKE_REQUIRED_QUIET ON)
  foreach(option IN LISTS ARGN)
    string(REGEX REPLACE "^-Wno-" -W probe ${option}) # GCC silently accepts any -Wno-
    string(MAKE_C_IDENTIFIER TROUPE_KNOWS${probe} is_known)
    check_cxx_compiler_flag("-Werror ${probe}" ${is_known})
    if(${is_known})
      target_compile_options(troupe_options INTERFACE ${option})
    endif()
  endforeach()
endfunction()

# For folders whose code takes longer to optimize than to run.
set(troupe_little_optimization $<$<CONFIG:Release>:-O1>)
if(TROUPE_SANITIZE)
  list(APPEND troupe_little_optimization $<$<CONFIG:RelWithDebInfo>:-O0>)
endif()
if(CMAKE_CXX_FLAGS MATCHES _FORTIFY_SOURCE)
  add_compile_options(-Wno-cpp) # the C library warns that it cannot fortify those of our targets that have -O0
endif()

target_compile_options(troupe_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion $<$<BOOL:${TROUPE_WERROR}>:-Werror>)
# Results must be identical on all nodes: disable fused multiply-add, and make char signed (it is unsigned on arm64).
target_compile_options(troupe_options INTERFACE -ffp-contract=off -fsigned-char)
# The libraries can be part of a shared object. The programs get the same options, because they share precompiled headers
# with them. Without the second option, GCC inlines no function that another library could replace.
target_compile_options(troupe_options INTERFACE -fPIC)
troupe_add_known_options(-fno-semantic-interposition)
if(NOT CMAKE_BUILD_TYPE STREQUAL Debug)
  # These only save time: GCC collects no garbage below 1.5 GiB, and emits no functions for std::move at -O0.
  troupe_add_known_options(--param=ggc-min-heapsize=1048576 --param=ggc-min-expand=50 -ffold-simple-inlines)
endif()
# False positives wherever a std::variant of structs is moved, for any function that takes a temporary and returns a
# reference, and in RapidJSON 1.1, whose operators predate C++20.
troupe_add_known_options(-Wno-maybe-uninitialized -Wno-dangling-reference -Wno-ambiguous-reversed-operator)
# Both compilers know the following warnings, but they are useful with one.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  troupe_add_known_options(-Wno-array-bounds -Wno-stringop-overflow) # false positives in inlined std::vector code
elseif(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  # Match GCC, where -Wconversion and -Wpedantic do not imply these. The embedded web pages are long literals.
  troupe_add_known_options(-Wno-sign-conversion -Wno-overlength-strings)
endif()
if(CMAKE_UNITY_BUILD)
  # Unity builds report shadowing between unrelated files. The other presets keep the warning.
  target_compile_options(troupe_options INTERFACE -Wno-shadow)
endif()
# conda-forge's libstdc++ is configured for a glibc that lacks this function. Its condition variables then time out by the
# wall clock, so setting that back would keep a loop's deputy, among others, asleep for as long.
include(CheckCXXSymbolExists)
check_cxx_symbol_exists(pthread_cond_clockwait pthread.h TROUPE_HAS_COND_CLOCKWAIT)
if(TROUPE_HAS_COND_CLOCKWAIT)
  target_compile_definitions(troupe_options INTERFACE _GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
endif()

if(TROUPE_SANITIZE)
  # null and vptr trigger in CAF's headers. The other three account for a third of the generated code and find little:
  # pointers are cast only to bytes and sockaddr, and ASan detects out-of-bounds accesses.
  set(flags -fsanitize=${TROUPE_SANITIZE} -fno-sanitize=null,vptr,alignment,object-size,pointer-overflow
      -fno-omit-frame-pointer)
  if(TROUPE_SANITIZE MATCHES "undefined")
    list(APPEND flags -fno-sanitize-recover=undefined)
  endif()
  if(TROUPE_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    list(APPEND flags -Wno-tsan) # TSan ignores Asio's fences, which can only make it report more
  endif()
  target_compile_options(troupe_options INTERFACE ${flags})
  target_link_options(troupe_options INTERFACE ${flags})
endif()
if(TROUPE_FUZZ)
  # Instrument the libraries for coverage too.
  target_compile_options(troupe_options INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(troupe_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
