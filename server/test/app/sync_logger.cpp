// An LD_PRELOAD library that prints the path of each synced file or directory to standard error. If
// DIRECTORY_SYNC_ERRNO is set, syncing a directory fails with that error.

#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstdlib>

extern "C" int fsync(int descriptor) {
  const char* const error = std::getenv("DIRECTORY_SYNC_ERRNO");
  if (struct stat info{}; error != nullptr && ::fstat(descriptor, &info) == 0 && S_ISDIR(info.st_mode)) {
    errno = static_cast<int>(std::strtol(error, nullptr, 10));
    return -1;
  }
  char proc_path[32];
  char path[PATH_MAX] = "";
  std::snprintf(proc_path, sizeof proc_path, "/proc/self/fd/%d", descriptor);
  if (::readlink(proc_path, path, sizeof path - 1) > 0)
    std::fprintf(stderr, "synced %s\n", path);
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

extern "C" int fdatasync(int descriptor) { return fsync(descriptor); }
