#pragma once
#include <sys/resource.h>
#include <unistd.h>

namespace troupe::net {

/// Gives the calling thread, and the threads that it starts, the lowest scheduling priority.
inline void lower_thread_priority() {
  constexpr int max_nice = 19;
  ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), max_nice); // per thread on Linux
}

} // namespace troupe::net
