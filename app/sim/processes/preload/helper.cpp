// A static program cannot join the schedule. But one that only reads files, prints and ends needs no virtual
// time: Python 2.7 and 3.6 run `ldconfig -p` for `import uuid`. Any other system call kills it, and the run
// then falls back to real time.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <csignal>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/personality.h>
#include <sys/wait.h>
#include <unistd.h>

namespace troupe::preload {

namespace {

constexpr std::array harmless_calls{
#ifdef __x86_64__
    SYS_access,     SYS_arch_prctl, SYS_readlink,
#endif
    SYS_brk,        SYS_close,      SYS_execve,          SYS_exit_group,      SYS_faccessat,  SYS_fstat,
    SYS_getegid,    SYS_geteuid,    SYS_getgid,          SYS_getrandom,       SYS_getuid,     SYS_ioctl,
    SYS_lseek,      SYS_mmap,       SYS_mprotect,        SYS_munmap,          SYS_newfstatat, SYS_prlimit64,
    SYS_readlinkat, SYS_rseq,       SYS_set_robust_list, SYS_set_tid_address, SYS_uname,      SYS_futex,
    SYS_write,      SYS_writev};

bool forbid_other_calls() {
  std::array<sock_filter, 2 * harmless_calls.size() + 16> program{};
  unsigned short size = 0;
  const auto add = [&](int code, std::size_t value, std::uint8_t skip_if_true = 0,
                       std::uint8_t skip_if_false = 0) {
    program[size++] = {static_cast<std::uint16_t>(code), skip_if_true, skip_if_false,
                       static_cast<std::uint32_t>(value)};
  };
  const auto allow_unless = [&](std::size_t number, std::size_t argument, int test, std::size_t value) {
    add(BPF_JMP | BPF_JEQ, number, 0, 4);
    add(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args) + argument * sizeof(std::uint64_t));
    add(BPF_JMP | test, value, 1);
    add(BPF_RET, SECCOMP_RET_ALLOW);
    add(BPF_RET, SECCOMP_RET_KILL_PROCESS);
  };
  add(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr));
  for (const auto number : harmless_calls) {
    add(BPF_JMP | BPF_JEQ, static_cast<std::size_t>(number), 0, 1);
    add(BPF_RET, SECCOMP_RET_ALLOW);
  }
  allow_unless(SYS_read, 0, BPF_JEQ, STDIN_FILENO); // which is Maelstrom's network
  allow_unless(SYS_openat, 2, BPF_JSET, O_WRONLY | O_RDWR | O_CREAT | O_TRUNC);
  add(BPF_RET, SECCOMP_RET_KILL_PROCESS);
  const sock_fprog filter{size, program.data()};
  return kernel(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &filter) == 0;
}

} // namespace

int run_static_helper(const system_call& call) {
  constexpr int max_output_bytes = 1 << 20; // nobody reads it until the helper has ended
  kernel(SYS_fcntl, STDOUT_FILENO, F_SETPIPE_SZ, max_output_bytes);
  const long child = kernel(SYS_clone, SIGCHLD, 0, 0, 0, 0);
  if (child == 0) {
    kernel(SYS_personality, PER_LINUX); // random addresses avoid those that the inherited filters trap
    if (forbid_other_calls())
      call.forward(shared->program_path.data());
    kernel(SYS_kill, kernel(SYS_getpid), SIGKILL);
  }
  int status = 0;
  if (child < 0 || kernel(SYS_wait4, child, &status, 0, nullptr) != child || !WIFEXITED(status))
    tell_simulator(record_kind::no_helper, shared->program_path.data());
  return WEXITSTATUS(status);
}

} // namespace troupe::preload
