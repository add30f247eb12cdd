// Joins the replica's schedule when a program starts, and makes the C library's system calls raise SIGSYS.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <csignal>
#include <cstdio>
#include <fcntl.h>
#include <link.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netdb.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

namespace troupe::preload {

namespace {

using handler = long (*)(const system_call&);
/// Indexed by the number of the system call.
std::array<handler, 512> handlers;

void on_trap(int, siginfo_t* info, void* context) {
  auto* caller = static_cast<ucontext_t*>(context);
  const system_call call{info->si_syscall, arguments_of(*caller), caller};
  const auto handle = shared && !shared->is_released
                          ? handlers[static_cast<std::size_t>(call.number) % handlers.size()]
                          : nullptr;
  set_result(*caller, handle ? handle(call) : call.forward());
}

/// Traps the calls that have a handler, if they are made from the given addresses. A filter outlives `exec`,
/// but the signal handler does not, so it must spare the dynamic loader of the next program, and this
/// library.
void install_filter(std::uint32_t high, std::uint32_t first, std::uint32_t last) {
  std::array<sock_filter, 256> program{};
  std::size_t size = 0;
  const auto load = [&](std::uint32_t offset) { program[size++] = {BPF_LD | BPF_W | BPF_ABS, 0, 0, offset}; };
  const auto allow_unless = [&](std::uint16_t test, std::uint32_t value, bool outcome) {
    program[size++] = {static_cast<std::uint16_t>(BPF_JMP | test), outcome, !outcome, value};
    program[size++] = {BPF_RET, 0, 0, SECCOMP_RET_ALLOW};
  };
  load(offsetof(seccomp_data, instruction_pointer) + 4);
  allow_unless(BPF_JEQ, high, true);
  load(offsetof(seccomp_data, instruction_pointer));
  allow_unless(BPF_JGE, first, true);
  allow_unless(BPF_JGT, last, false);
  load(offsetof(seccomp_data, nr));
  auto remaining = std::ranges::count_if(handlers, [](handler entry) { return entry != nullptr; });
  for (std::uint32_t number = 0; number < handlers.size(); ++number)
    if (handlers[number])
      program[size++] = {BPF_JMP | BPF_JEQ, static_cast<std::uint8_t>(remaining--), 0, number};
  program[size++] = {BPF_RET, 0, 0, SECCOMP_RET_ALLOW};
  program[size++] = {BPF_RET, 0, 0, SECCOMP_RET_TRAP};
  const sock_fprog filter{static_cast<unsigned short>(size), program.data()};
  if (kernel(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
      kernel(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_SPEC_ALLOW, &filter) != 0)
    refuse("this system does not allow seccomp filters");
}

/// Calls `visit` with the C library's definitions of the symbol. `dlsym` is not part of older versions of it.
template <class Visit>
void for_each_definition(const dl_phdr_info& object, const Elf64_Phdr& dynamic, std::string_view name,
                         Visit visit) {
  // NOLINTBEGIN(performance-no-int-to-ptr)
  std::array<Elf64_Addr, DT_NUM> tables{};
  for (auto* entry = reinterpret_cast<Elf64_Dyn*>(object.dlpi_addr + dynamic.p_vaddr);
       entry->d_tag != DT_NULL; ++entry)
    if (entry->d_tag < DT_NUM)
      tables[static_cast<std::size_t>(entry->d_tag)] = entry->d_un.d_ptr;
  // The names follow the symbols.
  for (auto address = tables[DT_SYMTAB]; address + sizeof(Elf64_Sym) <= tables[DT_STRTAB];
       address += sizeof(Elf64_Sym)) {
    auto& symbol = *reinterpret_cast<Elf64_Sym*>(address);
    if (symbol.st_shndx != SHN_UNDEF && symbol.st_name < tables[DT_STRSZ] &&
        reinterpret_cast<const char*>(tables[DT_STRTAB] + symbol.st_name) == name)
      visit(symbol);
  }
  // NOLINTEND(performance-no-int-to-ptr)
}

/// Java before version 17 looks `clock_gettime` up in the C library itself, which would bypass our
/// definition.
void redirect_clock_symbol(const dl_phdr_info& object, const Elf64_Phdr& dynamic) {
  for_each_definition(object, dynamic, "clock_gettime", [&](Elf64_Sym& symbol) {
    const auto page = reinterpret_cast<Elf64_Addr>(&symbol.st_value) & -getauxval(AT_PAGESZ);
    if (kernel(SYS_mprotect, page, 1, PROT_READ | PROT_WRITE) == 0)
      symbol.st_value = reinterpret_cast<Elf64_Addr>(clock_gettime) - object.dlpi_addr;
  });
}

decltype(&::getaddrinfo) original_getaddrinfo = nullptr;

int find_getaddrinfo(dl_phdr_info* object, std::size_t, void*) {
  for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum))
    if (segment.p_type == PT_DYNAMIC &&
        std::string_view(object->dlpi_name).find("libc.so") != std::string_view::npos)
      for_each_definition(*object, segment, "getaddrinfo", [&](const Elf64_Sym& symbol) {
        original_getaddrinfo =
            from_word<decltype(original_getaddrinfo)>(static_cast<long>(object->dlpi_addr + symbol.st_value));
      });
  return 0;
}

/// Traps the calls of the C library, which was three files before version 2.34, and those of a Go program.
int trap_object(dl_phdr_info* object, std::size_t, void*) {
  std::string_view name = object->dlpi_name;
  name.remove_prefix(name.rfind('/') + 1);
  const bool is_c_library =
      name.starts_with("libc.so") || name.starts_with("libpthread.so") || name.starts_with("librt.so");
  if (!is_c_library && !(name.empty() && shared->program == program_kind::dynamic_go))
    return 0;
  for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
    if (segment.p_type == PT_DYNAMIC && is_c_library)
      redirect_clock_symbol(*object, segment);
    if (segment.p_type == PT_LOAD && (segment.p_flags & PF_X))
      trap_calls_from(object->dlpi_addr + segment.p_vaddr, segment.p_memsz);
  }
  return 0;
}

