#include "server/common/crash_report.hpp"

#include "protocol/quote_syntax.hpp"
#include "server/common/logging.hpp"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <climits>
#include <csignal>
#include <ctime>
#include <new>
#include <vector>

/// Null unless a sanitizer's runtime is linked.
extern "C" [[gnu::weak]] void __sanitizer_set_death_callback(void (*)()); // NOLINT: a reserved name

namespace troupe::common {

namespace {

// These are copies, because the entry may be corrupt or freed by the time of the report.
constinit std::atomic<std::uint64_t> applying_index = 0; ///< 0: none
constinit std::atomic<std::uint64_t> applying_term = 0;
constinit std::atomic<std::size_t> applying_offset = 0;
constinit std::atomic<bool> is_replaying = false;
constinit thread_local std::atomic<bool> is_applying_here = false;

constexpr std::string_view out_of_memory = "out of memory";

struct fatal_signal {
  int number;
  std::string_view name;
  struct sigaction previous = {};
};
std::array<fatal_signal, 5> fatal_signals{
    {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGFPE, "SIGFPE"}, {SIGILL, "SIGILL"}, {SIGABRT, "SIGABRT"}}};
std::string crashed_data_dir;
constinit std::atomic<int> deadline_status = 0;

/// Formats a line without allocating or locking. Truncates what does not fit.
class crash_line {
 public:
  template <class... Args>
  void append(fmt::format_string<Args...> text, Args&&... args) {
    const auto capacity = bytes_.size() - 1 - size_;
    size_ += std::min(capacity,
                      fmt::format_to_n(&bytes_[size_], capacity, text, std::forward<Args>(args)...).size);
  }
  /// As `recover --before` takes it.
  void append_position(std::uint64_t index, std::size_t offset) {
    append("{}", index);
    if (offset > 0)
      append(".{}", offset);
  }
  /// As in the server's log. gmtime() takes a lock.
  void append_timestamp() {
    using namespace std::chrono;
    const sys_seconds now{seconds(std::time(nullptr))};
    const year_month_day date{floor<days>(now)};
    const hh_mm_ss clock{now - floor<days>(now)};
    append("{}-{:02}-{:02}T{:02}:{:02}:{:02}Z", int{date.year()}, unsigned{date.month()},
           unsigned{date.day()}, clock.hours().count(), clock.minutes().count(), clock.seconds().count());
  }
  void write() {
    bytes_[size_] = '\n';
    // Giving up on a full pipe preserves the core dump. The deadline is for a pipe that fills up in between.
    if (pollfd writable{STDERR_FILENO, POLLOUT, 0}; ::poll(&writable, 1, 1'000) == 0)
      return;
    set_exit_deadline(70);
    [[maybe_unused]] const auto ignored = ::write(STDERR_FILENO, bytes_.data(), size_ + 1);
    ::alarm(0);
  }

 private:
  std::array<char, PIPE_BUF> bytes_{}; ///< a write of this size is not interleaved with other log lines
  std::size_t size_ = 0;
};

/// Lets the calling thread handle the SIGSEGV of a stack overflow.
class signal_stack {
 public:
  signal_stack() {
    stack_t stack{};
    if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0)
      return; // a sanitizer has installed its own
    memory_.resize(128 << 10);
    stack = {};
    stack.ss_sp = memory_.data();
    stack.ss_size = memory_.size();
    ::sigaltstack(&stack, nullptr);
  }
  ~signal_stack() {
    stack_t disabled{};
    disabled.ss_flags = SS_DISABLE;
    if (!memory_.empty())
      ::sigaltstack(&disabled, nullptr);
  }
  signal_stack(const signal_stack&) = delete;
  signal_stack& operator=(const signal_stack&) = delete;

 private:
  std::vector<char> memory_;
};

/// Passes the signal on to its previous action: the default one, or a sanitizer's handler.
void on_fatal_signal(int number, siginfo_t* info, void*) {
  flush_log();
  for (const auto& fatal : fatal_signals)
    if (fatal.number == number) {
      report_crash(fatal.name);
      ::sigaction(number, &fatal.previous, nullptr);
    }
  // A fault recurs on return, which keeps its address for the core dump. A signal that was sent does not.
  if (info->si_code <= 0)
    ::raise(number);
}

std::string_view memory_remedy() {
  return crashed_data_dir.empty() ? ". Restart this node with more memory"
                                  : ". Restart this node with more memory: its data is intact";
}

/// Describes the entry that any thread is applying, once. Returns false if there is none.
bool describe_entry(crash_line& line, std::string_view cause) {
  const auto index = applying_index.exchange(0);
  if (index == 0)
    return false;
  const auto term = applying_term.load();
  const auto offset = applying_offset.load();
  line.append_timestamp();
  line.append(" error: crashed while applying entry ");
  line.append_position(index, offset);
  line.append(" of term {} ({})", term, cause);
  if (!crashed_data_dir.empty() && !is_replaying.load()) {
    line.append(". Restart this node: it then applies the entry with nothing else in progress");
    if (cause == out_of_memory)
      line.append(". If that recurs, give it more memory");
  } else if (cause == out_of_memory) {
    line.append("{}", memory_remedy());
  } else if (!crashed_data_dir.empty()) {
    line.append(". If every node crashes at this entry, the last resort is: "
                "troupe-admin recover {} NEWDIR --before ",
                crashed_data_dir);
    line.append_position(index, offset);
    line.append(" --term {}", term);
  }
  return true;
}

} // namespace

/// The threads share the memory, so the entry that uses it up need not be on the thread that notices.
void exit_for_lack_of_memory() {
  static constinit std::atomic<bool> is_exiting = false;
  while (is_exiting.exchange(true)) // another thread is about to write the report
    ::pause();
  crash_line line;
  if (!describe_entry(line, out_of_memory)) {
    line.append_timestamp();
    line.append(" error: {}{}", out_of_memory, memory_remedy());
  }
  flush_log();
  line.write();
  ::_exit(2);
}

void install_crash_report(const std::string& data_dir) {
  crashed_data_dir = data_dir.empty() ? "" : shell_word(data_dir);
  struct sigaction action {};
  action.sa_sigaction = on_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (auto& fatal : fatal_signals)
    ::sigaction(fatal.number, &action, &fatal.previous);
  std::set_new_handler(exit_for_lack_of_memory);
  if (__sanitizer_set_death_callback != nullptr)
    __sanitizer_set_death_callback([] { report_crash("sanitizer error"); });
}

void set_applying_entry(const raft::entry* entry, std::size_t offset, bool is_replay) {
  thread_local const signal_stack stack;
  if (entry != nullptr)
    applying_term.store(entry->term.value, std::memory_order_relaxed);
  is_applying_here.store(entry != nullptr, std::memory_order_relaxed);
  applying_offset.store(offset, std::memory_order_relaxed);
  is_replaying.store(is_replay, std::memory_order_relaxed);
  applying_index.store(entry != nullptr ? entry->index.value : 0, std::memory_order_release);
}

bool is_applying_entry() { return is_applying_here.load(std::memory_order_relaxed); }

void report_crash(std::string_view cause) {
  if (crash_line line; is_applying_entry() && describe_entry(line, cause))
    line.write();
}

void set_exit_deadline(int status) {
  deadline_status = status;
  // The default action would not end the main process of a container.
  std::signal(SIGALRM, [](int) { ::_exit(deadline_status); });
  ::alarm(2);
}

} // namespace troupe::common
