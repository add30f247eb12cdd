// A node goes on, or recovers by itself, whatever else its program does with the process.

#include "actors/disk/posix_file_system.hpp"
#include "test/node/node_fixture.hpp"
#include "test/node/tally.hpp"
#include "test/support/skip.hpp"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <csignal>
#include <fstream>
#include <thread>

namespace troupe::test::node_guest_test {

using namespace std::chrono_literals;
namespace files = std::filesystem;

namespace {

/// Lowers a limit of the process for its lifetime.
class lowered_limit {
 public:
  lowered_limit(decltype(RLIMIT_NOFILE) resource, rlim_t value) : resource_(resource) {
    ::getrlimit(resource, &before_);
    const rlimit lowered{value, before_.rlim_max};
    REQUIRE(::setrlimit(resource, &lowered) == 0);
  }
  ~lowered_limit() { ::setrlimit(resource_, &before_); }
  lowered_limit(const lowered_limit&) = delete;
  lowered_limit& operator=(const lowered_limit&) = delete;

 private:
  decltype(RLIMIT_NOFILE) resource_;
  rlimit before_{};
};

/// A tally whose `apply` first calls a function of the test.
struct hooked_tally : tally {
  explicit hooked_tally(std::function<void()> before) : hook(std::move(before)) {}
  std::string apply(const command& cmd, const apply_context& context) override {
    hook();
    return tally::apply(cmd, context);
  }
  std::function<void()> hook;
};

struct guest_fixture : node_fixture {
  guest_fixture() {
    make_state = [this] { return std::make_unique<hooked_tally>([this] { before_apply(); }); };
  }
  ~guest_fixture() {
    for (auto& next : nodes)
      next.reset();
  }
  node& start_alone() { return nodes[0].emplace(options_of(0, 1)); }
  /// Submits the writes, and returns the future of the last.
  std::future<reply> add(std::size_t n, int count, std::size_t bytes = 0) {
    std::future<reply> last;
    for (int i = 0; i < count; ++i)
      last = nodes.at(n)->submit({"ADD", "w", std::to_string(++added), std::string(bytes, 'x')});
    return last;
  }
  void check_all_added(std::size_t n) { CHECK(execute(n, {"REPORT"}) == fmt::format("w {} 0\n", added)); }
  void await_no_problem(std::size_t n) {
    CHECK_MESSAGE(eventually([&] { return nodes.at(n)->status().problem.empty(); }), log());
  }

