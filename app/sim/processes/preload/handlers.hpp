#pragma once
// The system calls that are intercepted, by topic, and what the topics need from each other.

#include "app/sim/processes/preload/machine.hpp"
#include "app/sim/processes/preload/shared_state.hpp"

#include <ctime>
#include <poll.h>
#include <span>
#include <string_view>
#include <sys/socket.h>
#include <sys/time.h>
#include <utility>

namespace troupe::preload {

/// Adapts `long Handler(const system_call&, Parameters...)` to a `rule`. The parameters are the leading
/// arguments of the system call, in the order of its manual page. A handler returns an error as `-errno`.
template <auto Handler>
long typed(const system_call& call) {
  return [&]<class... Parameters>(long (*)(const system_call&, Parameters...)) {
    return [&]<std::size_t... Index>(std::index_sequence<Index...>) {
      return Handler(call, from_word<Parameters>(call.args[Index])...);
    }
    (std::index_sequence_for<Parameters...>());
  }(Handler);
}

struct rule {
  long number;
  long (*handler)(const system_call&);
};
std::span<const rule> descriptor_rules();
std::span<const rule> file_rules();
std::span<const rule> socket_rules();
std::span<const rule> task_rules();
std::span<const rule> time_rules();

/// The handler of calls for which programs have a fallback that we can follow.
long not_implemented(const system_call&);

// clocks.cpp
nanoseconds to_nanoseconds(const timespec& time);
nanoseconds to_nanoseconds(const timeval& time);
timespec to_timespec(nanoseconds time);
timeval to_timeval(nanoseconds time);
/// The virtual time at which a timeout ends; `forever` if it is null.
nanoseconds deadline_after(const timespec* timeout);
/// The virtual time at which the clock shows `time`; `forever` if it is null.
nanoseconds deadline_at(clockid_t clock, const timespec* time);
/// When the calling thread must wake up to fire a timer of its process.
nanoseconds next_timer(bool awaits_io);
void fire_timers();
void forget_timer_of(int fd);
/// In a new process: drops the parent's timers and CPU time.
void reset_clocks();
/// Adds to the CPU time of the calling thread and its process.
void use_cpu(nanoseconds time);
void fill_randomly(void* buffer, std::size_t size);

// sockets.cpp
/// The value of an option at the level SOL_SOCKET.
int option_of(int fd, int name);
/// The port of an emulated UDP socket, or 0 for any other descriptor.
std::uint16_t datagram_port(int fd);
/// @param address  the destination; null for the socket's peer
bool leads_to_simulator(int fd, const void* address);
/// Stores an address on 127.0.0.1 as `getsockname` does.
void store_address(std::uint16_t port, void* address, socklen_t* size);

// descriptors.cpp
file_identity identity_of(int fd);
file_identity identity_of(const char* path);
bool is_ready(int fd, short events);

// tasks.cpp
/// Translates a virtual process or thread id. Any other number stays as it is.
pid_t real_id(pid_t id);

// go.cpp
/// Prepares the process for the Go runtime. For a static program, it then starts that, and does not return.
void start_go_program(char** argv, char** environment);
void on_thread_created(thread_slot& thread);
/// If the caller is Go's monitor thread, waits until another thread is in a `blocking_scope`. Any system call
/// can wake the monitor, so if it ran freely, a print would change the run.
void hold_go_monitor();

// helper.cpp
/// Runs the static program of an `execve` in a child, without passing the turn. Returns its exit status.
int run_static_helper(const system_call& call);

// entry.cpp
/// Intercepts the system calls that the code in this range of addresses makes.
void trap_calls_from(std::uintptr_t start, std::size_t bytes);
/// Whether a program that is started with this environment loads the library.
bool keeps_library(const char* const* environment);

} // namespace troupe::preload
