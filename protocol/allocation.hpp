#pragma once
// Running out of memory in a library that allocates with `malloc`.

#include <new>

namespace troupe {

/// Treats a library's failed allocation as one of `new`: calls the program's new-handler, if it has one, and
/// throws std::bad_alloc if that returns.
[[noreturn]] inline void fail_allocation() {
  if (const auto handler = std::get_new_handler())
    handler();
  throw std::bad_alloc();
}

} // namespace troupe
