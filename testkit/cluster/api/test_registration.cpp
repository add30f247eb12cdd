#include "testkit/cluster/api/test_registration.hpp"

#include "actors/state/running_command.hpp"
#include "protocol/typed/bytes.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/cluster/api/current_test.hpp"
#include "testkit/cluster/api/stop_signals.hpp"
#include "testkit/cluster/simulation/cluster_trace.hpp"

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <list>
#include <mutex>

/// Null unless a sanitizer's runtime is linked.
extern "C" [[gnu::weak]] void __sanitizer_set_death_callback(void (*)()); // NOLINT: a reserved name

namespace troupe::testkit {

namespace {

constexpr std::array crash_signals{SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};
/// Few programs use it, it is ignored by default, and debuggers pass it on without stopping.
constexpr int hang_signal = SIGURG;

struct cluster_registry {
  std::recursive_timed_mutex mutex;
  std::list<test_registration*>
      clusters; ///< a signal may interrupt a change, which a vector would not survive
  std::size_t crash_reporters = 0;
  std::list<std::unique_ptr<std::string>> hang_texts; ///< of expired timers, whose signal may be pending
  std::array<struct sigaction, crash_signals.size()> previous_actions{};
};

cluster_registry& registry() {
  static cluster_registry instance;
  return instance;
}

template <class Function>
void for_own_clusters(const Function& function) {
  const std::lock_guard lock(registry().mutex);
  for (auto* entry : registry().clusters)
    if (entry->thread == std::this_thread::get_id())
      function(*entry);
}

void write_error(std::initializer_list<std::string_view> parts) {
  for (const auto part : parts)
    std::ignore = ::write(STDERR_FILENO, part.data(), part.size());
}

/// Stays within the buffer's own storage, so that it allocates nothing. A typed command has only its name.
/// @param signal  the name of a stop signal; empty for a crash
void describe_end(fmt::memory_buffer& text, std::string_view signal) {
  constexpr std::size_t max_bytes = fmt::inline_buffer_size - 10;
  const auto* const cmd = actors::running_command::current();
  fmt::format_to(std::back_inserter(text), "the {} has {}{} {}", cmd ? "state machine" : "process",
                 signal.empty() ? "crashed" : "been interrupted by ", signal,
                 cmd ? "at the command" : "outside any command");
  for (std::size_t i = 0; cmd && i < cmd->size() && text.size() < max_bytes; ++i) {
    if (i == 1 && (*cmd)[i].starts_with(typed::document_mark))
      break;
    text.push_back(' ');
    for (const char byte : (*cmd)[i])
      if (text.size() >= max_bytes)
        break;
      else if (byte >= ' ' && byte <= '~')
        text.push_back(byte);
      else
        fmt::format_to(std::back_inserter(text), "\\x{:02x}", static_cast<unsigned char>(byte));
  }
}

void print_summary(const test_registration& entry, std::string_view signal) {
  fmt::memory_buffer text;
  describe_end(text, signal);
  if (!entry.crash_text.empty())
    write_error({"troupe: ", {text.data(), text.size()}, "\n  ", entry.crash_text, "\n"});
}

/// Prints the fields of a typed command, and completes the trace. That is not async-signal-safe, so it comes
/// last, and an alarm ends a deadlock.
void write_details(test_registration& entry, std::string_view signal) {
  struct sigaction earlier_action {};
  const struct sigaction default_action {};
  ::sigaction(SIGALRM, &default_action, &earlier_action);
  sigset_t alarm_only;
  sigemptyset(&alarm_only);
  sigaddset(&alarm_only, SIGALRM);
  ::pthread_sigmask(SIG_UNBLOCK, &alarm_only, nullptr); // until the handler returns
  const auto earlier_alarm = ::alarm(10);
  fmt::memory_buffer text;
  describe_end(text, signal);
  const auto* const cmd = actors::running_command::current();
  const auto fields = cmd && cmd->size() > 1 ? typed::print((*cmd)[1]) : std::nullopt;
  if (fields && !entry.crash_text.empty())
    write_error({"  the command's fields: ", *fields, "\n"});
  if (auto* const recorder = entry.trace.recorder()) {
    recorder->write_unfinished();
    recorder->record_violation("", fmt::to_string(text) + fields.value_or(""), entry.trace.now());
    recorder->end(entry.trace.now());
  }
  ::alarm(earlier_alarm);
  ::sigaction(SIGALRM, &earlier_action, nullptr);
}

void report_test_crash() {
  for_own_clusters([](test_registration& entry) { print_summary(entry, {}); });
  for_own_clusters([](test_registration& entry) { write_details(entry, {}); });
}

/// Only a cluster's own thread knows its command. Outside a command, it may be in the middle of its trace.
void report_test_stop(std::string_view signal, bool is_ending) {
  const std::unique_lock lock(registry().mutex, std::chrono::seconds(1));
  if (!lock)
    return;
  for (auto* const entry : registry().clusters) {
    const auto report = [&] {
      if (!is_ending)
        print_summary(*entry, signal);
      else if (actors::running_command::current())
        write_details(*entry, signal);
    };
    if (!entry->crash_text.empty() && !run_on_thread(entry->kernel_thread, std::cref(report)) && !is_ending)
      write_error({"troupe: the process has been interrupted by ", signal, "\n  ", entry->crash_text, "\n"});
  }
}

void on_hang_signal(int, siginfo_t* info, void*) {
  const int saved_errno = errno;
  if (info != nullptr && info->si_code == SI_TIMER)
    write_error({*static_cast<const std::string*>(info->si_value.sival_ptr)});
  errno = saved_errno;
}

void on_crash_signal(int number, siginfo_t* info, void*);

/// @param is_crashing  otherwise a handler that the user has installed meanwhile stays
void restore_signal_actions(bool is_crashing) {
  for (std::size_t i = 0; i < crash_signals.size(); ++i) {
    if (is_crashing || action_of(crash_signals.at(i)).sa_sigaction == on_crash_signal)
      ::sigaction(crash_signals.at(i), &registry().previous_actions.at(i), nullptr);
  }
  if (action_of(hang_signal).sa_sigaction == on_hang_signal)
    std::signal(hang_signal, SIG_DFL);
  unwatch_stop_signals();
  if (__sanitizer_set_death_callback != nullptr)
    __sanitizer_set_death_callback(nullptr);
}

void on_crash_signal(int number, siginfo_t* info, void*) {
  restore_signal_actions(true);
  report_test_crash();
  if (info->si_code <= 0) // a fault recurs on return, but a signal that was sent does not
    ::raise(number);
}

/// Lets this thread handle the signal of a stack overflow.
void provide_signal_stack() {
  thread_local std::vector<char> memory;
  stack_t stack{};
  if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0)
    return;
  memory.resize(128 << 10);
  stack = {};
  stack.ss_sp = memory.data();
  stack.ss_size = memory.size();
  ::sigaltstack(&stack, nullptr);
}

} // namespace

