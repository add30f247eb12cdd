#pragma once
// Everything that depends on the processor: x86-64 or AArch64.

#include <array>
#include <cstdint>
#include <sys/syscall.h>
#include <type_traits>
#include <ucontext.h>

namespace troupe::preload {

using arguments = std::array<long, 6>;
/// The kernel's set of signals: bit 0 is signal 1.
using signal_set = std::uint64_t;
constexpr signal_set set_of(int signal_number) { return signal_set{1} << (signal_number - 1); }

/// The kernel's `struct sigaction`.
struct signal_action {
  void* handler;
  unsigned long flags;
  void (*restorer)();
  signal_set mask;
};

/// Makes a system call that is not intercepted. Like every handler here, it returns an error as `-errno`.
long kernel_call(long number, const arguments& args);

template <class T>
long to_word(T value) {
  if constexpr (std::is_null_pointer_v<T>)
    return 0;
  else if constexpr (std::is_pointer_v<T>)
    return reinterpret_cast<long>(value);
  else
    return static_cast<long>(value);
}

template <class T>
T from_word(long word) {
  if constexpr (std::is_pointer_v<T>)
    return reinterpret_cast<T>(word); // NOLINT(performance-no-int-to-ptr)
  else
    return static_cast<T>(word);
}

template <class... Args>
long kernel(long number, Args... args) {
  return kernel_call(number, {to_word(args)...});
}

/// An intercepted system call. Its handler gets the arguments as parameters; see `typed` in handlers.hpp.
struct system_call {
  long number;
  arguments args;
  ucontext_t* context; ///< of the caller

  /// The signals that the caller blocks. A change takes effect when the call returns.
  signal_set& blocked_signals() const { return *reinterpret_cast<signal_set*>(&context->uc_sigmask); }
  /// Lets the kernel execute the call, with `leading` in place of its first arguments.
  template <class... Args>
  long forward(Args... leading) const {
    auto changed = args;
    [[maybe_unused]] auto* next = changed.data();
    ((*next++ = to_word(leading)), ...);
    return kernel_call(number, changed);
  }
};

/// The argument of `clone` with the address that is cleared when the thread exits. Its position depends on
/// the processor.
const void* child_tid_of(const system_call& clone);

arguments arguments_of(const ucontext_t& context);
void set_result(ucontext_t& context, long result);
void set_stack(ucontext_t& context, long stack);

/// Jumps to a program's entry point, with the stack that `exec` has prepared around `argv`.
[[noreturn]] void enter_program(std::uintptr_t entry, char** argv);

/// Executes a `clone` that creates a thread. The thread calls `troupe_thread_started(slot)`, and then returns
/// from the intercepted call.
long clone_thread(const system_call& call, void* slot);
extern "C" [[gnu::visibility("hidden")]] void troupe_thread_started(void* slot);
/// The return address of a signal handler.
extern "C" [[gnu::visibility("hidden")]] void troupe_signal_return();

} // namespace troupe::preload
