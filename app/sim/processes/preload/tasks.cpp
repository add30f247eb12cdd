// Threads, processes, futexes and signals.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <climits>
#include <csignal>
#include <fcntl.h>
#include <linux/futex.h>
#include <sched.h>
#include <sys/wait.h>

namespace troupe::preload {

namespace {

/// Ends a wrapper that restarts a crashing replica for ever.
constexpr int max_programs_without_progress = 300;

/// Translates an id of a live thread or a recently ended process. Returns 0 if there is none.
pid_t translate(pid_t id, pid_t task_id::*from, pid_t task_id::*to) {
  for (const auto& slot : shared->threads())
    if (slot.process.real != 0 && (slot.thread.*from == id || slot.process.*from == id))
      return slot.thread.*from == id ? slot.thread.*to : slot.process.*to;
  for (const auto& process : shared->exited)
    if (process.*from == id)
      return process.*to;
  return 0;
}

pid_t virtual_id(long id) {
  const auto seen = translate(static_cast<pid_t>(id), &task_id::real, &task_id::seen);
  return seen != 0 ? seen : first_virtual_id - 1;
}

/// Wakes the threads that have waited longest.
long wake_futex(const void* address, int limit, bool is_private) {
  int woken = 0;
  for (; woken < limit; ++woken) {
    thread_slot* first = nullptr;
    for (auto& slot : shared->threads())
      if (slot.futex == address &&
          (is_private ? slot.process.real == self().process.real : slot.process.real != 0) &&
          (!first || slot.futex_order < first->futex_order))
        first = &slot;
    if (!first)
      break;
    first->futex = nullptr;
    first->wake_at = 0;
  }
  return woken;
}

long wait_on_futex(const system_call& call, nanoseconds deadline) {
  const auto* word = call.pointer<const volatile int>(0);
  if (*word != call.integer(2))
    return -EAGAIN;
  auto& thread = self();
  thread.futex = call.pointer<void>(0);
  thread.futex_order = ++shared->futex_waits;
  const long result = wait_until(call, {.deadline = deadline, .restarts = deadline == forever},
                                 [&] { return thread.futex ? -EAGAIN : 0; });
  thread.futex = nullptr;
  return result;
}

long on_futex(const system_call& call) {
  const int operation = call.integer(1);
  const bool is_private = operation & FUTEX_PRIVATE_FLAG;
  switch (operation & FUTEX_CMD_MASK) {
  case FUTEX_WAIT:
    return wait_on_futex(call, deadline_after(call.pointer<timespec>(3)));
  case FUTEX_WAIT_BITSET:
    return wait_on_futex(call,
                         deadline_at(operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC,
                                     call.pointer<timespec>(3)));
  case FUTEX_WAKE:
    return wake_futex(call.pointer<void>(0), call.integer(2), is_private);
  case FUTEX_WAKE_BITSET: // waiters must expect to be woken needlessly
  case FUTEX_REQUEUE:
  case FUTEX_CMP_REQUEUE:
    return wake_futex(call.pointer<void>(0), INT_MAX, is_private);
  case FUTEX_UNLOCK_PI: // the C library probes for it
    return call.forward();
  default:
    refuse("it uses a kind of lock that virtual time lacks, such as one with priority inheritance");
  }
}

long on_sched_yield(const system_call&) {
  park(shared->now, false);
  pace_polling();
  return 0;
}

thread_slot& free_slot() {
  auto* slot = std::find_if(shared->slots.begin(), shared->slots.end(),
                            [](const auto& entry) { return entry.process.real == 0; });
  if (slot == shared->slots.end())
    refuse("it has more than 512 threads");
  shared->used_slots =
      std::max(shared->used_slots, static_cast<std::uint32_t>(slot - shared->slots.begin() + 1));
  slot->has_turn = 0;
  slot->wake_at = 0;
  slot->awaits_io = slot->signalled = false;
  slot->futex = slot->join_futex = nullptr;
  slot->spin = {};
  return *slot;
}

long start_thread(const system_call& call) {
  auto& slot = free_slot();
  const long id = clone_thread(call, &slot);
  if (id < 0)
    return id;
  slot.process = self().process;
  slot.thread = {static_cast<pid_t>(id), ++shared->last_virtual_id};
  slot.join_futex = call.pointer<void>(clone_child_tid_index);
  return slot.thread.seen;
}

/// The child gets its own memory even for `vfork`, because it returns through this handler's stack frame.
long start_process(const system_call& call, const arguments& args) {
  auto& slot = free_slot();
  const long id = kernel(SYS_clone, args[0] & ~(CLONE_VM | CLONE_VFORK), 0, args[2], args[3], args[4]);
  if (id == 0) {
    await_turn(slot);
    forget_timers();
    if (args[1] != 0)
      set_stack(*call.context, args[1]);
  }
  if (id <= 0)
    return id;
  slot.process = slot.thread = {static_cast<pid_t>(id), ++shared->last_virtual_id};
  return slot.process.seen;
}

long on_clone(const system_call& call) {
  return call.args[0] & CLONE_THREAD ? start_thread(call) : start_process(call, call.args);
}

[[maybe_unused]] long on_fork(const system_call& call) { return start_process(call, {SIGCHLD}); }

long on_execve(const system_call& call) {
  path_buffer buffer;
  const char* path = path_for_reading(AT_FDCWD, call.pointer<char>(0), buffer);
  if (const long error = kernel(SYS_faccessat, AT_FDCWD, path, X_OK))
    return error;
  if (path_buffer absolute; absolute.resolve(AT_FDCWD, path))
    tell_simulator(record_kind::executes, absolute.view());
  if (++shared->programs_started > max_programs_without_progress)
    refuse("it starts one program after another, which takes no virtual time");
  if (!keeps_library(call.pointer<const char* const>(2)))
    refuse("it starts a program without the environment variables LD_PRELOAD and TROUPE_VIRTUAL_TIME");
  signal_set all = 0;
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &call.blocked_signals(), &all, sizeof all);
  shared->is_loading = true;
  const long error = call.forward_with(0, path);
  shared->is_loading = false;
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &all, nullptr, sizeof all);
  return error;
}

