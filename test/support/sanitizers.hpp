#pragma once
// Which sanitizer this program was built with. GCC defines a macro for each, and Clang has `__has_feature`.

#ifdef __has_feature
#define TROUPE_HAS_FEATURE(name) __has_feature(name)
#else
#define TROUPE_HAS_FEATURE(name) 0
#endif

namespace troupe::test {

#if defined(__SANITIZE_THREAD__) || TROUPE_HAS_FEATURE(thread_sanitizer)
inline constexpr bool has_thread_sanitizer = true;
#else
inline constexpr bool has_thread_sanitizer = false;
#endif

#if defined(__SANITIZE_ADDRESS__) || TROUPE_HAS_FEATURE(address_sanitizer)
inline constexpr bool has_address_sanitizer = true;
#else
inline constexpr bool has_address_sanitizer = false;
#endif

/// A sanitizer appends its own report to a crash. It also reserves terabytes of address space, so it cannot
/// run under `ulimit -v` or `ulimit -d`.
inline constexpr bool is_sanitized = has_thread_sanitizer || has_address_sanitizer;

} // namespace troupe::test