void install_trap_handler(unsigned long flags) {
  constexpr unsigned long has_restorer = 0x04000000;
  const signal_action action{reinterpret_cast<void*>(on_trap), flags | SA_SIGINFO | has_restorer,
                             troupe_signal_return, ~signal_set{0}};
  kernel(SYS_rt_sigaction, SIGSYS, &action, nullptr, sizeof action.mask);
}

const char* value_of(std::string_view name, const char* const* environment) {
  for (; environment && *environment; ++environment)
    if (std::string_view(*environment).starts_with(name) && (*environment)[name.size()] == '=')
      return *environment + name.size() + 1;
  return nullptr;
}

shared_state* map_state(const char* path) {
  const long fd = kernel(SYS_openat, AT_FDCWD, path, O_RDWR);
  const long address =
      kernel(SYS_mmap, nullptr, sizeof(shared_state), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  kernel(SYS_close, fd);
  return address < 0 ? nullptr : from_word<shared_state*>(address);
}

/// `exec` has ended the other threads of the process, and closed some of its descriptors.
void join_schedule() {
  auto& thread = self();
  for (auto& other : shared->threads())
    if (&other != &thread && other.process.real == thread.process.real)
      other.process = {};
  thread.thread = thread.process;
  shared->wake_io_waiters();
  shared->is_loading = false;
}

void initialize(char** argv, char** environment) {
  const char* path = value_of(state_variable, environment);
  shared = path ? map_state(path) : nullptr;
  if (!shared)
    return;
  if (!shared->is_running) // the replica's first program
    await_turn(self());
  for (const auto rules : {descriptor_rules(), file_rules(), socket_rules(), task_rules(), time_rules()})
    for (const auto& entry : rules)
      handlers[static_cast<std::size_t>(entry.number)] = entry.handler;
  dl_iterate_phdr(trap_object, nullptr);
  join_schedule();
  // As on a terminal. Otherwise lines would get the wrong times, and be lost when the replica is killed.
  if (shared->socket_type != 0 && identity_of(STDOUT_FILENO) == shared->standard_output)
    setvbuf(stdout, nullptr, _IOLBF, 0);
  if (shared->program != program_kind::ordinary) {
    install_trap_handler(SA_ONSTACK); // the stacks of goroutines are too small for the handlers
    start_go_program(argv, environment);
  }
}

} // namespace

/// The filter of the previous program may already trap the calls with which the C library initializes itself.
/// The only code that runs earlier is the resolver of an indirect function.
extern "C" [[gnu::visibility("hidden")]] decltype(&initialize) troupe_install_handler() {
  install_trap_handler(0);
  return initialize;
}
[[gnu::ifunc("troupe_install_handler"), gnu::visibility("hidden")]] void
initialize_indirectly(char** argv, char** environment);

[[gnu::constructor]] static void on_load(int, char** argv, char** environment) {
  initialize_indirectly(argv, environment);
}

/// The course's starter code resolves `localhost` for every message, which would read three files each time.
extern "C" [[gnu::visibility("default")]] int getaddrinfo(const char* name, const char* service,
                                                          const addrinfo* hints, addrinfo** result) {
  if (!original_getaddrinfo)
    dl_iterate_phdr(find_getaddrinfo, nullptr);
  if (!original_getaddrinfo)
    refuse("getaddrinfo was not found in the C library");
  const bool is_loopback = name && name == std::string_view("localhost") && hints &&
                           hints->ai_family == AF_INET && hints->ai_flags == 0;
  return original_getaddrinfo(is_loopback ? "127.0.0.1" : name, service, hints, result);
}

void trap_calls_from(std::uintptr_t start, std::size_t bytes) {
  // A filter compares only 32 bits at a time.
  const auto last = start + bytes;
  for (auto first = start; first <= last; first = (first | UINT32_MAX) + 1)
    install_filter(static_cast<std::uint32_t>(first >> 32), static_cast<std::uint32_t>(first),
                   static_cast<std::uint32_t>(std::min(last, first | UINT32_MAX)));
}

long not_implemented(const system_call&) { return -ENOSYS; }

bool keeps_library(const char* const* environment) {
  const char* libraries = value_of("LD_PRELOAD", environment);
  return value_of(state_variable, environment) && libraries &&
         std::string_view(libraries).find(shared->library_path.data()) != std::string_view::npos;
}

} // namespace troupe::preload
