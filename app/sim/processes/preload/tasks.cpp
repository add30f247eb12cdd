// Threads, processes, futexes and signals.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/paths.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <climits>
#include <csignal>
#include <cstring>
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
/// Whether the thread may be waiting on this futex. Another process can have mapped a shared one elsewhere,
/// but not at another offset in its page.
bool may_wait_on(const thread_slot& slot, const void* address, bool is_private) {
  constexpr std::uintptr_t min_page_bytes = 4096;
  const auto distance =
      reinterpret_cast<std::uintptr_t>(slot.futex) - reinterpret_cast<std::uintptr_t>(address);
  if (slot.process.real == self().process.real)
    return distance == 0;
  return !is_private && slot.process.real != 0 && slot.futex && slot.is_futex_shared &&
         distance % min_page_bytes == 0;
}

/// For a shared futex, wakes all that may be waiting on it. A waiter must expect to be woken needlessly.
long wake_futex(const void* address, int limit, bool is_private) {
  int woken = 0;
  for (; woken < limit || !is_private; ++woken) {
    thread_slot* first = nullptr;
    for (auto& slot : shared->threads())
      if (may_wait_on(slot, address, is_private) && (!first || slot.futex_order < first->futex_order))
        first = &slot;
    if (!first)
      break;
    first->futex = nullptr;
    first->wake_at = 0;
  }
  return woken < limit ? woken : limit;
}

long wait_on_futex(const system_call& call, const int* word, int expected, nanoseconds deadline) {
  if (*word != expected)
    return -EAGAIN;
  auto& thread = self();
  thread.futex = word;
  thread.futex_order = ++shared->futex_waits;
  const long result =
      wait_until(call, {.deadline = deadline, .restarts = deadline == forever, .is_idle = true},
                 [&] { return thread.futex ? -EAGAIN : 0; });
  thread.futex = nullptr;
  return result;
}

long on_futex(const system_call& call, const int* word, int operation, int value, const timespec* timeout) {
  const bool is_private = operation & FUTEX_PRIVATE_FLAG;
  self().is_futex_shared = !is_private;
  switch (operation & FUTEX_CMD_MASK) {
  case FUTEX_WAIT:
    return wait_on_futex(call, word, value, deadline_after(timeout));
  case FUTEX_WAIT_BITSET:
    return wait_on_futex(
        call, word, value,
        deadline_at(operation & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC, timeout));
  case FUTEX_WAKE:
    return wake_futex(word, value, is_private);
  case FUTEX_WAKE_BITSET: // waiters must expect to be woken needlessly
  case FUTEX_REQUEUE:
  case FUTEX_CMP_REQUEUE:
    return wake_futex(word, INT_MAX, is_private);
  case FUTEX_UNLOCK_PI: // the C library probes for it
    return call.forward();
  default:
    refuse("it uses a kind of lock that virtual time lacks, such as one with priority inheritance");
  }
}

long on_sched_yield(const system_call&) {
  park(0, false);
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
  slot->cpu_time = 0;
  return *slot;
}

long start_thread(const system_call& call) {
  auto& slot = free_slot();
  const long id = clone_thread(call, &slot);
  if (id < 0)
    return id;
  slot.process = self().process;
  slot.thread = {static_cast<pid_t>(id), ++shared->last_virtual_id};
  slot.join_futex = child_tid_of(call);
  on_thread_created(slot);
  return slot.thread.seen;
}

/// The child gets its own memory even for `vfork`, because it returns through this handler's stack frame.
long start_process(const system_call& clone, long flags, long stack) {
  auto& slot = free_slot();
  const long id = clone.forward(flags & ~(CLONE_VM | CLONE_VFORK), nullptr);
  if (id == 0) {
    await_turn(slot);
    reset_clocks();
    if (stack != 0)
      set_stack(*clone.context, stack);
  }
  if (id <= 0)
    return id;
  slot.process = slot.thread = {static_cast<pid_t>(id), ++shared->last_virtual_id};
  return slot.process.seen;
}

