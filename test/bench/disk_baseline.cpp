#include "test/bench/disk_baseline.hpp"

#include "actors/log_store/disk/posix_file_system.hpp"
#include "app/sim/scratch_directory.hpp"
#include "test/bench/process_cluster.hpp"
#include "test/bench/statistics.hpp"

#include <csignal>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <thread>
#include <vector>

namespace troupe::bench {

namespace {

using steady = std::chrono::steady_clock;

constexpr std::size_t sample_count = 400;

/// A file preallocated for `sample_count` records.
class preallocated_file {
 public:
  preallocated_file(const std::string& base_directory, std::size_t bytes)
      : scratch_(base_directory),
        files_(scratch_.path().string(), disk::posix_file_system::access::exclusive), record_(bytes, 'x') {
    files_.create("file", sample_count * bytes);
    files_.sync("file");
  }
  /// One write and one fdatasync.
  void write_and_sync(std::size_t i) {
    files_.write("file", i * record_.size(), record_);
    files_.sync("file");
  }

 private:
  const sim::scratch_directory scratch_;
  disk::posix_file_system files_;
  const std::string record_;
};

/// The median duration of `operation`, with `pause` seconds between calls.
double median_seconds(double pause, const std::function<void(std::size_t i)>& operation) {
  std::vector<double> elapsed;
  for (std::size_t i = 0; i < sample_count; ++i) {
    if (pause > 0)
      std::this_thread::sleep_for(std::chrono::duration<double>(pause));
    const auto start = steady::now();
    operation(i);
    elapsed.push_back(seconds_since(start));
  }
  return percentile(elapsed, 50);
}

} // namespace

double sync_seconds(const std::string& base_directory, std::size_t bytes, double pause) {
  preallocated_file file(base_directory, bytes);
  return median_seconds(pause, [&](std::size_t i) { file.write_and_sync(i); });
}

double concurrent_sync_seconds(const std::string& base_directory, std::size_t bytes, double pause) {
  forked_measurement first([&] { return sync_seconds(base_directory, bytes, pause); });
  forked_measurement second([&] { return sync_seconds(base_directory, bytes, pause); });
  return (first.wait() + second.wait()) / 2;
}

namespace {

double round_trip_seconds(double pause, const std::function<void(std::size_t i)>& leader_write,
                          const std::function<void(std::size_t i)>& follower_write) {
  int sockets[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, sockets) != 0)
    throw bench_failed("socketpair() failed");
  const auto notify = [&](int end) {
    if (::send(sockets[end], "x", 1, MSG_NOSIGNAL) != 1)
      throw bench_failed("the peer process has exited");
  };
  const auto await_peer = [&](int end) {
    char byte;
    if (::recv(sockets[end], &byte, 1, 0) != 1)
      throw bench_failed("the peer process has exited");
  };
  forked_measurement follower([&] {
    ::close(sockets[0]);
    for (std::size_t i = 0; i < sample_count; ++i) {
      await_peer(1);
      follower_write(i);
      notify(1);
    }
    return 0.0;
  });
  ::close(sockets[1]);
  // Closing the socket makes the follower exit, even if the measurement throws.
  const std::shared_ptr<void> socket_closer(nullptr, [&](void*) { ::close(sockets[0]); });
  const auto elapsed = median_seconds(pause, [&](std::size_t i) {
    notify(0);
    leader_write(i);
    await_peer(0);
  });
  follower.wait();
  return elapsed;
}

} // namespace

double replicated_sync_seconds(const std::string& base_directory, std::size_t bytes, double pause) {
  preallocated_file leader_file(base_directory, bytes), follower_file(base_directory, bytes);
  const auto on_disk = round_trip_seconds(
      pause, [&](std::size_t i) { leader_file.write_and_sync(i); },
      [&](std::size_t i) { follower_file.write_and_sync(i); });
  const auto no_write = [](std::size_t) {};
  return on_disk - round_trip_seconds(pause, no_write, no_write);
}

// ---- child process

namespace {

volatile std::sig_atomic_t was_interrupted = 0;

} // namespace

forked_measurement::forked_measurement(const std::function<double()>& operation)
    : previous_handler_(std::signal(SIGINT, [](int) { was_interrupted = 1; })) {
  int pipe_ends[2];
  if (::pipe(pipe_ends) != 0)
    throw bench_failed("pipe() failed");
  child_ = ::fork();
  if (child_ == 0) {
    std::signal(SIGINT, previous_handler_);
    double result = -1;
    try {
      result = operation();
    } catch (const std::exception& error) {
      fmt::print(stderr, "bench_disk: {}\n", error.what());
    }
    const bool ok = ::write(pipe_ends[1], &result, sizeof result) == sizeof result;
    ::_exit(ok ? 0 : 1);
  }
  ::close(pipe_ends[1]);
  result_pipe_ = pipe_ends[0];
}

forked_measurement::~forked_measurement() {
  ::close(result_pipe_);
  ::waitpid(child_, nullptr, 0);
  std::signal(SIGINT, previous_handler_);
}

double forked_measurement::wait() {
  double result = -1;
  const bool ok = child_ > 0 && ::read(result_pipe_, &result, sizeof result) == sizeof result;
  if (!ok || result < 0)
    throw bench_failed(was_interrupted != 0 ? "interrupted" : "the measurement in the child process failed");
  return result;
}

} // namespace troupe::bench
