#pragma once
// Which sanitizer this program was built with.

namespace troupe::test {

inline constexpr bool has_thread_sanitizer = __has_feature(thread_sanitizer);
inline constexpr bool has_address_sanitizer = __has_feature(address_sanitizer);

/// A sanitizer appends its own report to a crash. It also reserves terabytes of address space, so it cannot
/// run under `ulimit -v` or `ulimit -d`.
inline constexpr bool is_sanitized = has_thread_sanitizer || has_address_sanitizer;

} // namespace troupe::test