long on_clone(const system_call& call, long flags, long stack) {
  return flags & CLONE_THREAD ? start_thread(call) : start_process(call, flags, stack);
}

[[maybe_unused]] long on_fork(const system_call& call) {
  return start_process({SYS_clone, {}, call.context}, SIGCHLD, 0);
}

/// Asks the simulator what kind of program this is. Returns 0, or the error of `exec`.
long examine_program(const char* path) {
  location file;
  if (const long error = file.resolve(AT_FDCWD, path, last_link::follow))
    return error;
  if (const long error = kernel(SYS_faccessat, AT_FDCWD, file.actual(), X_OK))
    return error;
  tell_simulator(record_kind::executes, file.actual());
  // A script sees the path by which it was started, so that one stays if it leads to the same file.
  const bool is_same = identity_of(path) == identity_of(file.actual());
  const char* chosen = is_same ? path : file.actual(); // `resolve` has checked both lengths
  std::copy_n(chosen, std::strlen(chosen) + 1, shared->program_path.data());
  return 0;
}

long on_exit_process(const system_call& call) {
  shared->exiting_process = self().process.real;
  pass_turn_to_simulator(turn::await_exit);
  return call.forward();
}

/// For a static Go program, this starts a shell only to get the library, which then loads the program.
long on_execve(const system_call& call, const char* path, char* const* /*arguments*/,
               const char* const* environment) {
  if (const long error = examine_program(path))
    return error;
  if (++shared->programs_started > max_programs_without_progress)
    refuse("it starts one program after another, which takes no virtual time");
  if (shared->program == program_kind::static_helper)
    return on_exit_process({SYS_exit_group, {run_static_helper(call)}, call.context});
  if (!keeps_library(environment))
    refuse("it starts a program without the environment variables LD_PRELOAD and TROUPE_VIRTUAL_TIME");
  signal_set all = 0;
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &call.blocked_signals(), &all, sizeof all);
  shared->is_loading = true;
  const long error =
      call.forward(shared->program == program_kind::static_go ? "/bin/sh" : shared->program_path.data());
  shared->is_loading = false;
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &all, nullptr, sizeof all);
  return error;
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

long on_wait4(const system_call& call, pid_t process, int* status, int flags) {
  const long child =
      await_child(call, flags, [&] { return call.forward(real_id(process), status, flags | WNOHANG); });
  return child > 0 ? virtual_id(child) : child;
}

long on_waitid(const system_call& call, idtype_t kind, pid_t id, siginfo_t* result, int flags) {
  siginfo_t info{};
  const long child = await_child(call, flags, [&] {
    const long error = call.forward(kind, real_id(id), &info, flags | WNOHANG);
    return error != 0 ? error : info.si_pid;
  });
  if (child > 0)
    info.si_pid = virtual_id(child);
  if (result)
    *result = info;
  return std::min(child, 0L);
}

/// A stopped thread would never take its turn.
void refuse_stop(int signal_number) {
  if (signal_number == SIGSTOP)
    refuse("it stops one of its processes, as a debugger or a tracer does");
}

/// Lets a signal take effect if the kernel has accepted it. Returns the kernel's `result`.
long after_signal(long result, pid_t target, int signal_number) {
  if (result != 0 || signal_number == 0)
    return result;
  shared->wake_all();
  if (signal_number == SIGKILL && target >= first_virtual_id) {
    auto& thread = self();
    shared->exiting_process = real_id(target);
    pass_turn_to_simulator(turn::await_exit);
    await_turn(thread);
  }
  return 0;
}

long on_kill(const system_call& call, pid_t target, int signal_number) {
  refuse_stop(signal_number);
  return after_signal(call.forward(real_id(target)), target, signal_number);
}

long on_tgkill(const system_call& call, pid_t process, pid_t thread, int signal_number) {
  refuse_stop(signal_number);
  return after_signal(call.forward(real_id(process), real_id(thread)), process, signal_number);
}

