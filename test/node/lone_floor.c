// The least that three nodes must do for one write at a time: send it, sync it, acknowledge it, and wake the threads of
// a state machine and of a callback. It has no Raft, no actors and no data. bench.py compiles and runs it.
//
//   lone_floor DIRECTORY WRITES      prints the writes per second
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum { log_bytes = 4 << 20, entry_bytes = 320, page_bytes = 4096, followers = 2 };

static char buffer[page_bytes];
static int log_file, answered;
static sem_t committed, applied;

static long checked(long result) {
  if (result < 0)
    err(1, "a system call has failed");
  return result;
}

static void open_log(const char* directory) {
  log_file = checked(open(directory, O_TMPFILE | O_WRONLY, 0600));
  for (int bytes = 0; bytes < log_bytes; bytes += page_bytes)
    checked(write(log_file, buffer, page_bytes));
  checked(fsync(log_file));
}

static void store(long number) {
  checked(pwrite(log_file, buffer, entry_bytes, number * entry_bytes % (log_bytes - entry_bytes)));
  checked(fdatasync(log_file));
}

static void* apply(void* leads) {
  while (sem_wait(&committed) == 0)
    if (leads)
      sem_post(&applied);
  return NULL;
}

static void* call_back(void* unused) {
  while (sem_wait(&applied) == 0)
    eventfd_write(answered, 1);
  return unused;
}

static int without_delay(int socket) {
  checked(setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
  return socket;
}

/// Each entry also commits the one before it.
static void follow(const char* directory, int leader) {
  pthread_t thread;
  open_log(directory);
  pthread_create(&thread, NULL, apply, NULL);
  for (long number = 1; recv(leader, buffer, entry_bytes, MSG_WAITALL) == entry_bytes; ++number) {
    sem_post(&committed);
    store(number);
    send(leader, &number, sizeof number, MSG_NOSIGNAL);
  }
  _exit(0);
}

static void replicate(long number, struct pollfd* peers) {
  for (int n = 0; n < followers; ++n)
    checked(write(peers[n].fd, buffer, entry_bytes));
  store(number);
  for (long acknowledged = 0; acknowledged < number;) {
    checked(poll(peers, followers, -1));
    for (int n = 0; n < followers; ++n) {
      long stored = 0;
      if (peers[n].revents && read(peers[n].fd, &stored, sizeof stored) != sizeof stored)
        errx(1, "a follower has ended");
      acknowledged = stored > acknowledged ? stored : acknowledged;
    }
  }
  sem_post(&committed);
  eventfd_read(answered, &(eventfd_t){0});
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

int main(int argc, char** argv) {
  if (argc != 3)
    errx(2, "usage: lone_floor DIRECTORY WRITES");
  sem_init(&committed, 0, 0);
  sem_init(&applied, 0, 0);
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  const int listener = checked(socket(AF_INET, SOCK_STREAM, 0));
  checked(bind(listener, (struct sockaddr*)&address, sizeof address));
  checked(getsockname(listener, (struct sockaddr*)&address, &(socklen_t){sizeof address}));
  checked(listen(listener, followers));
  for (int n = 0; n < followers; ++n)
    if (checked(fork()) == 0) {
      const int leader = without_delay(checked(socket(AF_INET, SOCK_STREAM, 0)));
      checked(connect(leader, (struct sockaddr*)&address, sizeof address));
      follow(argv[1], leader);
    }
  struct pollfd peers[followers];
  for (int n = 0; n < followers; ++n)
    peers[n] = (struct pollfd){.fd = without_delay(checked(accept(listener, NULL, NULL))), .events = POLLIN};
  open_log(argv[1]);
  answered = checked(eventfd(0, 0));
  pthread_t thread;
  pthread_create(&thread, NULL, apply, "leads");
  pthread_create(&thread, NULL, call_back, NULL);

  const long warm_up = 200, writes = atol(argv[2]);
  for (long number = 1; number <= warm_up; ++number)
    replicate(number, peers);
  const double began = now();
  for (long number = warm_up + 1; number <= warm_up + writes; ++number)
    replicate(number, peers);
  printf("%.0f\n", writes / (now() - began));
}
