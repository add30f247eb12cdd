# Uses ccache if it is installed, and with TROUPE_FAST_REBUILDS, as in the `dev` preset, a faster linker.
find_program(CCACHE_PROGRAM ccache)
mark_as_advanced(CCACHE_PROGRAM)
if(CCACHE_PROGRAM AND PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # Without these settings, ccache skips every file that uses a precompiled header.
  set(ccache_settings CCACHE_SLOPPINESS=pch_defines,time_macros)
  add_compile_options("$<$<COMPILE_LANG_AND_ID:CXX,Clang>:SHELL:-Xclang -fno-pch-timestamp>")
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # ccache does not recognize GCC behind a wrapper named c++. It then rebuilds a precompiled header in each checkout,
    # because of the files' times. No two builds of that header are equal, so all files that use it miss the cache too.
    list(APPEND ccache_settings CCACHE_COMPILERTYPE=gcc)
  endif()
  if(CMAKE_UNITY_BUILD)
    # Checkouts in different folders share their results. A unity source has absolute paths, so only its preprocessed
    # form can match.
    list(APPEND ccache_settings CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1)
    add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
    if(CMAKE_BUILD_TYPE MATCHES "^Rel") # see precompile.cmake
      add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fpch-preprocess>)
    endif()
  else()
    list(APPEND ccache_settings CCACHE_DEPEND=1)
  endif()
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env ${ccache_settings} ${CCACHE_PROGRAM})
endif()

if(NOT TROUPE_FAST_REBUILDS)
  return()
endif()

include(CheckLinkerFlag)
foreach(linker mold lld gold)
  check_linker_flag(CXX -fuse-ld=${linker} TROUPE_HAS_${linker})
  if(TROUPE_HAS_${linker})
    add_link_options(-fuse-ld=${linker})
    break()
  endif()
endforeach()