long on_exit_process(const system_call& call) {
  shared->exiting_process = self().process.real;
  pass_turn_to_simulator(turn::await_exit);
  return call.forward();
}

long on_exit_thread(const system_call& call) {
  auto& thread = self();
  const auto in_process = [&](const auto& slot) { return slot.process.real == thread.process.real; };
  if (std::ranges::count_if(shared->threads(), in_process) == 1)
    return on_exit_process(call);
  if (thread.join_futex)
    wake_futex(thread.join_futex, INT_MAX, true);
  if (!thread.is_main()) // which remains as a zombie
    shared->exiting_thread = {thread.process.real, thread.thread.real};
  thread.process = {};
  pass_turn();
  return call.forward();
}

/// `reap` returns 0 while no child has ended. The simulator wakes all threads when a process has.
template <class Reap>
long await_child(const system_call& call, int flags, Reap reap) {
  const long result =
      wait_until(call, {.deadline = flags & WNOHANG ? shared->now : forever, .restarts = true}, [&] {
        const long child = reap();
        return child == 0 ? -EAGAIN : child;
      });
  return result == -ETIMEDOUT ? 0 : result;
}

long on_wait4(const system_call& call) {
  const long child = await_child(call, call.integer(2), [&] {
    return kernel(SYS_wait4, real_id(call.integer(0)), call.args[1], call.integer(2) | WNOHANG, call.args[3]);
  });
  return child > 0 ? virtual_id(child) : child;
}

long on_waitid(const system_call& call) {
  siginfo_t info{};
  const long child = await_child(call, call.integer(3), [&] {
    const long error = kernel(SYS_waitid, call.args[0], real_id(call.integer(1)), &info,
                              call.integer(3) | WNOHANG, call.args[4]);
    return error != 0 ? error : info.si_pid;
  });
  if (child > 0)
    info.si_pid = virtual_id(child);
  if (call.args[2])
    *call.pointer<siginfo_t>(2) = info;
  return std::min(child, 0L);
}

/// For the calls whose first `Ids` arguments are ids, followed by a signal.
template <std::size_t Ids>
long on_kill(const system_call& call) {
  auto args = call.args;
  for (std::size_t i = 0; i < Ids; ++i)
    args[i] = real_id(call.integer(i));
  const long result = kernel_call(call.number, args);
  if (result != 0 || call.integer(Ids) == 0)
    return result;
  shared->wake_all();
  if (call.integer(Ids) == SIGKILL && call.integer(0) >= first_virtual_id) {
    auto& thread = self();
    shared->exiting_process = static_cast<pid_t>(args[0]);
    pass_turn_to_simulator(turn::await_exit);
    await_turn(thread);
  }
  return 0;
}

