#pragma once
// Refuses to link a program whose strings or containers have another layout than those in Troupe's libraries.
//
// Each file that includes this header refers to a symbol that is named after its layout. The libraries define
// only their own, so the linker's message is the name of the other.

#include <version>

#if defined(_LIBCPP_VERSION)
#define TROUPE_LAYOUT troupe_must_be_built_with_libcxx_as_this_program_is
#elif defined(_GLIBCXX_DEBUG)
#define TROUPE_LAYOUT troupe_must_be_built_with_GLIBCXX_DEBUG_as_this_program_is
#elif !_GLIBCXX_USE_CXX11_ABI
#define TROUPE_LAYOUT troupe_must_be_built_with_GLIBCXX_USE_CXX11_ABI_0_as_this_program_is
#else
#define TROUPE_LAYOUT troupe_must_be_built_with_the_default_layout_of_libstdcxx_as_this_program_is
#endif

extern "C" const char TROUPE_LAYOUT;

namespace troupe::detail {
[[gnu::used, gnu::retain]] constexpr const char* required_layout = &TROUPE_LAYOUT;
} // namespace troupe::detail
