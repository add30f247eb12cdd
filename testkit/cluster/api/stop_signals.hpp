#pragma once
// Lets a test report where it is when a person or a timeout ends it. The signals keep their effects.

#include <sys/types.h>

#include <csignal>
#include <functional>
#include <string_view>

namespace troupe::testkit {

/// Returns the current action of a signal.
struct sigaction action_of(int number);

/// Called in a signal handler, on any thread, and never on two at once. The process may go on afterwards, so
/// it must be async-signal-safe. If the signal then ends the process, it is called again with `is_ending`.
using stop_reporter = void (*)(std::string_view signal_name, bool is_ending);

/// Reports SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGALRM and SIGXCPU, unless they are ignored or have a handler.
/// Test frameworks handle the first two, so those are reported even then, and passed on.
void watch_stop_signals(stop_reporter report);
/// Undoes that, except for the signals that have got another handler since.
void unwatch_stop_signals();

/// For a `stop_reporter`: interrupts a thread of this process, and runs `job` there. Returns false if that
/// thread has ended, or has not reacted within a second.
bool run_on_thread(pid_t thread, const std::function<void()>& job);

} // namespace troupe::testkit
