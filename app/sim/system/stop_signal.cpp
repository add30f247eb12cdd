#include "app/sim/system/stop_signal.hpp"

#include <atomic>
#include <cerrno>
#include <csignal>

namespace troupe::sim {

namespace {

volatile sig_atomic_t write_end = -1;
volatile sig_atomic_t exit_on_second_signal = 0;
/// Atomic because two threads can handle signals concurrently.
std::atomic<bool> signal_received = false;
static_assert(std::atomic<bool>::is_always_lock_free);
constexpr int interrupted_status = 130;

void on_signal(int) {
  if (signal_received.exchange(true) && exit_on_second_signal != 0)
    ::_exit(interrupted_status);
  const int saved = errno;
  [[maybe_unused]] const auto written = write(write_end, "!", 1);
  errno = saved;
}

} // namespace

stop_signal::stop_signal(on_second_signal policy) : pipe_(make_pipe()) {
  write_end = pipe_.write.get();
  exit_on_second_signal = policy == on_second_signal::exit_immediately;
  struct sigaction action {};
  action.sa_handler = on_signal;
  action.sa_flags = SA_RESTART;
  for (int signal : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction before {};
    if (sigaction(signal, nullptr, &before) == 0 && before.sa_handler != SIG_IGN)
      sigaction(signal, &action, nullptr);
  }
  // SIGUSR1 makes a replica dump its recent trace. Use an empty handler rather than SIG_IGN, which the
  // replicas would inherit.
  action.sa_handler = [](int) {};
  sigaction(SIGUSR1, &action, nullptr);
  // A closed output pipe must not abort the run.
  std::signal(SIGPIPE, SIG_IGN);
}

} // namespace troupe::sim