  std::function<void()> before_apply = [] {};
  int added = 0;
};

enum class volume_state { healthy, hangs, fails, lacks_descriptors_for_node_file };
/// How all volumes behave in the calls that the end of this file replaces.
std::atomic<volume_state> volumes = volume_state::healthy;

struct troubled_volumes {
  explicit troubled_volumes(volume_state state) { volumes = state; }
  ~troubled_volumes() {
    volumes = volume_state::healthy;
    volumes.notify_all();
  }
};

/// Calls the C library's function of that name, if the volumes let it.
template <class... Arguments>
int call_on_volume(const char* name, Arguments... arguments) {
  volumes.wait(volume_state::hangs);
  if (volumes != volume_state::fails)
    return reinterpret_cast<int (*)(Arguments...)>(::dlsym(RTLD_NEXT, name))(arguments...);
  errno = EIO;
  return -1;
}

constexpr const char* shortage = "Too many open files, so this node waits and tries again";

} // namespace

// ---- descriptors

TEST_CASE_FIXTURE(guest_fixture, "node: without descriptors, all nodes say so, wait, and resume") {
  const auto first = start_all();
  std::future<reply> last;
  {
    const lowered_limit none(RLIMIT_NOFILE, 0);
    last = add(first, 40, 1 << 20); // needs new segments, and a snapshot
    for (std::size_t n = 0; n < size; ++n)
      await_problem(n, shortage);
    CHECK(last.wait_for(0s) == std::future_status::timeout);
  }
  CHECK(last.get().outcome == outcome::ok);
  for (std::size_t n = 0; n < size; ++n)
    await_no_problem(n);
  CHECK(nodes[0]->compare_states().get().all_agree());
  check_all_added(0);
}

TEST_CASE_FIXTURE(guest_fixture,
                  "node: without descriptors, a replay waits for the entries that it must read") {
  adjust = [](node_options& options) { options.snapshot_after_bytes = 1 << 30; };
  start_alone();
  add(0, 40, 1 << 20).wait();
  nodes[0].reset();
  std::promise<void> lowered;
  before_apply = [wait = lowered.get_future().share()] { wait.wait(); };
  start_alone();
  {
    const lowered_limit none(RLIMIT_NOFILE, 0);
    lowered.set_value();
    await_problem(0, shortage);
  }
  check_all_added(0);
}

TEST_CASE_FIXTURE(guest_fixture, "node: without descriptors, founding waits, and requests time out") {
  adjust = [](node_options& options) { options.timeout = 3s; };
  for (std::size_t n = 0; n < size; ++n)
    start(n);
  {
    const lowered_limit none(RLIMIT_NOFILE, 0);
    CHECK(execute(0, {"TOTAL"}).starts_with("no_effect: timed out"));
    await_problem(0, shortage);
    nodes[2].reset();
  }
  start_all();
}

TEST_CASE_FIXTURE(guest_fixture, "node: it can be destroyed while it waits for a descriptor") {
  start_alone();
  add(0, 1).wait();
  {
    const lowered_limit none(RLIMIT_NOFILE, 0);
    auto stuck = add(0, 1, 20 << 20);
    await_problem(0, shortage);
    nodes[0].reset();
    CHECK(stuck.get().outcome == outcome::unknown);
  }
  start_alone();
  CHECK(execute(0, {"TOTAL"}) == "1");
}

TEST_CASE_FIXTURE(guest_fixture, "node: no file of it gets the number of a standard stream") {
  adjust = [](node_options& options) { options.snapshot_after_bytes = 1 << 30; };
  start_alone().wait_until_ready();
  const int input = ::dup(STDIN_FILENO);
  ::close(STDIN_FILENO);
  add(0, 1, 20 << 20).wait();
  struct stat info {};
  CHECK(eventually([&] { return ::fstat(STDIN_FILENO, &info) != 0; }));
  nodes[0].reset();
  ::dup2(input, STDIN_FILENO);
}

// ---- the process

TEST_CASE_FIXTURE(guest_fixture, "node: its program may change the working directory") {
  const auto before = files::current_path();
  files::current_path(directory.path());
  adjust = [](node_options& options) { options.data = "data"; };
  start_alone();
  files::current_path(before);
  for (int i = 0; i < 5; ++i)
    CHECK(add(0, 8, 1 << 20).get().outcome == outcome::ok);
  CHECK(nodes[0]->status().problem == "");
}

TEST_CASE_FIXTURE(guest_fixture,
                  "node: a forked child neither ends it, nor keeps its port and its directory") {
  start_alone();
  add(0, 1).wait();
  const auto child = ::fork();
  if (child == 0) {
    nodes[0].reset(); // as `exit` does with a global node
    ::raise(SIGSTOP);
    ::_exit(0);
  }
  CHECK(eventually([&] { return ::waitpid(child, nullptr, WUNTRACED | WNOHANG) == child; }));
  CHECK(add(0, 1).get().outcome == outcome::ok);
  nodes[0].reset();
  CHECK_NOTHROW(start_alone());
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  REQUIRE(nodes[0]);
  check_all_added(0);
}

TEST_CASE_FIXTURE(guest_fixture, "node: its threads leave a signal to the program") {
  start_all();
  sigset_t awaited, before;
  ::sigemptyset(&awaited);
  ::sigaddset(&awaited, SIGTERM);
  ::pthread_sigmask(SIG_BLOCK, &awaited, &before);
  ::kill(::getpid(), SIGTERM);
  add(0, 1).wait();
  int number = 0;
  ::sigwait(&awaited, &number);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  CHECK(number == SIGTERM);
}

TEST_CASE_FIXTURE(guest_fixture, "node: a limit on the size of files is an error, and ends no process") {
  start_alone().wait_until_ready();
  const lowered_limit small(RLIMIT_FSIZE, 1 << 20);
  CHECK(add(0, 1, 2 << 20).get().value.ends_with("File too large"));
  nodes[0].reset();
  CHECK_THROWS_WITH(start_alone(), doctest::Contains("File too large"));
}

// ---- volumes

TEST_CASE_FIXTURE(guest_fixture, "node: a failed sync stops it, and the write is not acknowledged") {
  start_alone();
  add(0, 1).wait();
  const troubled_volumes failing(volume_state::fails);
  CHECK(add(0, 1).get().outcome == outcome::unknown);
  await_problem(0, "Input/output error");
  CHECK(nodes[0]->status().phase == node_phase::stopped);
}

TEST_CASE_FIXTURE(guest_fixture, "node: the status names a volume on which even a query of the space hangs") {
  start_alone();
  add(0, 1).wait();
  std::future<reply> delayed;
  {
    const troubled_volumes hanging(volume_state::hangs);
    delayed = add(0, 1);
    await_problem(0, "a write to the disk has not finished");
  }
  delayed.wait();
  await_no_problem(0);
  CHECK(add(0, 1).get().outcome == outcome::ok);
}

TEST_CASE_FIXTURE(guest_fixture, "node: what a kill during a backup leaves is no backup, and hinders none") {
  auto& alone = start_alone();
  add(0, 1).wait();
  const files::path folder = directory / "backups", left = directory / "left";
  files::create_directory(folder);
  {
    const troubled_volumes hanging(volume_state::hangs);
    alone.backup(folder / "monday");
    REQUIRE(eventually([&] { return !files::is_empty(folder); }));
    files::copy(folder, left);
  }
  CHECK_FALSE(files::exists(left / "monday"));
  REQUIRE(start_alone().backup(left / "monday").get().outcome == outcome::ok);
  CHECK(load_backup(left / "monday", "test", make_state).state->read({"TOTAL"}, {}) == "1");
}

// ---- destruction

TEST_CASE_FIXTURE(guest_fixture, "node: it can be destroyed while Raft's thread waits for a descriptor") {
  const auto victim = (start_all() + 1) % size;
  const auto data = directory / name_of(victim);
  nodes.at(victim).reset();
  files::copy(data, directory / "older");
  const auto first = start_all();
  nodes.at(size - victim - first).reset(); // so that the next write needs the victim
  add(first, 1).wait();
  start_all();
  nodes.at(victim).reset();
  files::remove_all(data);
  files::rename(directory / "older", data);
  const troubled_volumes lacking(volume_state::lacks_descriptors_for_node_file);
  start(victim); // it wants to record that it has lost entries
  await_problem(victim, shortage);
  nodes.at(victim).reset();
}

TEST_CASE_FIXTURE(guest_fixture, "node: its destructor waits only for the current call of a replay") {
  start_alone();
  add(0, 3'000).wait();
  nodes[0].reset();
  std::atomic<int> calls = 0;
  std::promise<void> stopped;
  before_apply = [&, wait = stopped.get_future().share()] {
    if (++calls == 10)
      wait.wait();
  };
  start_alone().submit({"TOTAL"}, [&](const reply&) { stopped.set_value(); });
  REQUIRE(eventually([&] { return calls == 10; }));
  nodes[0].reset();
  CHECK(calls == 10);
  start_alone();
  check_all_added(0);
}

TEST_CASE_FIXTURE(guest_fixture, "node: the callback of a refusal may destroy it, and then throw") {
  start_alone().submit({}, [this](const reply&) {
    nodes[0].reset();
    throw std::runtime_error("too late");
  });
  CHECK(start_alone().wait_until_ready());
}

TEST_CASE_FIXTURE(guest_fixture, "node: on_stop may destroy it, and create it again") {
  std::promise<void> restarted;
  before_apply = [is_first = true]() mutable {
    if (std::exchange(is_first, false))
      throw std::runtime_error("only once");
  };
  make_state = [this] { // as with a large state, destroying it takes a while
    const std::shared_ptr<void> large(nullptr, [](void*) { std::this_thread::sleep_for(300ms); });
    return std::make_unique<hooked_tally>([this, large] { before_apply(); });
  };
  adjust = [&](node_options& options) {
    options.on_stop = [&](std::string_view) {
      CHECK_NOTHROW(start_alone());
      restarted.set_value();
    };
  };
  start_alone().submitter()({"ADD", "w", "1"}, [](const reply&) {});
  restarted.get_future().wait();
  REQUIRE(nodes[0]);
  CHECK(execute(0, {"TOTAL"}) == "1");
}

TEST_CASE_FIXTURE(guest_fixture, "node: an on_stop that is still queued at the destruction is not called") {
  std::atomic<bool> was_called = false;
  before_apply = [] { throw std::runtime_error("broken"); };
  adjust = [&](node_options& options) { options.on_stop = [&](std::string_view) { was_called = true; }; };
  // `on_stop` waits behind this callback, which returns once the destructor has freed the directory.
  start_alone().submit({"ADD", "w", "1"}, [&](const reply&) {
    eventually([&] {
      return !disk::posix_file_system(directory / "a", disk::posix_file_system::access::unlocked)
                  .is_locked_by_other_process();
    });
  });
  await_log("the node has stopped");
  nodes[0].reset();
  CHECK_FALSE(was_called);
}

// ---- aids

TEST_CASE_FIXTURE(guest_fixture,
                  "node: a log that is stalled holds up neither callbacks nor the destructor") {
  std::promise<void> release;
  adjust = [wait = release.get_future().share()](node_options& options) {
    options.max_call_time = 100ms;
    options.on_log = [wait](std::string_view) { wait.wait(); };
  };
  std::atomic<bool> has_reply = false;
  start_alone().submit({"TOTAL"}, [&](const reply&) { has_reply = true; });
  REQUIRE(eventually([&] { return has_reply.load(); }));
  await_problem(0, "on_log has not returned");
  nodes[0].reset();
}

TEST_CASE_FIXTURE(guest_fixture, "node: tracing stops if its file stalls or fails, and the node goes on") {
  const auto path = directory / "trace";
  adjust = [&](node_options& options) { options.trace = path; };
  REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  const int reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK);
  const auto write_until_logged = [&](const std::string& part) {
    CHECK(eventually([&] {
      return add(0, 1'000).wait_for(10s) == std::future_status::ready &&
             log().find(part) != std::string::npos;
    }));
  };
  SUBCASE("nobody reads") {
    start_alone();
    write_until_logged("warning: tracing has stopped: " + path + ": does not take the records");
    check_all_added(0);
    nodes[0].reset();
    std::ifstream file(path);
    std::string last;
    for (std::string line; std::getline(file, line);)
      last = line;
    CHECK(last.find("tracing has stopped") != std::string::npos);
    ::close(reader);
  }
  SUBCASE("the reader leaves") {
    start_alone();
    ::close(reader);
    write_until_logged("Broken pipe");
  }
  SUBCASE("there is no reader") {
    ::close(reader);
    start_alone();
    write_until_logged("warning: this node is not traced");
  }
  SUBCASE("the file can grow no further") {
    ::close(reader);
    files::remove(path);
    const lowered_limit small(RLIMIT_FSIZE, 20 << 20); // more than a segment
    start_alone();
    write_until_logged("warning: tracing has stopped: " + path + ": File too large");
    nodes[0].reset();
    CHECK(file_contents(path).ends_with(
        "tracing has stopped, because the file has failed or was too slow\"}\n"));
  }
}

// ---- the directory

TEST_CASE_FIXTURE(guest_fixture, "node: it says that it could not start again, while it still runs") {
  const auto first = start_all();
  for (const std::string name : {"identity", "node"}) {
    files::rename(directory / ("a/" + name), directory / name);
    await_problem(0, "this node could not start again: " + directory / ("a/" + name));
    CHECK(add(first, 1).get().outcome == outcome::ok);
    files::rename(directory / name, directory / ("a/" + name));
    await_no_problem(0);
  }
}

TEST_CASE_FIXTURE(guest_fixture, "node: a snapshot is due when a replay would be slow") {
  before_apply = [] { std::this_thread::sleep_for(1s); };
  start_alone();
  add(0, 5).wait();
  CHECK(eventually([&] {
    return std::ranges::any_of(files::directory_iterator(directory / "a"), [](const auto& file) {
      return file.path().filename().string().starts_with("snapshot-0");
    });
  }));
}

TEST_CASE_FIXTURE(guest_fixture, "node: a process on a copy of a running member's directory is refused") {
  start_all();
  nodes[2].reset();
  files::copy(directory / "c", directory / "copy");
  start_all();
  auto options = options_of(2);
  options.data = directory / "copy";
  options.listen = address_of(5);
  const node copy(options);
  await_log("a: warning: refused a connection from 127.0.0.1: another process with the directory of c");
  CHECK(add(2, 100).get().outcome == outcome::ok);
  CHECK(eventually([&] { return copy.status().problem.find("runs on a copy") != std::string::npos; }));
}

// ---- addresses

TEST_CASE_FIXTURE(tls_fixture, "node: it listens at addresses of both families") {
  if (!files::exists("/proc/net/if_inet6") || file_contents("/proc/net/if_inet6").empty())
    return skip_test("this machine has no IPv6");
  const auto port = static_cast<std::uint16_t>(30'000 + ::getpid() % 2'000);
  for (const auto& [listed, listen] :
       {std::pair("localhost", ""), {"a.invalid", ""}, {"127.0.0.1", "[::]"}}) {
    auto options = options_of(0, 1);
    options.data = directory / listed;
    options.initial_cluster["a"] = fmt::format("{}:{}", listed, port);
    options.listen = *listen == '\0' ? "" : fmt::format("{}:{}", listen, port);
    const node alone(options);
    for (const auto* const host : {"127.0.0.1", "::1"})
      CHECK_MESSAGE(
          run_process(directory, {"/bin/bash", "-c", fmt::format(": </dev/tcp/{}/{}", host, port)}).status ==
              0,
          listed, " at ", host);
  }
}

} // namespace troupe::test::node_guest_test

// These take the place of the C library's.

extern "C" int fdatasync(int descriptor) {
  return troupe::test::node_guest_test::call_on_volume("fdatasync", descriptor);
}

extern "C" int fstatvfs(int descriptor, struct statvfs* info) noexcept {
  return troupe::test::node_guest_test::call_on_volume("fstatvfs", descriptor, info);
}

// The label avoids a clash with the variadic declaration.
extern "C" int troubled_openat(int directory, const char* name, int flags, mode_t mode) __asm__("openat");
extern "C" int troubled_openat(int directory, const char* name, int flags, mode_t mode) {
  using namespace troupe::test::node_guest_test;
  if (volumes != volume_state::lacks_descriptors_for_node_file || std::string_view(name) != "node.new")
    return static_cast<int>(::syscall(SYS_openat, directory, name, flags, mode));
  errno = EMFILE;
  return -1;
}
