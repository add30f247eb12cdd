#pragma once
// Passes the turn between the threads of a replica and the simulator. All of this runs with signals blocked.

#include "app/sim/processes/preload/machine.hpp"
#include "app/sim/processes/preload/shared_state.hpp"

#include <cerrno>
#include <string_view>
#include <sys/uio.h>

namespace troupe::preload {

/// Null until the library is initialized.
extern shared_state* shared;
/// The calling thread. It needs no thread-local storage, because only one thread runs.
inline thread_slot& self() { return shared->current_thread(); }

void await_turn(thread_slot& thread);
/// Gives the turn to a thread that can run, or else to the simulator.
void pass_turn();
void pass_turn_to_simulator(turn reason);

/// Appends `size` bytes of `parts`, from `offset` on, to the outbox. They must fit into an empty one.
void post(record_kind kind, std::span<const iovec> parts, std::size_t offset, std::size_t size,
          std::uint16_t port = 0);
/// Posts a record, and waits until the simulator has read it.
void tell_simulator(record_kind kind, std::string_view text);
/// Ends the run. `reason` is a clause, such as "it opens a TCP connection".
[[noreturn]] void refuse(std::string_view reason);

/// Lets others run until the deadline, or until the thread is woken for any reason.
void park(nanoseconds deadline, bool awaits_io);
/// Must be called by whatever can be repeated in a busy loop. Lets time pass if it is repeated too often.
void pace_polling();
/// Counts a read of the clock. Returns true if there were so many that the caller must call pace_clock.
bool clock_is_spinning();
void pace_clock();
/// Advances the clock for messages that were sent, and ends a turn that has sent many.
void pace_sending(std::uint32_t messages);

/// Marks a wait during which a goroutine keeps the others from running; see `hold_go_monitor`.
class blocking_scope {
 public:
  explicit blocking_scope(bool is_blocking);
  ~blocking_scope();
  blocking_scope(const blocking_scope&) = delete;
  blocking_scope& operator=(const blocking_scope&) = delete;

 private:
  int weight_;
};

struct wait_options {
  nanoseconds deadline = forever;
  bool awaits_io = false;
  bool restarts = false;            ///< continues after a signal handler with SA_RESTART
  const signal_set* mask = nullptr; ///< replaces the caller's blocked signals during the wait
  bool is_idle = false; ///< a futex or epoll, in which the Go runtime waits when it has nothing to run
};
/// When a wait really ends: a little late, as in the kernel, and later still in a loop of very short waits.
nanoseconds begin_wait(nanoseconds deadline);
/// Runs the handlers of pending signals. Returns true if that ends the wait.
bool is_interrupted(const system_call& call, const wait_options& options);

/// Repeats `attempt`, which must not block, until it returns something other than -EAGAIN. Can also return
/// -ETIMEDOUT or -EINTR.
template <class Attempt>
long wait_until(const system_call& call, const wait_options& options, Attempt attempt) {
  long result = attempt();
  if (result != -EAGAIN)
    return result;
  if (options.mask && is_interrupted(call, options))
    return -EINTR;
  if (options.deadline <= shared->now) {
    pace_polling();
    result = attempt();
    return result == -EAGAIN ? -ETIMEDOUT : result;
  }
  const blocking_scope scope(!options.is_idle);
  for (const auto deadline = begin_wait(options.deadline); shared->now < deadline;) {
    park(deadline, options.awaits_io);
    if (result = attempt(); result != -EAGAIN)
      return result;
    if (!self().signalled)
      continue;
    if (is_interrupted(call, options))
      return -EINTR;
    // A signal handler may have brought about what the thread waits for.
    if (result = attempt(); result != -EAGAIN)
      return result;
  }
  return -ETIMEDOUT;
}

} // namespace troupe::preload
