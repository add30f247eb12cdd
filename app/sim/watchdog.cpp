#include "app/sim/watchdog.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>
#include <vector>

namespace troupe::sim {

namespace {

/// Positive to add a group, negative to remove it. Smaller than PIPE_BUF, so writes are atomic.
using group_update = pid_t;

void write_update(int fd, group_update update) {
  while (write(fd, &update, sizeof update) < 0 && errno == EINTR) {
  }
}

/// The watchdog must survive signals that the terminal sends to the foreground process group.
void detach(int keep_fd) {
  setsid();
  prctl(PR_SET_NAME, "troupe-watchdog");
  for (int signal : std::array{SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE})
    ::signal(signal, SIG_IGN);
  // Also close the standard streams, so that readers of the simulator's output see EOF.
  const int limit = std::max(keep_fd + 1, 64);
  for (int fd = 0; fd < limit; ++fd)
    if (fd != keep_fd)
      close(fd);
}

[[noreturn]] void watch(int fd) {
  std::vector<pid_t> groups;
  group_update update = 0;
  for (;;) {
    const auto bytes_read = read(fd, &update, sizeof update);
    if (bytes_read < 0 && errno == EINTR)
      continue;
    if (bytes_read != sizeof update)
      break;
    if (update > 0)
      groups.push_back(update);
    else
      std::erase(groups, -update);
  }
  for (pid_t group : groups)
    kill(-group, SIGKILL);
  _exit(0);
}

} // namespace

pipe_ends make_pipe() {
  std::array<int, 2> fds{};
  if (pipe2(fds.data(), O_CLOEXEC) != 0)
    throw std::system_error(errno, std::generic_category(), "pipe");
  return {file_descriptor(fds[0]), file_descriptor(fds[1])};
}

watchdog::watchdog() {
  auto ends = make_pipe();
  pid_ = fork();
  if (pid_ < 0)
    throw std::system_error(errno, std::generic_category(), "fork");
  if (pid_ == 0) {
    detach(ends.read.get());
    watch(ends.read.get());
  }
  pipe_ = std::move(ends.write);
}

watchdog::~watchdog() {
  pipe_.close();
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

void watchdog::add(pid_t group) const { write_update(pipe_.get(), group); }

void watchdog::remove(pid_t group) const { write_update(pipe_.get(), -group); }

} // namespace troupe::sim
