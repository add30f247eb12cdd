#include "app/sim/system/watchdog.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fcntl.h>
#include <filesystem>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <system_error>
#include <vector>

namespace troupe::sim {

namespace {

/// Names a group or a directory. Smaller than PIPE_BUF, so writes are atomic.
struct watch_update {
  bool is_added = false;
  pid_t group = 0;
  std::array<char, 500> directory{};
};

void write_update(int fd, const watch_update& update) {
  while (write(fd, &update, sizeof update) < 0 && errno == EINTR) {
  }
}

void write_directory(int fd, bool is_added, const std::string& path) {
  watch_update update{is_added};
  if (path.size() >= update.directory.size())
    return; // a part of the path would name another directory
  path.copy(update.directory.data(), path.size());
  write_update(fd, update);
}

/// A process that has just been killed can still finish creating a file.
void remove_tree(const std::string& path) {
  std::error_code error;
  for (int attempt = 0; attempt < 10 && (std::filesystem::remove_all(path, error), error); ++attempt)
    usleep(10'000);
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
  std::vector<std::string> directories;
  watch_update update;
  for (;;) {
    const auto bytes_read = read(fd, &update, sizeof update);
    if (bytes_read < 0 && errno == EINTR)
      continue;
    if (bytes_read != sizeof update)
      break;
    const auto apply = [&](auto& list, const auto& item) {
      if (update.is_added)
        list.emplace_back(item);
      else
        std::erase(list, item);
    };
    if (update.group != 0)
      apply(groups, update.group);
    else
      apply(directories, update.directory.data());
  }
  for (pid_t group : groups)
    kill(-group, SIGKILL);
  for (const auto& directory : directories)
    remove_tree(directory);
  _exit(0);
}

} // namespace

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

void watchdog::add(pid_t group) const { write_update(pipe_.get(), {true, group}); }

void watchdog::remove(pid_t group) const { write_update(pipe_.get(), {false, group}); }

void watchdog::add(const std::string& directory) const { write_directory(pipe_.get(), true, directory); }

void watchdog::remove(const std::string& directory) const { write_directory(pipe_.get(), false, directory); }

} // namespace troupe::sim
