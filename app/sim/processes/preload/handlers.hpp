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

namespace troupe::preload {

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
void forget_timers();
void fill_randomly(void* buffer, std::size_t size);

// sockets.cpp
/// The port of an emulated UDP socket, or 0 for any other descriptor.
std::uint16_t datagram_port(int fd);
/// @param address  the destination; null for the socket's peer
bool leads_to_simulator(int fd, const void* address);
/// Stores an address on 127.0.0.1 as `getsockname` does.
void store_address(std::uint16_t port, void* address, socklen_t* size);

// descriptors.cpp
file_identity identity_of(int fd);
bool is_ready(int fd, short events);

// tasks.cpp
/// Translates a virtual process or thread id. Any other number stays as it is.
pid_t real_id(pid_t id);

// files.cpp
/// A path of limited length that needs no allocation. The handlers run on the replica's stacks.
class path_buffer {
 public:
  /// Returns false if the text does not fit.
  bool append(std::string_view text);
  void truncate(std::size_t size) { text_[size_ = size] = '\0'; }
  /// Becomes the absolute form of a path that is relative to the descriptor `directory`.
  bool resolve(int directory, std::string_view path);
  const char* c_str() const { return text_.data(); }
  std::string_view view() const { return {text_.data(), size_}; }

 private:
  /// Becomes the path of a directory as the replica sees it, even if the directory is in the overlay.
  bool start_at(int directory);

  std::array<char, 1024> text_{};
  std::size_t size_ = 0;
};
/// Returns the path under which the replica's version of a file is found. It may point into `buffer`.
const char* path_for_reading(int directory, const char* path, path_buffer& buffer);
void forget_listing_of(int fd);

// entry.cpp
/// Whether a program that is started with this environment loads the library.
bool keeps_library(const char* const* environment);

} // namespace troupe::preload
