#pragma once

#include <csignal>
#include <ctime>
#include <initializer_list>

namespace troupe::actors {

/// Blocks signals on this thread for its lifetime, and so for good on the threads that this one starts.
///
/// A node's threads must take no signal: the program may be waiting for it with `sigwait`, or its handler may
/// call `exit`. Blocked, SIGPIPE and SIGXFSZ only make a write fail, instead of ending the process.
class blocked_signals {
 public:
  blocked_signals() {
    sigset_t blocked;
    ::sigfillset(&blocked);
    // Crash reporters and profilers need these on every thread.
    for (const int number : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF})
      ::sigdelset(&blocked, number);
    ::pthread_sigmask(SIG_BLOCK, &blocked, &previous_);
  }
  /// Discards the signal that a write beyond the limit on file sizes has left for this thread.
  ~blocked_signals() {
    sigset_t raised;
    ::sigemptyset(&raised);
    ::sigaddset(&raised, SIGXFSZ);
    const timespec no_wait{};
    ::sigtimedwait(&raised, nullptr, &no_wait);
    ::pthread_sigmask(SIG_SETMASK, &previous_, nullptr);
  }
  blocked_signals(const blocked_signals&) = delete;
  blocked_signals& operator=(const blocked_signals&) = delete;

 private:
  sigset_t previous_{};
};

} // namespace troupe::actors
