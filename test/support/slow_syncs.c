// An LD_PRELOAD library that makes each sync take 10 ms longer, as on a rotating disk.

#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int sync_slowly(long call, int descriptor) {
  const struct timespec delay = {0, 10 * 1000 * 1000};
  nanosleep(&delay, NULL);
  return (int)syscall(call, descriptor);
}

int fsync(int descriptor) { return sync_slowly(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return sync_slowly(SYS_fdatasync, descriptor); }
