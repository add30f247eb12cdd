// Go programs, which make their system calls themselves instead of through the C library.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <cstring>
#include <elf.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

namespace troupe::preload {

namespace {

constexpr std::uintptr_t page_bytes = 4096; ///< Go is supported only on x86-64

bool is_go = false;
/// The first thread that Go starts, `sysmon`. It frees goroutines that wait for one that blocks or spins.
thread_slot* monitor = nullptr;
/// The number of threads in a `blocking_scope`.
int blocked_threads = 0;

/// The entry of this type in the auxiliary vector, which follows the environment; else its end marker.
Elf64_auxv_t& auxiliary_entry(char** environment, std::uint64_t type) {
  while (*environment)
    ++environment;
  auto* entry = reinterpret_cast<Elf64_auxv_t*>(environment + 1);
  while (entry->a_type != type && entry->a_type != AT_NULL)
    ++entry;
  return *entry;
}

void map_segment(long fd, const Elf64_Phdr& segment) {
  const auto start = segment.p_vaddr & -page_bytes;
  const auto file_end = segment.p_vaddr + segment.p_filesz;
  const int protection =
      PROT_READ | (segment.p_flags & PF_W ? PROT_WRITE : 0) | (segment.p_flags & PF_X ? PROT_EXEC : 0);
  if (kernel(SYS_mmap, start, segment.p_vaddr + segment.p_memsz - start, protection,
             MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) < 0 ||
      kernel(SYS_mmap, start, file_end - start, protection, MAP_PRIVATE | MAP_FIXED, fd,
             segment.p_offset & -page_bytes) < 0)
    refuse("the Go program cannot be loaded at its address");
  if (segment.p_memsz > segment.p_filesz) // the variables without a value begin in the file's last page
    std::memset(from_word<void*>(to_word(file_end)), 0, -file_end % page_bytes);
}

/// Maps the static program as `exec` would, and traps its system calls. Returns its entry point.
std::uintptr_t load_static_program(char** environment) {
  const long fd = kernel(SYS_openat, AT_FDCWD, shared->program_path.data(), O_RDONLY);
  Elf64_Ehdr elf{};
  if (kernel(SYS_pread64, fd, &elf, sizeof elf, 0) != sizeof elf)
    refuse("the Go program cannot be read");
  auxiliary_entry(environment, AT_PHNUM).a_un.a_val = elf.e_phnum;
  for (std::size_t i = 0; i < elf.e_phnum; ++i) {
    Elf64_Phdr segment{};
    kernel(SYS_pread64, fd, &segment, sizeof segment, elf.e_phoff + i * sizeof segment);
    if (segment.p_type != PT_LOAD)
      continue;
    map_segment(fd, segment);
    if (segment.p_flags & PF_X)
      trap_calls_from(segment.p_vaddr, segment.p_memsz);
    if (segment.p_offset == 0)
      auxiliary_entry(environment, AT_PHDR).a_un.a_val = segment.p_vaddr + elf.e_phoff;
  }
  kernel(SYS_close, fd);
  return elf.e_entry;
}

} // namespace

void start_go_program(char** argv, char** environment) {
  is_go = true;
  shared->go_process = self().process.real;
  // Without the vDSO, Go reads the clock with a system call.
  if (auto& vdso = auxiliary_entry(environment, AT_SYSINFO_EHDR); vdso.a_type != AT_NULL)
    vdso.a_type = AT_IGNORE;
  // These bytes seed the order of maps, `select`, and math/rand.
  fill_randomly(from_word<void*>(to_word(auxiliary_entry(environment, AT_RANDOM).a_un.a_val)), 16);
  // Go then polls its input, instead of blocking a thread for which the monitor would have to stay awake.
  if (identity_of(STDIN_FILENO) == shared->standard_input)
    kernel(SYS_fcntl, STDIN_FILENO, F_SETFL, O_NONBLOCK);
  if (shared->program == program_kind::static_go)
    enter_program(load_static_program(environment), argv);
}

void on_thread_created(thread_slot& thread) {
  if (is_go && !monitor)
    monitor = &thread;
}

void hold_go_monitor() {
  while (&self() == monitor && blocked_threads == 0)
    park(forever, false);
}

blocking_scope::blocking_scope(bool is_blocking) : weight_(is_blocking && monitor && monitor != &self()) {
  if (weight_ > 0 && monitor->wake_at == forever)
    monitor->wake_at = 0;
  blocked_threads += weight_;
}

blocking_scope::~blocking_scope() { blocked_threads -= weight_; }

} // namespace troupe::preload
