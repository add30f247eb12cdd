// Clocks, sleeps, timers and random numbers.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <csignal>
#include <cstring>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/timerfd.h>
#include <sys/times.h>
#include <unistd.h>

namespace troupe::preload {

namespace {

/// Programs expect that the machine has been up for a while.
constexpr nanoseconds uptime = 1000 * second;
/// Longer times are cut, so that sums cannot overflow.
constexpr std::int64_t max_seconds = 4'000'000'000;

/// What starting a program counts for.
constexpr nanoseconds start_cpu_time = millisecond;
nanoseconds process_cpu_time = start_cpu_time;

/// The negative ids are those of the CPU time of a given process or thread.
bool is_cpu_clock(clockid_t clock) {
  return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

nanoseconds offset_of(clockid_t clock) {
  if (is_cpu_clock(clock))
    refuse("it sets a timer on CPU time");
  const bool is_calendar = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
  return is_calendar ? shared->unix_epoch_offset : uptime;
}

nanoseconds time_on(clockid_t clock) {
  if (!is_cpu_clock(clock))
    return shared->now + offset_of(clock);
  constexpr clockid_t per_thread = 4; // a flag of the negative ids
  return clock == CLOCK_THREAD_CPUTIME_ID || (clock < 0 && (clock & per_thread)) ? self().cpu_time
                                                                                 : process_cpu_time;
}

/// Reads a clock, and lets time pass if the thread does nothing else.
nanoseconds paced_time_on(clockid_t clock) {
  if (clock_is_spinning())
    pace_clock();
  return time_on(clock);
}

long on_clock_gettime(const system_call&, clockid_t clock, timespec* time) {
  if (clock > CLOCK_TAI)
    return -EINVAL;
  *time = to_timespec(paced_time_on(clock));
  return 0;
}

long on_getrusage(const system_call& call, int who, rusage* usage) {
  if (const long error = call.forward())
    return error;
  *usage = {};
  if (who != RUSAGE_CHILDREN)
    usage->ru_utime =
        to_timeval(paced_time_on(who == RUSAGE_SELF ? CLOCK_PROCESS_CPUTIME_ID : CLOCK_THREAD_CPUTIME_ID));
  return 0;
}

long on_times(const system_call&, tms* usage) {
  constexpr nanoseconds tick = 10 * millisecond;
  if (usage)
    *usage = {process_cpu_time / tick, 0, 0, 0};
  return paced_time_on(CLOCK_MONOTONIC) / tick;
}

long on_clock_nanosleep(const system_call& call, clockid_t clock, int flags, const timespec* time,
                        timespec* remaining) {
  if (!time || time->tv_sec < 0 || time->tv_nsec < 0 || time->tv_nsec >= second)
    return time ? -EINVAL : -EFAULT;
  hold_go_monitor();
  const auto deadline = flags & TIMER_ABSTIME ? deadline_at(clock, time) : deadline_after(time);
  if (wait_until(call, {.deadline = deadline}, [] { return -EAGAIN; }) == -ETIMEDOUT)
    return 0;
  if (remaining && !(flags & TIMER_ABSTIME))
    *remaining = to_timespec(std::max<nanoseconds>(deadline - shared->now, 0));
  return -EINTR;
}

long on_nanosleep(const system_call& call, const timespec* time, timespec* remaining) {
  return on_clock_nanosleep(call, CLOCK_MONOTONIC, 0, time, remaining);
}

/// A timer of this process. It counts on an eventfd that stands in for a timerfd, or it sends a signal.
struct timer {
  enum class kind { unused, descriptor, signal };
  kind type = kind::unused;
  int fd = -1;
  sigevent event{};
  clockid_t clock = CLOCK_MONOTONIC;
  nanoseconds deadline = forever;
  nanoseconds interval = 0;

  nanoseconds remaining() const {
    return deadline == forever ? 0 : std::max(deadline - shared->now, microsecond);
  }
  /// Signals are sent by the main thread, so that it is the first to see them.
  bool is_fired_by_caller() const {
    return type == kind::descriptor || (type == kind::signal && self().is_main());
  }
};
/// The first one is for `alarm` and `setitimer`.
constinit std::array<timer, 64> timers;
std::size_t used_timers = 1;

std::span<timer> all_timers() { return {timers.data(), used_timers}; }

timer& add_timer(timer::kind type, clockid_t clock) {
  offset_of(clock); // refuses CPU time
  std::size_t index = 1;
  while (index < timers.size() && timers[index].type != timer::kind::unused)
    ++index;
  if (index == timers.size())
    refuse("it has too many timers");
  used_timers = std::max(used_timers, index + 1);
  return timers[index] = {.type = type, .clock = clock};
}

timer* timer_of_descriptor(int fd) {
  for (auto& entry : all_timers())
    if (entry.type == timer::kind::descriptor && entry.fd == fd)
      return &entry;
  return nullptr;
}

timer* timer_of_id(int id) {
  const auto index = static_cast<std::size_t>(id);
  return index < used_timers && timers[index].type == timer::kind::signal ? &timers[index] : nullptr;
}

void fire(timer& entry) {
  const auto expirations = entry.interval ? 1 + (shared->now - entry.deadline) / entry.interval : 1;
  entry.deadline = entry.interval ? entry.deadline + expirations * entry.interval : forever;
  if (entry.type == timer::kind::descriptor) {
    kernel(SYS_write, entry.fd, &expirations, sizeof expirations);
    return shared->wake_io_waiters();
  }
  siginfo_t info{};
  info.si_signo = entry.event.sigev_signo;
  info.si_code = SI_TIMER;
  info.si_value = entry.event.sigev_value;
  if (entry.event.sigev_notify == SIGEV_THREAD_ID)
    kernel(SYS_rt_tgsigqueueinfo, self().process.real, real_id(entry.event._sigev_un._tid), info.si_signo,
           &info);
  else if (entry.event.sigev_notify == SIGEV_SIGNAL)
    kernel(SYS_rt_sigqueueinfo, self().process.real, info.si_signo, &info);
  shared->wake_all();
}

/// Wakes the threads that must take the new deadline into account.
void arm(timer& entry, nanoseconds deadline, nanoseconds interval) {
  const bool is_earlier = deadline < entry.deadline;
  entry.deadline = deadline;
  entry.interval = interval;
  if (!is_earlier)
    return;
  if (entry.type == timer::kind::descriptor)
    return shared->wake_io_waiters();
  shared->has_signal_timer = true;
  for (auto& thread : shared->threads())
    if (thread.thread.real == self().process.real)
      thread.wake_at = 0;
}

long get_timer(const timer* entry, itimerspec* setting) {
  if (entry && setting)
    *setting = {to_timespec(entry->interval), to_timespec(entry->remaining())};
  return entry ? 0 : -EINVAL;
}

long set_timer(timer* entry, int flags, itimerspec setting, itimerspec* previous) {
  if (!entry)
    return -EINVAL;
  get_timer(entry, previous);
  const auto deadline = flags & TIMER_ABSTIME ? deadline_at(entry->clock, &setting.it_value)
                                              : deadline_after(&setting.it_value);
  arm(*entry, to_nanoseconds(setting.it_value) == 0 ? forever : deadline,
      to_nanoseconds(setting.it_interval));
  return 0;
}

long on_timerfd_create(const system_call&, clockid_t clock, int flags) {
  const long fd = kernel(SYS_eventfd2, 0, flags);
  if (fd >= 0)
    add_timer(timer::kind::descriptor, clock).fd = static_cast<int>(fd);
  return fd;
}

long on_timerfd_settime(const system_call&, int fd, int flags, const itimerspec* setting,
                        itimerspec* previous) {
  auto* entry = timer_of_descriptor(fd);
  if (std::uint64_t expirations = 0; entry && is_ready(entry->fd, POLLIN))
    kernel(SYS_read, entry->fd, &expirations, sizeof expirations);
  return set_timer(entry, flags, *setting, previous);
}

long on_timerfd_gettime(const system_call&, int fd, itimerspec* setting) {
  return get_timer(timer_of_descriptor(fd), setting);
}

sigevent alarm_event() {
  sigevent event{};
  event.sigev_notify = SIGEV_SIGNAL;
  event.sigev_signo = SIGALRM;
  return event;
}

long on_timer_create(const system_call&, clockid_t clock, const sigevent* event, int* id) {
  auto& entry = add_timer(timer::kind::signal, clock);
  entry.event = event ? *event : alarm_event();
  *id = static_cast<int>(&entry - timers.data());
  return 0;
}

long on_timer_settime(const system_call&, int id, int flags, const itimerspec* setting,
                      itimerspec* previous) {
  return set_timer(timer_of_id(id), flags, *setting, previous);
}

long on_timer_gettime(const system_call&, int id, itimerspec* setting) {
  return get_timer(timer_of_id(id), setting);
}

long on_timer_getoverrun(const system_call&, int id) { return timer_of_id(id) ? 0 : -EINVAL; }

long on_timer_delete(const system_call&, int id) {
  auto* entry = timer_of_id(id);
  if (entry)
    *entry = {};
  return entry ? 0 : -EINVAL;
}

void set_alarm(nanoseconds delay, nanoseconds interval) {
  timers[0].type = timer::kind::signal;
  timers[0].event = alarm_event();
  arm(timers[0], delay == 0 ? forever : shared->now + delay, interval);
}

long on_getitimer(const system_call&, int which, itimerval* setting) {
  if (setting)
    *setting = which == ITIMER_REAL
                   ? itimerval{to_timeval(timers[0].interval), to_timeval(timers[0].remaining())}
                   : itimerval{};
  return 0;
}

long on_setitimer(const system_call& call, int which, const itimerval* next, itimerval* previous) {
  const auto setting = next ? *next : itimerval{};
  on_getitimer(call, which, previous);
  if (which == ITIMER_REAL)
    set_alarm(to_nanoseconds(setting.it_value), to_nanoseconds(setting.it_interval));
  else if (to_nanoseconds(setting.it_value) != 0)
    refuse("it sets a timer on CPU time");
  return 0;
}

[[maybe_unused]] long on_alarm(const system_call&, unsigned seconds) {
  const auto remaining = timers[0].remaining();
  set_alarm(seconds * second, 0);
  return (remaining + second - 1) / second;
}

long on_getrandom(const system_call&, void* buffer, std::size_t size) {
  fill_randomly(buffer, size);
  return static_cast<long>(size);
}

constexpr rule time_table[] = {
    {SYS_clock_gettime, typed<on_clock_gettime>},
    {SYS_getrusage, typed<on_getrusage>},
    {SYS_times, typed<on_times>},
    {SYS_clock_nanosleep, typed<on_clock_nanosleep>},
    {SYS_nanosleep, typed<on_nanosleep>},
    {SYS_getrandom, typed<on_getrandom>},
    {SYS_timerfd_create, typed<on_timerfd_create>},
    {SYS_timerfd_settime, typed<on_timerfd_settime>},
    {SYS_timerfd_gettime, typed<on_timerfd_gettime>},
    {SYS_timer_create, typed<on_timer_create>},
    {SYS_timer_settime, typed<on_timer_settime>},
    {SYS_timer_gettime, typed<on_timer_gettime>},
    {SYS_timer_getoverrun, typed<on_timer_getoverrun>},
    {SYS_timer_delete, typed<on_timer_delete>},
    {SYS_setitimer, typed<on_setitimer>},
    {SYS_getitimer, typed<on_getitimer>},
#ifdef SYS_alarm
    {SYS_alarm, typed<on_alarm>},
#endif
};

} // namespace

std::span<const rule> time_rules() { return time_table; }

nanoseconds to_nanoseconds(const timespec& time) {
  return std::clamp<std::int64_t>(time.tv_sec, -max_seconds, max_seconds) * second + time.tv_nsec;
}
nanoseconds to_nanoseconds(const timeval& time) {
  return to_nanoseconds(timespec{time.tv_sec, time.tv_usec * microsecond});
}
timespec to_timespec(nanoseconds time) { return {time / second, time % second}; }
timeval to_timeval(nanoseconds time) { return {time / second, time % second / microsecond}; }

nanoseconds deadline_after(const timespec* timeout) {
  return timeout ? shared->now + to_nanoseconds(*timeout) : forever;
}

nanoseconds deadline_at(clockid_t clock, const timespec* time) {
  return time ? to_nanoseconds(*time) - offset_of(clock) : forever;
}

nanoseconds next_timer(bool awaits_io) {
  auto next = forever;
  for (const auto& entry : all_timers())
    if (entry.is_fired_by_caller() && (awaits_io || entry.type == timer::kind::signal))
      next = std::min(next, entry.deadline);
  return next;
}

void fire_timers() {
  for (auto& entry : all_timers())
    if (entry.deadline <= shared->now && entry.is_fired_by_caller())
      fire(entry);
}

void forget_timer_of(int fd) {
  if (auto* entry = timer_of_descriptor(fd))
    *entry = {};
}

void use_cpu(nanoseconds time) {
  self().cpu_time += time;
  process_cpu_time += time;
}

void reset_clocks() {
  process_cpu_time = start_cpu_time;
  for (auto& entry : all_timers())
    entry = {};
}

void fill_randomly(void* buffer, std::size_t size) {
  for (auto& byte : std::span(static_cast<unsigned char*>(buffer), size))
    byte = static_cast<unsigned char>(shared->entropy.next());
}

// These replace the library functions that get by without a system call: through the vDSO, or with an
// instruction for random numbers.
#pragma GCC visibility push(default)
int virtual_clock_gettime(clockid_t clock, timespec* time) asm("clock_gettime");
int virtual_gettimeofday(timeval* time, struct timezone* zone) asm("gettimeofday");
time_t virtual_time(time_t* result) asm("time");
int virtual_timespec_get(timespec* time, int base) asm("timespec_get");
clock_t virtual_clock() asm("clock");
long virtual_getrandom(void* buffer, std::size_t size, unsigned flags) asm("getrandom");
unsigned virtual_random_device() asm("_ZNSt13random_device9_M_getvalEv");
#pragma GCC visibility pop

/// Enters the signal handler only for an error, or if time must pass.
int virtual_clock_gettime(clockid_t clock, timespec* time) {
  if (!shared || clock > CLOCK_TAI || clock_is_spinning())
    return static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  *time = to_timespec(time_on(clock));
  return 0;
}

static timespec read_clock(clockid_t clock) {
  timespec time{};
  virtual_clock_gettime(clock, &time);
  return time;
}

int virtual_gettimeofday(timeval* time, struct timezone* zone) {
  if (time)
    *time = to_timeval(to_nanoseconds(read_clock(CLOCK_REALTIME)));
  if (zone)
    *zone = {};
  return 0;
}

time_t virtual_time(time_t* result) {
  const auto seconds = read_clock(CLOCK_REALTIME).tv_sec;
  return result ? *result = seconds : seconds;
}

int virtual_timespec_get(timespec* time, int base) {
  *time = read_clock(CLOCK_REALTIME);
  return base;
}

clock_t virtual_clock() { return to_nanoseconds(read_clock(CLOCK_PROCESS_CPUTIME_ID)) / microsecond; }

long virtual_getrandom(void* buffer, std::size_t size, unsigned flags) {
  return syscall(SYS_getrandom, buffer, size, flags);
}

unsigned virtual_random_device() {
  unsigned value = 0;
  virtual_getrandom(&value, sizeof value, 0);
  return value;
}

} // namespace troupe::preload
