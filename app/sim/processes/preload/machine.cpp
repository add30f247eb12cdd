#include "app/sim/processes/preload/machine.hpp"

#include <csignal>
#include <cstddef>
#include <cstring>

namespace troupe::preload {

/// The new thread starts with a signal frame on its stack, and leaves through troupe_signal_return.
extern "C" [[gnu::visibility("hidden")]] long troupe_clone(long flags, void* stack, long, long, long,
                                                           void* slot);

#if defined(__x86_64__)

const void* child_tid_of(const system_call& clone) {
  const auto [flags, stack, parent_tid, child_tid, tls, unused] = clone.args;
  return from_word<void*>(child_tid);
}

void enter_program(std::uintptr_t entry, char** argv) {
  asm volatile("mov %0, %%rsp; jmp *%1" : : "r"(argv - 1), "r"(entry), "d"(0L) : "memory");
  __builtin_unreachable();
}

struct signal_frame {
  ucontext_t context;
};

asm(R"(
  .pushsection .text
  .globl troupe_clone, troupe_signal_return
  .hidden troupe_clone, troupe_signal_return
troupe_clone:
  mov %rcx, %r10
  mov $56, %eax
  syscall
  test %rax, %rax
  jz 1f
  ret
1:
  mov %r9, %rdi
  call troupe_thread_started
troupe_signal_return:
  movq $15, %rax
  syscall
  .popsection
)");

long kernel_call(long number, const arguments& args) {
  asm volatile("mov %4, %%r10; mov %5, %%r8; mov %6, %%r9; syscall"
               : "+a"(number)
               : "D"(args[0]), "S"(args[1]), "d"(args[2]), "g"(args[3]), "g"(args[4]), "g"(args[5])
               : "rcx", "r8", "r9", "r10", "r11", "memory");
  return number;
}

arguments arguments_of(const ucontext_t& context) {
  const auto* r = context.uc_mcontext.gregs;
  return {r[REG_RDI], r[REG_RSI], r[REG_RDX], r[REG_R10], r[REG_R8], r[REG_R9]};
}
void set_result(ucontext_t& context, long result) { context.uc_mcontext.gregs[REG_RAX] = result; }
void set_stack(ucontext_t& context, long stack) { context.uc_mcontext.gregs[REG_RSP] = stack; }

static void copy_context(ucontext_t& to, const ucontext_t& from) {
  std::memcpy(&to, &from, offsetof(ucontext_t, uc_sigmask) + sizeof(signal_set));
  to.uc_mcontext.fpregs = nullptr; // they lie on the parent's stack; the kernel resets them instead
}

#elif defined(__aarch64__)

const void* child_tid_of(const system_call& clone) {
  const auto [flags, stack, parent_tid, tls, child_tid, unused] = clone.args;
  return from_word<void*>(child_tid);
}

void enter_program(std::uintptr_t, char**) { __builtin_trap(); } // the simulator refuses Go here

struct signal_frame {
  siginfo_t info;
  ucontext_t context;
};

asm(R"(
  .pushsection .text
  .balign 4
  .globl troupe_clone, troupe_signal_return
  .hidden troupe_clone, troupe_signal_return
troupe_clone:
  mov x8, #220
  svc #0
  cbz x0, 1f
  ret
1:
  mov x0, x5
  bl troupe_thread_started
troupe_signal_return:
  mov x8, #139
  svc #0
  .popsection
)");

long kernel_call(long number, const arguments& args) {
  const auto [a, b, c, d, e, f] = args;
  register long x0 asm("x0") = a, x1 asm("x1") = b, x2 asm("x2") = c, x3 asm("x3") = d, x4 asm("x4") = e,
                   x5 asm("x5") = f, x8 asm("x8") = number;
  asm volatile("svc #0" : "+r"(x0) : "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5), "r"(x8) : "memory");
  return x0;
}

arguments arguments_of(const ucontext_t& context) {
  arguments args;
  std::memcpy(args.data(), context.uc_mcontext.regs, sizeof args);
  return args;
}
void set_result(ucontext_t& context, long result) {
  context.uc_mcontext.regs[0] = static_cast<unsigned long>(result);
}
void set_stack(ucontext_t& context, long stack) {
  context.uc_mcontext.sp = static_cast<unsigned long>(stack);
}

static void copy_context(ucontext_t& to, const ucontext_t& from) { to = from; }

#endif

long clone_thread(const system_call& call, void* slot) {
  constexpr long red_zone = 128;
  const auto [flags, stack, parent_tid, tid_or_tls, tls_or_tid, unused] = call.args;
  auto* frame = reinterpret_cast<signal_frame*>( // NOLINT(performance-no-int-to-ptr)
      (stack - red_zone - long{sizeof(signal_frame)}) & ~15L);
  copy_context(frame->context, *call.context);
  frame->context.uc_stack = {nullptr, SS_DISABLE, 0};
  set_result(frame->context, 0);
  set_stack(frame->context, stack);
  return troupe_clone(flags, frame, parent_tid, tid_or_tls, tls_or_tid, slot);
}

} // namespace troupe::preload
