// An LD_PRELOAD library that holds the monotonic clock of one process until the FIFO $RELEASES_CLOCK has a
// reader. A time limit then begins at a known point of the work, however slow the machine is.

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const char* release_path;
static _Atomic time_t released_at;

__attribute__((constructor)) static void read_environment(void) {
  release_path = getenv("RELEASES_CLOCK");
  unsetenv("LD_PRELOAD");
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  if (clock != CLOCK_MONOTONIC || release_path == NULL)
    return result;
  if (released_at == 0 && open(release_path, O_WRONLY | O_NONBLOCK | O_CLOEXEC) >= 0)
    atomic_compare_exchange_strong(&released_at, &(time_t){0}, now->tv_sec);
  *now =
      released_at == 0 ? (struct timespec){0, 0} : (struct timespec){now->tv_sec - released_at, now->tv_nsec};
  return result;
}
