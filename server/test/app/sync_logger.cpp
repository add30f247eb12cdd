// An LD_PRELOAD library that prints the path of each synced file or directory to standard error.

#include <sys/syscall.h>
#include <unistd.h>

#include <climits>
#include <cstdio>

extern "C" int fsync(int descriptor) {
  char proc_path[32];
  char path[PATH_MAX] = "";
  std::snprintf(proc_path, sizeof proc_path, "/proc/self/fd/%d", descriptor);
  if (::readlink(proc_path, path, sizeof path - 1) > 0)
    std::fprintf(stderr, "synced %s\n", path);
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

extern "C" int fdatasync(int descriptor) { return fsync(descriptor); }
