#include "testkit/cluster/api/test_registration.hpp"

#include "actors/state/running_command.hpp"
#include "protocol/typed/bytes.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/cluster/api/current_test.hpp"
#include "testkit/cluster/simulation/virtual_cluster.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <mutex>

/// Null unless a sanitizer's runtime is linked.
extern "C" [[gnu::weak]] void __sanitizer_set_death_callback(void (*)()); // NOLINT: a reserved name

namespace troupe::testkit {

namespace {

constexpr std::array crash_signals{SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT};

struct cluster_registry {
  std::recursive_mutex mutex;
  std::vector<test_registration*> clusters;
  std::size_t crash_reporters = 0;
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

/// Stays within the buffer's own storage, so that it allocates nothing. A typed command has only its name.
void describe_crash(fmt::memory_buffer& text) {
  constexpr std::size_t max_bytes = fmt::inline_buffer_size - 10;
  const auto* const cmd = actors::running_command::current();
  text.append(std::string_view(cmd ? "the state machine has crashed at the command"
                                   : "the process has crashed outside any command"));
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

void report_test_crash() {
  fmt::memory_buffer buffer;
  describe_crash(buffer);
  const std::string_view crash(buffer.data(), buffer.size());
  for_own_clusters([&](test_registration& entry) {
    if (!entry.crash_text.empty())
      for (const auto part :
           std::array<std::string_view, 5>{"troupe: ", crash, "\n  ", entry.crash_text, "\n"})
        std::ignore = ::write(STDERR_FILENO, part.data(), part.size());
  });
  // Printing fields and writing the traces is not async-signal-safe. So it comes last, and an alarm ends a
  // deadlock.
  const auto earlier_alarm = ::alarm(10);
  const auto* const cmd = actors::running_command::current();
  const auto fields = cmd && cmd->size() > 1 ? typed::print((*cmd)[1]) : std::nullopt;
  for_own_clusters([&](test_registration& entry) {
    if (fields && !entry.crash_text.empty())
      for (const auto part : std::array<std::string_view, 3>{"  the command's fields: ", *fields, "\n"})
        std::ignore = ::write(STDERR_FILENO, part.data(), part.size());
    if (auto* const recorder = entry.cluster.recorder()) {
      recorder->write_unfinished();
      recorder->record_violation("", std::string(crash) + fields.value_or(""), entry.cluster.now());
      recorder->end(entry.cluster.now());
    }
  });
  ::alarm(earlier_alarm);
}

void restore_signal_actions() {
  for (std::size_t i = 0; i < crash_signals.size(); ++i)
    ::sigaction(crash_signals.at(i), &registry().previous_actions.at(i), nullptr);
  if (__sanitizer_set_death_callback != nullptr)
    __sanitizer_set_death_callback(nullptr);
}

void on_crash_signal(int number, siginfo_t* info, void*) {
  restore_signal_actions();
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

test_registration::test_registration(virtual_cluster& owner) : cluster(owner) {
  const std::lock_guard lock(registry().mutex);
  registry().clusters.push_back(this);
}

test_registration::~test_registration() {
  const std::lock_guard lock(registry().mutex);
  std::erase(registry().clusters, this);
  if (!crash_text.empty() && --registry().crash_reporters == 0)
    restore_signal_actions();
}

void test_registration::report_crashes(std::string run) {
  provide_signal_stack();
  const std::lock_guard lock(registry().mutex);
  crash_text = std::move(run);
  if (registry().crash_reporters++ > 0)
    return;
  struct sigaction action {};
  action.sa_sigaction = on_crash_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (std::size_t i = 0; i < crash_signals.size(); ++i)
    ::sigaction(crash_signals.at(i), &action, &registry().previous_actions.at(i));
  if (__sanitizer_set_death_callback != nullptr)
    __sanitizer_set_death_callback(report_test_crash);
}

void trace_test_failure(const std::string& text) {
  for_own_clusters([&](test_registration& entry) { entry.cluster.trace_violations({text}); });
}

} // namespace troupe::testkit
