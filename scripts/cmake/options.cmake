# Compiler options for all Troupe targets. Linked privately, so that they do not propagate to dependent projects.
add_library(troupe_options INTERFACE)
target_compile_options(troupe_options INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Wconversion $<$<BOOL:${TROUPE_WERROR}>:-Werror>)
# Results must be identical on all nodes: disable fused multiply-add, and make char signed (it is unsigned on arm64).
target_compile_options(troupe_options INTERFACE -ffp-contract=off -fsigned-char)
# The libraries can be part of a shared object. The programs get the same options, because they share precompiled headers
# with them. Without the second option, GCC inlines no function that another library could replace.
target_compile_options(troupe_options INTERFACE -fPIC -fno-semantic-interposition)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  if(NOT CMAKE_BUILD_TYPE STREQUAL Debug)
    # These only save time: GCC collects no garbage below 1.5 GiB, and emits no functions for std::move at -O0.
    target_compile_options(troupe_options INTERFACE
      --param=ggc-min-heapsize=1048576 --param=ggc-min-expand=50 -ffold-simple-inlines)
  endif()
  # GCC 12 falsely reports uninitialised members wherever a std::variant of structs is moved.
  target_compile_options(troupe_options INTERFACE -Wno-maybe-uninitialized)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 13)
    # False positives in inlined std::vector code, and for any function that takes a temporary and returns a reference.
    target_compile_options(troupe_options INTERFACE -Wno-array-bounds -Wno-stringop-overflow -Wno-dangling-reference)
  endif()
elseif(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  # Match GCC, where -Wconversion and -Wpedantic do not imply these. The embedded web pages are long literals.
  target_compile_options(troupe_options INTERFACE -Wno-sign-conversion -Wno-overlength-strings)
  # RapidJSON 1.1 compares iterators with operators that predate C++20.
  target_compile_options(troupe_options INTERFACE -Wno-ambiguous-reversed-operator)
endif()
if(CMAKE_UNITY_BUILD)
  # Unity builds report shadowing between unrelated files. The other presets keep the warning.
  target_compile_options(troupe_options INTERFACE -Wno-shadow)
endif()
if(TROUPE_SANITIZE)
  # null and vptr trigger in CAF's headers. The other three account for a third of the generated code and find little:
  # pointers are cast only to bytes and sockaddr, and ASan detects out-of-bounds accesses.
  set(flags -fsanitize=${TROUPE_SANITIZE} -fno-sanitize=null,vptr,alignment,object-size,pointer-overflow
      -fno-omit-frame-pointer)
  if(TROUPE_SANITIZE MATCHES "undefined")
    list(APPEND flags -fno-sanitize-recover=undefined)
  endif()
  target_compile_options(troupe_options INTERFACE ${flags})
  target_link_options(troupe_options INTERFACE ${flags})
endif()
if(TROUPE_FUZZ)
  # Instrument the libraries for coverage too.
  target_compile_options(troupe_options INTERFACE -fsanitize=fuzzer-no-link)
  target_link_options(troupe_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
