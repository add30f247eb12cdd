// An LD_PRELOAD library that slows down the disk of a process.
//
// Each sync takes 10 ms longer, as on a rotating disk, unless SLOW_DISK names a file with a `struct disk`. A
// test can then change that file while the process runs.

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

struct disk {
  uint64_t sync_microseconds;
  uint64_t bytes_per_second; // that all threads can write together; 0: no limit
  uint64_t max_file_bytes; // a write beyond this finds the disk full; 0: no limit
};

static const struct disk rotating_disk = {10000, 0, 0};
static const volatile struct disk* disk = &rotating_disk;

__attribute__((constructor)) static void map_settings(void) {
  const char* const path = getenv("SLOW_DISK");
  if (path == NULL)
    return;
  const int file = open(path, O_RDONLY);
  disk = mmap(NULL, sizeof *disk, PROT_READ, MAP_SHARED, file, 0);
  if (disk == MAP_FAILED)
    abort();
  close(file);
}

static int sync_slowly(long call, int descriptor) {
  if (disk->sync_microseconds > 0)
    usleep((useconds_t)disk->sync_microseconds);
  return (int)syscall(call, descriptor);
}

int fsync(int descriptor) { return sync_slowly(SYS_fsync, descriptor); }
int fdatasync(int descriptor) { return sync_slowly(SYS_fdatasync, descriptor); }

// The disk serves the writes in the order of their arrival. Returns the microseconds until this one is done.
static uint64_t enqueue(uint64_t microseconds) {
  static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
  static uint64_t idle_at;
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  const uint64_t now = (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
  pthread_mutex_lock(&lock);
  const uint64_t done_at = idle_at = (idle_at > now ? idle_at : now) + microseconds;
  pthread_mutex_unlock(&lock);
  return done_at - now;
}

ssize_t pwrite(int descriptor, const void* bytes, size_t count, off_t offset) {
  const uint64_t rate = disk->bytes_per_second, max_bytes = disk->max_file_bytes;
  if (max_bytes > 0 && (uint64_t)offset + count > max_bytes) {
    errno = ENOSPC;
    return -1;
  }
  if (rate > 0)
    usleep((useconds_t)enqueue(count * 1000000 / rate));
  return syscall(SYS_pwrite64, descriptor, bytes, count, offset);
}
