#include "testkit/cluster/api/stop_signals.hpp"

#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>

/// Null unless ThreadSanitizer's runtime is linked.
extern "C" [[gnu::weak]] void __tsan_acquire(void*); // NOLINT: a reserved name

namespace troupe::testkit {

namespace {

struct watched_signal {
  int number;
  std::string_view name;
  struct sigaction previous {};
};

constinit auto watched_signals = std::to_array<watched_signal>({{SIGTERM, "SIGTERM"},
                                                                {SIGINT, "SIGINT"},
                                                                {SIGHUP, "SIGHUP"},
                                                                {SIGQUIT, "SIGQUIT"},
                                                                {SIGALRM, "SIGALRM"},
                                                                {SIGXCPU, "SIGXCPU"}});
constinit std::atomic<stop_reporter> stop_report = nullptr;
constinit std::atomic<int> reported_signal = 0; ///< 0 unless a thread is reporting

/// The job of `run_on_thread`.
struct relayed_job {
  std::atomic<pid_t> thread = 0;                           ///< until that thread takes it
  std::atomic<const std::function<void()>*> job = nullptr; ///< until it is done
};
constinit relayed_job relay;

void sleep_for_a_millisecond() { ::poll(nullptr, 0, 1); }

void run_relayed_job() {
  if (auto self = ::gettid(); relay.thread.compare_exchange_strong(self, 0)) {
    (*relay.job)();
    relay.job = nullptr;
  }
}

/// `timeout` sends its signal twice, so two threads may get here. The one that waits cannot be interrupted.
void begin_report(int number) {
  for (int none = 0; !reported_signal.compare_exchange_strong(none, number); none = 0) {
    run_relayed_job();
    sleep_for_a_millisecond();
  }
}

void on_stop_signal(int number, siginfo_t* info, void* context);

bool is_watched(int number) { return action_of(number).sa_sigaction == on_stop_signal; }

void install_stop_handler(const watched_signal& signal) {
  auto action = signal.previous;
  action.sa_sigaction = on_stop_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK |
                    (signal.previous.sa_handler == SIG_DFL ? SA_RESTART : action.sa_flags & SA_RESTART);
  for (const auto& any : watched_signals)
    sigaddset(&action.sa_mask, any.number);
  ::sigaction(signal.number, &action, nullptr);
}

/// Calls the previous handler. Returns whether that has raised the signal again, to end the process.
bool pass_on(const watched_signal& signal, siginfo_t* info, void* context) {
  const auto flags = static_cast<unsigned>(signal.previous.sa_flags);
  if ((flags & SA_RESETHAND) != 0)
    std::signal(signal.number, SIG_DFL);
  (flags & SA_SIGINFO) != 0 ? signal.previous.sa_sigaction(signal.number, info, context)
                            : signal.previous.sa_handler(signal.number);
  sigset_t pending;
  ::sigpending(&pending);
  return sigismember(&pending, signal.number) == 1 && action_of(signal.number).sa_handler == SIG_DFL;
}

void report_and_pass_on(const watched_signal& signal, siginfo_t* info, void* context) {
  const bool has_handler = signal.previous.sa_handler != SIG_DFL;
  if (!is_watched(signal.number)) { // a later handler has called this one, and decides what follows
    if (has_handler)
      pass_on(signal, info, context);
    return;
  }
  begin_report(signal.number);
  stop_report.load()(signal.name, false);
  if (has_handler) {
    reported_signal = 0; // the handler may never return
    if (!pass_on(signal, info, context))
      return;
    begin_report(signal.number);
    install_stop_handler(signal); // for `run_on_thread`
  }
  stop_report.load()(signal.name, true);
  std::signal(signal.number, SIG_DFL);
  std::raise(signal.number); // it is blocked until this handler returns
  reported_signal = 0;
}

void on_stop_signal(int number, siginfo_t* info, void* context) {
  const int saved_errno = errno;
  if (info != nullptr && info->si_code == SI_QUEUE && info->si_value.sival_ptr == &relay)
    run_relayed_job();
  else
    report_and_pass_on(*std::ranges::find(watched_signals, number, &watched_signal::number), info, context);
  errno = saved_errno;
}

} // namespace

struct sigaction action_of(int number) {
  struct sigaction action {};
  ::sigaction(number, nullptr, &action);
  return action;
}

void watch_stop_signals(stop_reporter report) {
  stop_report = report;
  for (auto& signal : watched_signals) {
    const auto current = action_of(signal.number);
    // ThreadSanitizer runs no handler in an endless loop, so one would keep the signal from ending the test.
    const bool may_watch = current.sa_handler == SIG_DFL
                               ? __tsan_acquire == nullptr
                               : signal.number == SIGTERM || signal.number == SIGINT;
    if (!may_watch || current.sa_handler == SIG_IGN || is_watched(signal.number))
      continue;
    signal.previous = current;
    install_stop_handler(signal);
  }
}

void unwatch_stop_signals() {
  for (const auto& signal : watched_signals)
    if (is_watched(signal.number))
      ::sigaction(signal.number, &signal.previous, nullptr);
}

bool run_on_thread(pid_t thread, const std::function<void()>& job) {
  constexpr int max_milliseconds = 1'000;
  relay.job = &job;
  relay.thread = thread;
  run_relayed_job(); // if this is that thread
  siginfo_t info{};
  info.si_signo = reported_signal;
  info.si_code = SI_QUEUE;
  info.si_value.sival_ptr = &relay;
  // Unlike `pthread_sigqueue`, this is defined for a thread that has ended.
  if (relay.thread != 0 && is_watched(info.si_signo) &&
      ::syscall(SYS_rt_tgsigqueueinfo, ::getpid(), thread, info.si_signo, &info) == 0)
    for (int waited = 0; relay.thread != 0 && waited < max_milliseconds; ++waited)
      sleep_for_a_millisecond();
  if (relay.thread.exchange(0) != 0)
    return false;
  while (relay.job != nullptr)
    sleep_for_a_millisecond();
  return true;
}

} // namespace troupe::testkit