long with_real_id(const system_call& call) { return call.forward_with(0, real_id(call.integer(0))); }

/// The kernel kills a thread that makes an intercepted call while it blocks SIGSYS.
long on_sigprocmask(const system_call& call) {
  auto& blocked = call.blocked_signals();
  const auto before = blocked;
  if (const auto* change = call.pointer<signal_set>(1)) {
    const int how = call.integer(0);
    if (how != SIG_BLOCK && how != SIG_UNBLOCK && how != SIG_SETMASK)
      return -EINVAL;
    blocked = how == SIG_BLOCK ? before | *change : how == SIG_UNBLOCK ? before & ~*change : *change;
    blocked &= ~set_of(SIGSYS);
  }
  if (call.args[2])
    *call.pointer<signal_set>(2) = before;
  return 0;
}

long on_sigaction(const system_call& call) {
  if (call.integer(0) == SIGSYS) {
    if (call.args[2])
      *call.pointer<signal_action>(2) = {};
    return 0;
  }
  if (!call.args[1])
    return call.forward();
  auto action = *call.pointer<signal_action>(1);
  action.mask &= ~set_of(SIGSYS);
  return call.forward_with(1, &action);
}

long await_signal(const system_call& call, const signal_set* mask) {
  return wait_until(call, {.mask = mask}, [] { return -EAGAIN; });
}

long on_sigtimedwait(const system_call& call) {
  const timespec zero{};
  const long result = wait_until(call, {.deadline = deadline_after(call.pointer<timespec>(2))},
                                 [&] { return call.forward_with(2, &zero); });
  return result == -ETIMEDOUT ? -EAGAIN : result;
}

constexpr rule task_table[] = {
    {SYS_futex, on_futex},
    {SYS_sched_yield, on_sched_yield},
    {SYS_getpid, [](const system_call&) -> long { return self().process.seen; }},
    {SYS_gettid, [](const system_call&) -> long { return self().thread.seen; }},
    {SYS_getppid, [](const system_call& call) -> long { return virtual_id(call.forward()); }},
    {SYS_rt_sigprocmask, on_sigprocmask},
    {SYS_rt_sigaction, on_sigaction},
    {SYS_rt_sigsuspend,
     [](const system_call& call) { return await_signal(call, call.pointer<signal_set>(0)); }},
    {SYS_rt_sigtimedwait, on_sigtimedwait},
    {SYS_clone, on_clone},
    {SYS_clone3, not_implemented},
    {SYS_execve, on_execve},
    {SYS_execveat, not_implemented},
    {SYS_exit, on_exit_thread},
    {SYS_exit_group, on_exit_process},
    {SYS_wait4, on_wait4},
    {SYS_waitid, on_waitid},
    {SYS_pidfd_open, not_implemented},
    {SYS_kill, on_kill<1>},
    {SYS_tkill, on_kill<1>},
    {SYS_tgkill, on_kill<2>},
    {SYS_rt_sigqueueinfo, on_kill<1>},
    {SYS_getpgid, with_real_id},
    {SYS_getsid, with_real_id},
    {SYS_prlimit64, with_real_id},
    {SYS_sched_getaffinity, with_real_id},
    {SYS_sched_setaffinity, with_real_id},
#ifdef SYS_fork
    {SYS_fork, on_fork},
    {SYS_vfork, on_fork},
    {SYS_pause, [](const system_call& call) { return await_signal(call, nullptr); }},
#endif
};

} // namespace

std::span<const rule> task_rules() { return task_table; }

pid_t real_id(pid_t id) {
  if (id <= -first_virtual_id && id != INT_MIN) // a process group
    return -real_id(-id);
  const auto real = id >= first_virtual_id ? translate(id, &task_id::seen, &task_id::real) : 0;
  return real != 0 ? real : id;
}

void troupe_thread_started(void* slot) { await_turn(*static_cast<thread_slot*>(slot)); }

} // namespace troupe::preload
