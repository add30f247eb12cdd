#pragma once
// The memory that the simulator shares with all processes of one replica. Only the holder of the turn, which
// is the simulator or one thread of the replica, may change it.

#include "protocol/splitmix64.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <sys/types.h>

namespace troupe::preload {

/// A duration, or a time on the virtual clock.
using nanoseconds = std::int64_t;
inline constexpr nanoseconds microsecond = 1'000;
inline constexpr nanoseconds millisecond = 1'000'000;
inline constexpr nanoseconds second = 1'000'000'000;
inline constexpr nanoseconds forever = std::numeric_limits<nanoseconds>::max();

/// Holds the path of the shared memory.
inline constexpr const char* state_variable = "TROUPE_VIRTUAL_TIME";
/// The UDP port at which the replicas see the simulator.
inline constexpr std::uint16_t simulator_port = 37'000;
/// Virtual process and thread ids lie above the kernel's limit, so they cannot be mistaken for real ones.
inline constexpr pid_t first_virtual_id = 5'000'000;
/// Sending a message keeps a replica busy for this long.
inline constexpr nanoseconds send_cost = 20 * microsecond;

/// How the library gets hold of a program's system calls.
enum class program_kind {
  ordinary,      ///< it makes them through the C library
  dynamic_go,    ///< it also makes them itself
  static_go,     ///< it cannot load the library, so the library loads it
  static_helper, ///< it cannot load the library either, and may only read files and print
};

/// A random generator that can live in shared memory.
struct random_stream {
  std::uint64_t state;
  std::uint64_t next() { return splitmix64_next(state); }
  std::int64_t below(std::int64_t bound) {
    return static_cast<std::int64_t>(next() % static_cast<std::uint64_t>(bound));
  }
};

/// Who has the turn and, if it is the simulator, why.
enum class turn : std::uint32_t {
  replica,
  all_waiting, ///< no thread can run at this time
  read_outbox, ///< the same thread continues afterwards
  await_exit,  ///< the process `exiting_process` is about to end
};

enum class record_kind : std::uint16_t {
  message,         ///< a datagram, a packet, or bytes of a stream
  standard_output, ///< unless that is the transport
  standard_error,
  connected,
  executes,    ///< the path of a program that is about to start
  no_helper,   ///< the path of a static program that has done more than a helper may
  unsupported, ///< the reason why the replica needs real time
};
/// Precedes `size` bytes in the outbox.
struct record_header {
  record_kind kind;
  std::uint16_t port; ///< the source of a datagram
  std::uint32_t size;
};

struct task_id {
  pid_t real;
  pid_t seen; ///< by the replica
};

/// Measures how long a thread has been busy without any message coming or going.
struct spin_count {
  std::uint64_t progress; ///< the value of shared_state::progress that the counts belong to
  int polls;
  int clock_reads;
  int clock_pauses;
};

struct thread_slot {
  std::atomic<std::uint32_t> has_turn; ///< the futex on which the thread waits
  task_id process;                     ///< zero if the slot is free
  task_id thread;
  nanoseconds wake_at;  ///< the thread can run from this time on
  bool awaits_io;       ///< wake it early if a file descriptor may have become ready
  bool signalled;       ///< a signal may be pending
  bool is_futex_shared; ///< with other processes
  const void* futex;    ///< the address that it waits on
  std::uint64_t futex_order;
  const void* join_futex; ///< the address that the kernel clears when the thread exits
  spin_count spin;
  nanoseconds cpu_time;

  bool is_main() const { return process.real == thread.real; }
};

struct file_identity {
  dev_t device;
  ino_t inode;
  bool operator==(const file_identity&) const = default;
};

/// An abstract Unix address. The simulator's ends before the port, which tells a replica's UDP sockets apart.
struct socket_address {
  std::uint16_t family;
  std::array<char, 6> name; ///< chosen by the kernel
  std::uint16_t port;
};
inline constexpr std::size_t simulator_address_size = offsetof(socket_address, port);

struct shared_state {
  // Set once by the simulator.
  int socket_type;                    ///< of the transport; 0 for standard input and output
  socket_address address;             ///< of the simulator's socket
  std::array<char, 8> replica_name;   ///< the path that the replica connects to
  std::array<char, 512> overlay_path; ///< the directory for the files that replicas write
  std::array<char, 64> library_path;
  file_identity standard_input, standard_output, standard_error;
  nanoseconds unix_epoch_offset;

  std::atomic<turn> holder; ///< the futex on which the simulator waits
  nanoseconds turn_start;   ///< threads that want to run later wait for another turn
  nanoseconds now;          ///< advances from there with each message that is sent
  random_stream entropy;    ///< what the replica gets as random bytes
  random_stream schedule;   ///< for the order of threads and the jitter of timers

  // The watchdog reads these while the replica has the turn.
  std::atomic<std::uint32_t> current;  ///< index of the thread that has or last had the turn
  std::atomic<std::uint32_t> switches; ///< in this turn of the replica
  std::atomic<std::uint64_t> progress; ///< counts the messages that came or went
  std::atomic<bool> is_running;        ///< the current thread has woken up
  std::atomic<bool> is_loading; ///< the current thread has called exec, and this library is not yet back
  std::atomic<bool> has_signal_timer;
  std::atomic<bool> is_released; ///< the run is over, and all calls go to the kernel

  program_kind program; ///< the simulator's answer to the record `executes`
  std::array<char, 1024> program_path;
  pid_t go_process; ///< the last one that has started a Go program

  std::uint32_t sends; ///< in this turn of the replica
  nanoseconds progress_at;
  int switch_pauses;    ///< since the last progress
  int programs_started; ///< likewise
  std::uint64_t futex_waits;
  file_identity connection;
  std::uint16_t datagram_sockets;
  pid_t last_virtual_id;
  pid_t exiting_process;
  std::array<pid_t, 2> exiting_thread; ///< process and thread
  std::uint32_t exits;
  std::array<task_id, 256> exited; ///< a ring, for parents that have yet to wait for their children

  std::uint32_t used_slots;
  std::array<thread_slot, 512> slots;
  std::uint32_t outbox_size;
  std::array<char, 256 << 10> outbox;

  // The bounds protect the simulator from a replica that overwrites this memory.
  std::span<thread_slot> threads() { return {slots.data(), std::min<std::size_t>(used_slots, slots.size())}; }
  thread_slot& current_thread() { return slots[current % slots.size()]; }

  void note_progress() {
    ++progress;
    progress_at = now;
    switch_pauses = 0;
    programs_started = 0;
  }

  void wake_io_waiters() {
    for (auto& thread : threads())
      if (thread.awaits_io)
        thread.wake_at = 0;
  }

  /// Makes every thread look for signals, and for whatever it waits for.
  void wake_all() {
    for (auto& thread : threads()) {
      thread.wake_at = 0;
      thread.signalled = true;
    }
  }

  /// Makes a random thread that can run the current one. Returns false if there is none. Like the kernel,
  /// this offers a signal to the main thread first, where Python expects it.
  bool choose_thread() {
    const thread_slot* chosen = nullptr;
    int candidates = 0;
    for (const auto& thread : threads()) {
      if (thread.process.real == 0 || thread.wake_at > turn_start)
        continue;
      if (thread.signalled && thread.is_main()) {
        chosen = &thread;
        break;
      }
      ++candidates;
      if (candidates == 1 || schedule.below(candidates) == 0)
        chosen = &thread;
    }
    if (!chosen)
      return false;
    is_running = false;
    current = static_cast<std::uint32_t>(chosen - slots.data());
    ++switches;
    return true;
  }
};

} // namespace troupe::preload
