// A counter on libraft, for the comparison in bench.py. It takes the arguments of tally_node, and answers its
// commands "status" and "run COUNT IN_FLIGHT [BYTES]". Its log is synced, as libraft does by default.

#include <raft.h>
#include <raft/uv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static struct raft server;
static uint64_t total;
static struct {
  unsigned long unsent, unanswered, failures, bytes;
  uint64_t began;
} run;

static void check(int status, const char* what) {
  if (status == 0)
    return;
  fprintf(stderr, "%s: %s\n", what, raft_strerror(status));
  exit(2);
}

// ---- the state machine

static int apply(struct raft_fsm* fsm, const struct raft_buffer* command, void** result) {
  ++total;
  *result = NULL;
  return 0;
}

static int save(struct raft_fsm* fsm, struct raft_buffer* buffers[], unsigned* count) {
  *count = 1;
  *buffers = raft_malloc(sizeof **buffers);
  **buffers = (struct raft_buffer){memcpy(raft_malloc(sizeof total), &total, sizeof total), sizeof total};
  return 0;
}

static int load(struct raft_fsm* fsm, struct raft_buffer* buffer) {
  memcpy(&total, buffer->base, sizeof total);
  raft_free(buffer->base);
  return 0;
}

// ---- the commands

static void submit_next(void);

static void on_applied(struct raft_apply* request, int status, void* result) {
  free(request);
  run.failures += status != 0;
  if (--run.unanswered > 0)
    submit_next();
  else
    printf("%lu %f 0\n", run.failures, (double)(uv_hrtime() - run.began) / 1e9);
}

/// A command is about as long as one of tally_node.
static void submit_next(void) {
  if (run.unsent == 0)
    return;
  --run.unsent;
  const struct raft_buffer command = {raft_calloc(1, 32 + run.bytes), 32 + run.bytes};
  check(raft_apply(&server, malloc(sizeof(struct raft_apply)), &command, 1, on_applied), "apply");
}

static void lend_buffer(uv_handle_t* handle, size_t size, uv_buf_t* buffer) {
  static char line[256];
  *buffer = uv_buf_init(line, sizeof line - 1);
}

/// The benchmark sends one line, and waits for its answer.
static void on_line(uv_stream_t* input, ssize_t size, const uv_buf_t* buffer) {
  if (size < 0)
    exit(0);
  buffer->base[size] = '\0';
  unsigned long in_flight = 0;
  run.bytes = 0;
  if (sscanf(buffer->base, "run %lu %lu %lu", &run.unsent, &in_flight, &run.bytes) >= 2) {
    run.unanswered = run.unsent;
    run.began = uv_hrtime();
    while (in_flight-- > 0)
      submit_next();
  } else if (size > 1) {
    raft_id leader = 0;
    const char* address = NULL;
    raft_leader(&server, &leader, &address);
    printf(leader == 0 ? "waiting -\n" : "ready %c\n", (char)('a' + leader - 1));
  }
}

int main(int argc, char** argv) {
  static struct raft_uv_transport transport;
  static struct raft_io io;
  static struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = save, .restore = load};
  static uv_pipe_t input;
  setvbuf(stdout, NULL, _IOLBF, 0);
  srand((unsigned)uv_hrtime());
  struct raft_configuration members;
  raft_configuration_init(&members);
  const char* own_address = NULL;
  for (char* member = strtok(argv[3], ","); member; member = strtok(NULL, ",")) { // such as a=127.0.0.1:7301
    check(raft_configuration_add(&members, member[0] - 'a' + 1, member + 2, RAFT_VOTER), member);
    own_address = member[0] == argv[1][0] ? member + 2 : own_address;
  }
  *strrchr(argv[2], '/') = '\0'; // the parent of the directory does not exist either
  mkdir(argv[2], 0700);
  check(raft_uv_tcp_init(&transport, uv_default_loop()), "transport");
  check(raft_uv_init(&io, uv_default_loop(), argv[2], &transport), argv[2]);
  check(raft_init(&server, &io, &machine, argv[1][0] - 'a' + 1, own_address), "init");
  raft_set_snapshot_threshold(&server, 100000); // about as often as the node
  check(raft_bootstrap(&server, &members), "bootstrap");
  check(raft_start(&server), "start");
  uv_pipe_init(uv_default_loop(), &input, 0);
  uv_pipe_open(&input, 0);
  uv_read_start((uv_stream_t*)&input, lend_buffer, on_line);
  return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