test_registration::test_registration(cluster_trace& owner) : trace(owner) {
  const std::lock_guard lock(registry().mutex);
  registry().clusters.push_back(this);
}

test_registration::~test_registration() {
  const std::lock_guard lock(registry().mutex);
  stop_hang_timer();
  std::erase(registry().clusters, this);
  if (!crash_text.empty() && --registry().crash_reporters == 0)
    restore_signal_actions(false);
}

void test_registration::report_crashes(std::string run) {
  provide_signal_stack();
  const std::lock_guard lock(registry().mutex);
  crash_text = std::move(run);
  start_hang_timer();
  if (registry().crash_reporters++ > 0)
    return;
  watch_stop_signals(report_test_stop);
  struct sigaction action {};
  action.sa_sigaction = on_crash_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (std::size_t i = 0; i < crash_signals.size(); ++i)
    ::sigaction(crash_signals.at(i), &action, &registry().previous_actions.at(i));
  if (__sanitizer_set_death_callback != nullptr)
    __sanitizer_set_death_callback(report_test_crash);
}

/// The timer counts CPU time, because the signal of one that counts real time would interrupt the test's
/// sleeps. The test can do without it if it cannot be created.
void test_registration::start_hang_timer() {
  auto action = action_of(hang_signal);
  if (action.sa_handler != SIG_DFL && action.sa_sigaction != on_hang_signal)
    return;
  auto text =
      std::make_unique<std::string>("troupe: a cluster is still running after 10 s\n  " + crash_text + "\n");
  sigevent event{};
  event.sigev_notify = SIGEV_THREAD_ID;
  event.sigev_signo = hang_signal;
  event.sigev_value.sival_ptr = text.get();
  event._sigev_un._tid = ::gettid();
  if (::timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &hang_timer_) != 0)
    return;
  hang_text_ = std::move(text);
  action.sa_sigaction = on_hang_signal;
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  ::sigaction(hang_signal, &action, nullptr);
  const itimerspec once{.it_interval = {}, .it_value = {10, 0}};
  ::timer_settime(hang_timer_, 0, &once, nullptr);
}

void test_registration::stop_hang_timer() {
  if (!hang_text_ || ::getpid() != process_) // a forked child inherits no timer, and may reuse the id
    return;
  itimerspec disarmed{}, left{};
  ::timer_settime(hang_timer_, 0, &disarmed, &left);
  ::timer_delete(hang_timer_);
  if (left.it_value.tv_sec == 0)
    registry().hang_texts.push_back(std::move(hang_text_));
}

void trace_test_failure(const std::string& text) {
  for_own_clusters([&](test_registration& entry) { entry.trace.violations({text}); });
}

} // namespace troupe::testkit
