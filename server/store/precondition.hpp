#pragma once
// Checks of the preconditions that the store's headers state. They take constant time, and stay enabled in
// release builds: a node that continued with a corrupt structure could write it to a snapshot. Client input
// must be validated before it reaches one.

namespace troupe::store {

/// @throws invariant_violation that names the source line
[[noreturn]] void fail_precondition(const char* file, int line);

inline void expects(bool condition, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
  if (!condition) [[unlikely]]
    fail_precondition(file, line);
}

/// Dereferences the result of a lookup that must succeed.
template <class T>
T& existing(T* found, const char* file = __builtin_FILE(), int line = __builtin_LINE()) {
  if (found == nullptr) [[unlikely]]
    fail_precondition(file, line);
  return *found;
}

} // namespace troupe::store
