#include "app/sim/processes/preload/scheduler.hpp"

#include "app/sim/processes/preload/handlers.hpp"

#include <csignal>
#include <cstring>
#include <linux/futex.h>
#include <utility>

namespace troupe::preload {

shared_state* shared = nullptr;

namespace {

/// Event loops poll a few times between two messages without being busy loops.
constexpr int free_polls = 4;
/// Enough that log statements with timestamps do not change a run. A busy loop gets fewer and fewer.
constexpr int free_clock_reads = 4096;
constexpr int max_clock_halvings = 8;
constexpr std::uint32_t max_sends_at_once = 64;
/// Threads that only wake each other must let time pass too, and sooner each time.
constexpr std::uint32_t max_switches_at_once = 1000;
constexpr int max_switch_halvings = 5;
/// Longer waits are never stretched, because replicas count them to measure time.
constexpr nanoseconds short_wait = millisecond;
constexpr nanoseconds max_poll_pause = 8 * millisecond;
constexpr nanoseconds timer_slack = 50 * microsecond;
/// How far the clock advances for a send. All messages of a turn leave at its start, so the sum must stay
/// below their latency, or one could arrive before the time that it carries.
constexpr nanoseconds send_tick = microsecond;
/// The CPU time that a thread uses each time that it has waited.
constexpr nanoseconds wake_up_cost = 20 * microsecond;

spin_count& spin() {
  auto& count = self().spin;
  if (count.progress != shared->progress)
    count = {shared->progress, 0, 0, 0};
  return count;
}

nanoseconds longest_pause(nanoseconds limit) {
  return std::clamp((shared->now - shared->progress_at) / 8, short_wait, limit);
}

/// The pause grows with the time since the last message, so that it delays a timeout by a small fraction
/// only. It is random, or else the replicas' election timeouts would be rounded to the same instants.
nanoseconds next_pause(nanoseconds limit) {
  auto& count = spin();
  count.polls = std::min(count.polls + 1, free_polls + 8);
  if (count.polls <= free_polls)
    return 0;
  count.clock_reads = 0;
  const auto pause = std::min((4 * microsecond) << (2 * (count.polls - free_polls)), longest_pause(limit));
  return pause / 2 + shared->schedule.below(pause);
}

void switch_until(nanoseconds deadline, bool awaits_io) {
  auto& thread = self();
  thread.wake_at = deadline;
  thread.awaits_io = awaits_io;
  pass_turn();
  await_turn(thread);
  thread.wake_at = 0;
  thread.awaits_io = false;
}

/// The kernel still uses the stack of an exiting thread, and clears the word that `join` waits on.
void await_exiting_thread() {
  const auto [process, thread] = std::exchange(shared->exiting_thread, {});
  while (thread != 0 && kernel(SYS_tgkill, process, thread, 0) == 0)
    kernel(SYS_sched_yield);
}

} // namespace

void await_turn(thread_slot& thread) {
  while (thread.has_turn.exchange(0) == 0)
    kernel(SYS_futex, &thread.has_turn, FUTEX_WAIT, 0, nullptr);
  shared->is_running = true;
  await_exiting_thread();
}

void pass_turn() {
  const auto* previous = &self();
  if (!shared->choose_thread())
    return pass_turn_to_simulator(turn::all_waiting);
  auto& next = self();
  next.has_turn = 1;
  if (&next != previous)
    kernel(SYS_futex, &next.has_turn, FUTEX_WAKE, 1);
}

void pass_turn_to_simulator(turn reason) {
  shared->is_running = false;
  shared->holder = reason;
  kernel(SYS_futex, &shared->holder, FUTEX_WAKE, 1);
}

static void flush_outbox() {
  auto& thread = self();
  pass_turn_to_simulator(turn::read_outbox);
  await_turn(thread);
}

void post(record_kind kind, std::span<const iovec> parts, std::size_t offset, std::size_t size,
          std::uint16_t port) {
  const record_header header{kind, port, static_cast<std::uint32_t>(size)};
  if (shared->outbox_size + sizeof header + size > shared->outbox.size())
    flush_outbox();
  char* end = shared->outbox.data() + shared->outbox_size;
  std::memcpy(end, &header, sizeof header);
  end += sizeof header;
  for (const auto& part : parts) {
    const auto skipped = std::min(offset, part.iov_len);
    const auto taken = std::min(size, part.iov_len - skipped);
    end = std::copy_n(static_cast<const char*>(part.iov_base) + skipped, taken, end);
    offset -= skipped;
    size -= taken;
  }
  shared->outbox_size = static_cast<std::uint32_t>(end - shared->outbox.data());
}

void tell_simulator(record_kind kind, std::string_view text) {
  const iovec part{const_cast<char*>(text.data()), text.size()};
  post(kind, {&part, 1}, 0, text.size());
  flush_outbox();
}

void refuse(std::string_view reason) {
  for (;;)
    tell_simulator(record_kind::unsupported, reason);
}

void park(nanoseconds deadline, bool awaits_io) {
  self().signalled = false;
  switch_until(std::min(deadline, next_timer(awaits_io)), awaits_io);
  if (shared->switches > max_switches_at_once >> shared->switch_pauses) {
    shared->switch_pauses = std::min(shared->switch_pauses + 1, max_switch_halvings);
    switch_until(shared->now + longest_pause(max_poll_pause), false);
  }
  fire_timers();
}

void pace_polling() {
  const auto pause = next_pause(max_poll_pause);
  if (pause == 0)
    return;
  const blocking_scope scope(pause >= short_wait / 2);
  const auto start = shared->now;
  park(start + pause, true);
  use_cpu(std::min(pause, shared->now - start)); // on Linux, the thread would have been spinning
}

bool clock_is_spinning() {
  auto& count = spin();
  return ++count.clock_reads > free_clock_reads >> count.clock_pauses;
}

void pace_clock() {
  auto& count = spin();
  count.clock_pauses = std::min(count.clock_pauses + 1, max_clock_halvings);
  count.polls = std::max(count.polls, free_polls);
  pace_polling();
}

void pace_sending(std::uint32_t messages) {
  shared->note_progress();
  shared->sends += messages;
  shared->now += send_tick;
  use_cpu(messages * send_cost);
  if (shared->sends >= max_sends_at_once)
    park(shared->now, false);
}

nanoseconds begin_wait(nanoseconds deadline) {
  use_cpu(wake_up_cost);
  if (deadline - shared->now < short_wait)
    deadline = std::max(deadline, shared->now + next_pause(short_wait));
  else
    self().spin = {};
  return deadline == forever ? forever : deadline + timer_slack + shared->schedule.below(timer_slack);
}

bool is_interrupted(const system_call& call, const wait_options& options) {
  const signal_set mask = (options.mask ? *options.mask : call.blocked_signals()) & ~set_of(SIGSYS);
  signal_set pending = 0;
  kernel(SYS_rt_sigpending, &pending, sizeof pending);
  pending &= ~mask;
  if (pending == 0)
    return false;
  bool interrupts = false;
  for (int number = 1; number <= 64; ++number) {
    signal_action action{};
    if (pending & set_of(number))
      kernel(SYS_rt_sigaction, number, nullptr, &action, sizeof mask);
    if (action.handler && to_word(action.handler) != to_word(SIG_IGN))
      interrupts = interrupts || !options.restarts || !(action.flags & SA_RESTART);
  }
  // The handlers run, nested in ours, as soon as their signals are unblocked.
  signal_set all = 0;
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &mask, &all, sizeof mask);
  kernel(SYS_rt_sigprocmask, SIG_SETMASK, &all, nullptr, sizeof mask);
  return interrupts;
}

} // namespace troupe::preload
