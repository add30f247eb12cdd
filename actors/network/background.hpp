#pragma once
#include <sys/resource.h>
#include <unistd.h>

namespace troupe::net {

/// From now on the calling thread, and those that it starts, give way to all others of this machine.
inline void give_way() {
  constexpr int last = 19;
  ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), last); // on Linux, of this thread alone
}

} // namespace troupe::net
