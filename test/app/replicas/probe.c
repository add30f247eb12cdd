// A replica for process_cluster_test.cpp, like probe.py. It uses standard input and output.
#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier)
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static sem_t semaphore;
static int event;

static void require(int condition) {
  if (!condition)
    abort();
}

static void wait_condition(void) {
  pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
  struct timespec end;
  clock_gettime(CLOCK_REALTIME, &end);
  ++end.tv_sec;
  pthread_mutex_lock(&mutex);
  while (pthread_cond_timedwait(&condition, &mutex, &end) == 0) {
  }
  pthread_mutex_unlock(&mutex);
}

static void* hold_mutex(void* unused) {
  pthread_mutex_lock(&mutex);
  usleep(500000);
  pthread_mutex_unlock(&mutex);
  return unused;
}

static void wait_mutex(void) {
  pthread_t thread;
  pthread_create(&thread, NULL, hold_mutex, NULL);
  hold_mutex(NULL);
  pthread_join(thread, NULL);
}

static void* raise_event(void* unused) {
  sleep(1);
  eventfd_write(event, 1);
  return unused;
}

static void wait_eventfd(void) {
  pthread_t thread;
  struct pollfd entries[] = {{event = eventfd(0, 0), POLLIN, 0}};
  volatile nfds_t count = 1; // makes the compiler call __poll_chk
  pthread_create(&thread, NULL, raise_event, NULL);
  require(poll(entries, count, -1) == 1);
  pthread_join(thread, NULL);
}

static void wait_timerfd(void) {
  const int timer = timerfd_create(CLOCK_MONOTONIC, 0);
  const int epoll = epoll_create1(0);
  struct epoll_event entry = {.events = EPOLLIN};
  epoll_ctl(epoll, EPOLL_CTL_ADD, timer, &entry);
  timerfd_settime(timer, 0, &(struct itimerspec){{0, 500000000}, {0, 500000000}}, NULL);
  require(epoll_wait(epoll, &entry, 1, -1) == 1);
  for (uint64_t total = 0, ticks = 0; total < 2; total += ticks)
    require(read(timer, &ticks, sizeof ticks) == sizeof ticks);
  close(timer);
}

static void post(union sigval value) { sem_post(value.sival_ptr); }

static void wait_posix_timer(void) {
  timer_t timer;
  struct sigevent action = {.sigev_notify = SIGEV_THREAD, .sigev_value.sival_ptr = &semaphore};
  action.sigev_notify_function = post;
  sem_init(&semaphore, 0, 0);
  timer_create(CLOCK_MONOTONIC, &action, &timer);
  timer_settime(timer, 0, &(struct itimerspec){.it_value = {1, 0}}, NULL);
  sem_wait(&semaphore);
}

static void wait_system(void) { require(system("sleep 1") == 0); }

static void wait_spinning_on_clock(void) {
  for (const clock_t end = clock() + CLOCKS_PER_SEC; clock() < end;) {
  }
}

static void random_numbers(void) {
  unsigned numbers[2];
  struct timeval now;
  struct timespec looked_up;
  int (*read_clock)(clockid_t, struct timespec*);
  *(void**)&read_clock = dlsym(dlopen("libc.so.6", RTLD_LAZY), "clock_gettime"); // as Java 11 does
  read_clock(CLOCK_MONOTONIC, &looked_up);
  require(getrandom(numbers, sizeof *numbers, 0) > 0 && getentropy(numbers + 1, sizeof *numbers) == 0);
  gettimeofday(&now, NULL);
  printf("%u %u %d %d %ld %ld %ld", numbers[0], numbers[1], getpid(), gettid(), time(NULL), now.tv_usec,
         looked_up.tv_nsec);
}

static void addresses(void) {
  int local;
  void* block = malloc(1);
  printf("%p %p %p", block, (void*)&local, (void*)stdin);
  free(block);
}

#define COMMAND(name)                                                                                        \
  { "{" #name "}\n", name }
static const struct {
  const char* line;
  void (*function)(void);
} commands[] = {COMMAND(wait_condition),         COMMAND(wait_mutex),       COMMAND(wait_eventfd),
                COMMAND(wait_timerfd),           COMMAND(wait_posix_timer), COMMAND(wait_system),
                COMMAND(wait_spinning_on_clock), COMMAND(random_numbers),   COMMAND(addresses)};

int main(void) {
  if (strcmp(getenv("PROBE_TRANSPORT"), "standard_io") == 0)
    setvbuf(stdout, NULL, _IOLBF, 0);
  puts("{hello}");
  for (char line[100]; fgets(line, sizeof line, stdin);)
    for (size_t i = 0; i < sizeof commands / sizeof *commands; ++i)
      if (strcmp(line, commands[i].line) == 0) {
        if (getenv("PROBE_VERBOSE"))
          fprintf(stderr, "%ld %s", (long)time(NULL), line);
        putchar('{');
        commands[i].function();
        puts("}");
      }
}