long on_ptrace(const system_call&) { refuse("it runs under a debugger or a tracer, such as gdb or strace"); }

long on_getpid(const system_call&) { return self().process.seen; }
long on_gettid(const system_call&) { return self().thread.seen; }
long on_getppid(const system_call& call) { return virtual_id(call.forward()); }
long with_real_id(const system_call& call, pid_t id) { return call.forward(real_id(id)); }

/// Never blocks SIGSYS, because the kernel kills a thread that then makes an intercepted call.
long on_sigprocmask(const system_call& call, int how, const signal_set* change, signal_set* previous) {
  auto& blocked = call.blocked_signals();
  const auto before = blocked;
  if (change) {
    if (how != SIG_BLOCK && how != SIG_UNBLOCK && how != SIG_SETMASK)
      return -EINVAL;
    blocked = how == SIG_BLOCK ? before | *change : how == SIG_UNBLOCK ? before & ~*change : *change;
    blocked &= ~set_of(SIGSYS);
  }
  if (previous)
    *previous = before;
  return 0;
}

long on_sigaction(const system_call& call, int signal_number, const signal_action* action,
                  signal_action* previous) {
  if (signal_number == SIGSYS) {
    if (previous)
      *previous = {};
    return 0;
  }
  if (!action)
    return call.forward();
  auto allowed = *action;
  allowed.mask &= ~set_of(SIGSYS);
  return call.forward(signal_number, &allowed);
}

long on_sigsuspend(const system_call& call, const signal_set* mask) {
  return wait_until(call, {.mask = mask}, [] { return -EAGAIN; });
}

[[maybe_unused]] long on_pause(const system_call& call) { return on_sigsuspend(call, nullptr); }

long on_sigtimedwait(const system_call& call, const signal_set* awaited, siginfo_t* info,
                     const timespec* timeout) {
  const timespec zero{};
  const long result = wait_until(call, {.deadline = deadline_after(timeout)},
                                 [&] { return call.forward(awaited, info, &zero); });
  return result == -ETIMEDOUT ? -EAGAIN : result;
}

constexpr rule task_table[] = {
    {SYS_futex, typed<on_futex>},
    {SYS_sched_yield, typed<on_sched_yield>},
    {SYS_getpid, typed<on_getpid>},
    {SYS_gettid, typed<on_gettid>},
    {SYS_getppid, typed<on_getppid>},
    {SYS_rt_sigprocmask, typed<on_sigprocmask>},
    {SYS_rt_sigaction, typed<on_sigaction>},
    {SYS_rt_sigsuspend, typed<on_sigsuspend>},
    {SYS_rt_sigtimedwait, typed<on_sigtimedwait>},
    {SYS_clone, typed<on_clone>},
    {SYS_execve, typed<on_execve>},
    {SYS_wait4, typed<on_wait4>},
    {SYS_waitid, typed<on_waitid>},
    {SYS_ptrace, typed<on_ptrace>},
    {SYS_tgkill, typed<on_tgkill>},
    {SYS_kill, typed<on_kill>},
    {SYS_tkill, typed<on_kill>},
    {SYS_rt_sigqueueinfo, typed<on_kill>},
    {SYS_exit, typed<on_exit_thread>},
    {SYS_exit_group, typed<on_exit_process>},
    {SYS_clone3, typed<not_implemented>},
    {SYS_execveat, typed<not_implemented>},
    {SYS_pidfd_open, typed<not_implemented>},
    {SYS_getpgid, typed<with_real_id>},
    {SYS_getsid, typed<with_real_id>},
    {SYS_prlimit64, typed<with_real_id>},
    {SYS_sched_getaffinity, typed<with_real_id>},
    {SYS_sched_setaffinity, typed<with_real_id>},
#ifdef SYS_fork
    {SYS_fork, typed<on_fork>},
    {SYS_vfork, typed<on_fork>},
    {SYS_pause, typed<on_pause>},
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
