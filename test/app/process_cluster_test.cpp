// Replica processes on virtual time, and what they have in common with those on real time.

#include "test/app/probe_cluster.hpp"
#include "test/support/skip.hpp"

#include <csignal>
#include <dlfcn.h>
#include <doctest/doctest.h>
#include <elf.h>
#include <fcntl.h>
#include <future>
#include <set>
#include <sys/auxv.h>
#include <sys/file.h>
#include <sys/personality.h>
#include <sys/wait.h>

namespace troupe::test::process_cluster_test {

namespace {

using namespace std::chrono_literals;
using enum sim::process_transport;
constexpr auto probe = probe_cluster::probe;

struct fixture {
  sim::watchdog guard;
  temp_directory dir;

  /// The answers to the commands, with their times.
  std::string transcript(const probe_options& options, const std::vector<std::string>& commands) const {
    probe_cluster cluster(guard, options);
    for (const auto& command : commands)
      cluster.ask(command);
    return cluster.messages + cluster.output;
  }

  void check_each_takes_a_second(const probe_options& options,
                                 const std::vector<std::string>& commands) const {
    probe_cluster cluster(guard, options);
    for (const auto& command : commands) {
      const auto seconds = cluster.time(command);
      INFO(command, " took ", seconds, " s\n", cluster.output);
      CHECK((seconds >= 1 && seconds < 1.03));
    }
  }

  /// Why the probe cannot run on virtual time.
  std::string refusal(const probe_options& options, const std::string& command = "ping") const {
    try {
      return "answered " + probe_cluster(guard, options).ask(command);
    } catch (const sim::needs_real_time& reason) {
      return reason.what();
    }
  }

  std::string script(const std::string& text) const {
    return write_program(dir, "wrapper", "#!/bin/sh\n" + text + "\n");
  }

  /// Whether no process that has run `daemonize` is alive.
  bool is_unlocked() const {
    const file_descriptor directory(open(dir.path().c_str(), O_RDONLY | O_CLOEXEC));
    return flock(directory.get(), LOCK_EX | LOCK_NB) == 0;
  }
};

bool contains(const std::string& text, const std::string& part) { return text.find(part) != text.npos; }

} // namespace

TEST_CASE_FIXTURE(fixture, "a replica process answers, pauses, dies and restarts with every transport") {
  // On real time, the Unix sockets lie in the working directory.
  const auto working_directory = std::filesystem::current_path();
  std::filesystem::current_path(dir.path());
  for (const bool virtual_time : {true, false})
    for (const auto transport : {datagram, stream, seqpacket, standard_io}) {
      INFO(transport_names.at(static_cast<std::size_t>(transport)), " with virtual_time = ", virtual_time);
      probe_cluster cluster(guard, {.transport = transport, .virtual_time = virtual_time});
      CHECK(cluster.greeting == "hello");
      cluster->pause(probe);
      cluster.tell("ping");
      CHECK(cluster.next(20ms).empty());
      cluster->resume(probe);
      CHECK(cluster.next() == "pong");
      cluster->kill(probe, false);
      CHECK(cluster.next(20ms).empty());
      cluster->restart(probe);
      CHECK(cluster.next() == "hello");
      CHECK(cluster.ask("crash") == "exit: exited with status 1");
      CHECK(contains(cluster.output, "pinged\n"));
      CHECK(contains(cluster.output, "stderr: RuntimeError: last words\n"));
    }
  std::filesystem::current_path(working_directory);
}

TEST_CASE_FIXTURE(fixture, "clocks, files, sockets, threads and child processes behave as on Linux") {
  probe_cluster native(guard, {.virtual_time = false, .directory = dir.path()});
  native.ask("prepare_oracle");
  const auto files = native.ask("describe_tree");
  const auto results_of = [](probe_cluster& cluster) {
    std::vector results{cluster.ask("compare")};
    while (results.back() != "done" && !results.back().empty())
      results.push_back(cluster.next());
    REQUIRE_MESSAGE(results.back() == "done", cluster.output);
    return results;
  };
  probe_cluster simulated(guard, {.directory = dir.path()});
  const auto actual = results_of(simulated);
  CHECK_MESSAGE((native.ask("describe_tree") == files), "a real file has changed");
  const auto expected = results_of(native);
  REQUIRE(actual.size() == expected.size());
  for (std::size_t i = 0; i < actual.size(); ++i)
    CHECK(actual[i] == expected[i]);
}

TEST_CASE_FIXTURE(fixture, "every way in which Python waits or spins takes its time on the virtual clock") {
  check_each_takes_a_second({}, {"wait_sleep", "wait_select", "wait_selectors", "wait_socket_timeout",
                                 "wait_queue", "wait_timer_thread", "wait_join", "wait_alarm",
                                 "wait_interval_timer", "wait_asyncio", "wait_subprocess",
                                 "wait_spinning_on_clock", "wait_spinning_on_select", "wait_spinning_on_recv",
                                 "wait_spinning_beside_thread"});
}

TEST_CASE_FIXTURE(fixture, "a spawned process wakes its parent through a shared semaphore") {
  CHECK(probe_cluster(guard, {}).ask("spawned_event") == "True 1");
}

TEST_CASE_FIXTURE(fixture, "every way in which C and C++ wait takes its time on the virtual clock") {
  check_each_takes_a_second({.program = C_PROBE, .transport = standard_io},
                            {"wait_condition", "wait_mutex", "wait_eventfd", "wait_timerfd",
                             "wait_posix_timer", "wait_system", "wait_spinning_on_clock"});
  check_each_takes_a_second({.program = CPP_PROBE, .transport = standard_io}, {"number"});
}

TEST_CASE_FIXTURE(fixture, "on virtual time, a message wakes a waiting or spinning replica at once") {
  probe_cluster cluster(guard, {});
  CHECK(cluster->now().since_start < 1010ms); // starting costs no time
  for (const std::string command :
       {"receive", "receive_spinning", "receive_in_thread", "receive_with_asyncio"}) {
    INFO(command);
    cluster.tell(command);
    CHECK(cluster.next(2s).empty());
    const auto sent = cluster->now();
    CHECK(cluster.ask("text") == "text");
    CHECK(cluster->now() - sent < 200us);
  }
}

TEST_CASE_FIXTURE(fixture, "a seed replays a replica process, also in parallel, and another seed differs") {
  for (auto options :
       {probe_options{.transport = stream}, probe_options{.program = C_PROBE, .transport = standard_io},
        probe_options{.program = CPP_PROBE, .transport = standard_io}}) {
    INFO(options.program);
    const auto run = [&] {
      return transcript(options, {"random_numbers", "wait_spinning_on_clock", "random_numbers"});
    };
    auto parallel = std::async(std::launch::async, run);
    const auto first = run();
    CHECK(parallel.get() == first);
    const auto numbers = probe_cluster(guard, options).ask("random_numbers");
    options.seed = 2;
    CHECK(probe_cluster(guard, options).ask("random_numbers") != numbers);
  }
}

TEST_CASE_FIXTURE(fixture, "a seed replays ports and addresses") {
  CHECK(transcript({}, {"addresses"}) == transcript({}, {"addresses"}));
  const auto before = personality(ADDR_NO_RANDOMIZE);
  if (before < 0)
    return troupe::test::skip_test("address randomization cannot be turned off, as in Docker");
  personality(static_cast<unsigned>(before));
  const probe_options options{.program = C_PROBE, .transport = standard_io};
  CHECK(transcript(options, {"addresses"}) == transcript(options, {"addresses"}));
}

TEST_CASE_FIXTURE(fixture, "the seed decides the order of a replica's threads") {
  const auto orders = [&](std::uint64_t seed) {
    probe_cluster cluster(guard, {.seed = seed});
    return cluster.ask("race") + cluster.ask("race") + cluster.ask("race");
  };
  const auto first = orders(1);
  CHECK(orders(1) == first);
  CHECK(orders(2) != first);
}

TEST_CASE_FIXTURE(fixture, "printing and logging do not change a run on virtual time") {
  probe_cluster quiet(guard, {});
  probe_cluster verbose(guard, {.directory = dir.path(), .setting = "PROBE_VERBOSE=1"});
  for (auto* cluster : {&quiet, &verbose})
    for (auto answer = cluster->ask("chatter"); answer != "done"; answer = cluster->next())
      REQUIRE(answer.starts_with("17"));
  CHECK(verbose.messages == quiet.messages);
  CHECK(verbose.output_times.size() == 10);
  CHECK(std::set(verbose.output_times.begin(), verbose.output_times.end()).size() == 5);
}

TEST_CASE_FIXTURE(fixture, "a print with a time stamp does not change the run of a C program") {
  probe_cluster quiet(guard, {.program = C_PROBE, .transport = standard_io});
  probe_cluster verbose(guard, {.program = C_PROBE, .transport = standard_io, .setting = "PROBE_VERBOSE=1"});
  for (auto* cluster : {&quiet, &verbose})
    for (const auto* command : {"wait_mutex", "wait_timerfd", "random_numbers"})
      cluster->ask(command);
  CHECK(verbose.messages == quiet.messages);
  CHECK(verbose.output_times.size() == 3);
}

TEST_CASE_FIXTURE(fixture, "on virtual time, a line that C prints is reported at once") {
  const probe_cluster cluster(guard,
                              {.program = script(fmt::format("sleep 1 | '{}' & sleep 0.5; exec '{}' \"$@\"",
                                                             C_PROBE, python_probe))});
  CHECK(cluster.output == "{hello}\n");
}

TEST_CASE_FIXTURE(fixture, "a replica runs on virtual time behind shell wrappers") {
  for (const auto* text : {R"(exec "`echo "$PROBE" | cat`" "$@")", R"("$PROBE" "$@" 2>&1 | cat)",
                           R"(sleep 9 & kill -9 $!; wait; "$PROBE" "$@" & wait)"}) {
    INFO(std::string(text));
    const probe_options options{.program = script(text), .setting = "PROBE=" + python_probe};
    const auto first = transcript(options, {"ping", "random_numbers"});
    CHECK(contains(first, "{pong}"));
    CHECK(contains(first, "pinged"));
    CHECK(transcript(options, {"ping", "random_numbers"}) == first);
  }
}

TEST_CASE_FIXTURE(fixture, "a replica that starts through the dynamic loader runs on virtual time") {
  Dl_info loader{};
  REQUIRE(dladdr(reinterpret_cast<void*>(getauxval(AT_BASE)), &loader)); // NOLINT(performance-no-int-to-ptr)
  const std::string link = dir / "any-name";
  std::filesystem::create_symlink(loader.dli_fname, link);
  const auto wrapper = script(fmt::format(R"(exec {} "$PROBE")", link));
  check_each_takes_a_second({.program = wrapper, .transport = standard_io, .setting = "PROBE=" CPP_PROBE},
                            {"number"});
}

TEST_CASE_FIXTURE(fixture, "on virtual time, a replica's files survive its restart, but not the run") {
  std::filesystem::create_directories(dir / "data");
  std::filesystem::create_directories(dir / "kept");
  for (const auto* name : {"data/file", "kept/file", "log", "obsolete", "state"})
    dir.write(name, "old");
  const std::string changed = "data/deep/copy=old data/file=data kept/file=old log=old+new state=new";
  probe_cluster cluster(guard, {.directory = dir.path()});
  CHECK(cluster.ask("change_files") == changed);
  cluster->kill(probe, true);
  cluster->restart(probe);
  CHECK(cluster.next() == "hello");
  CHECK(cluster.ask("list_files") == changed);
  CHECK(probe_cluster(guard, {.directory = dir.path()}).ask("list_files") ==
        "data/file=old kept/file=old log=old obsolete=old state=old");
}

TEST_CASE_FIXTURE(fixture, "on virtual time, a replica has five seconds to exit after SIGTERM") {
  probe_cluster cluster(guard, {});
  cluster.ask("handle_sigterm");
  cluster->kill(probe, false);
  CHECK(cluster.next(10s).empty());
  CHECK(cluster.output == "goodbye\n");

  cluster->restart(probe);
  cluster.next();
  cluster.ask("ignore_sigterm");
  const auto start = cluster->now();
  cluster->stop();
  CHECK(cluster.next() == "hang: still running after SIGTERM");
  CHECK(cluster->now() - start == 5s);
}

TEST_CASE_FIXTURE(fixture,
                  "on virtual time, a replica that crashes, disconnects or never waits is reported") {
  CHECK(probe_cluster(guard, {}).ask("segfault").starts_with("exit: killed by signal 11"));
  CHECK(probe_cluster(guard, {.transport = seqpacket}).ask("disconnect") == "exit: closed its connection");
  CHECK(probe_cluster(guard, {.max_computation = 300ms})
            .ask("loop_forever")
            .starts_with("hang: loops without"));
  CHECK(probe_cluster(guard, {}).ask("print_forever").starts_with("hang: prints without end"));
  probe_cluster node(guard, {.transport = standard_io});
  node.tell("write_one_line_forever");
  const auto report = node.next(); // the line can be cut off and reported first
  CHECK((report.starts_with("xxx") ? node.next() : report).starts_with("hang: prints without end"));
}

TEST_CASE_FIXTURE(fixture, "virtual time passes quickly while two threads only wake each other") {
  CHECK(std::stoi(probe_cluster(guard, {}).ask("wake_each_other")) < 10'000);
}

TEST_CASE_FIXTURE(fixture, "virtual time passes while a replica sends without waiting") {
  probe_cluster cluster(guard, {.transport = standard_io});
  const auto start = cluster->now();
  cluster.tell("send_forever");
  for (int number = 0; number < 1000; ++number)
    REQUIRE(cluster.next() == std::to_string(number));
  CHECK(cluster->now() - start > 10ms);
}

TEST_CASE_FIXTURE(fixture, "a replica's clock is never further ahead than a message takes") {
  constexpr auto min_latency = 75us; // of the cost model and the cluster together
  probe_cluster cluster(guard, {});
  auto stamp = cluster.ask("send_times");
  for (const auto start = cluster->now(); stamp != "None"; stamp = cluster.next())
    REQUIRE(duration(std::stoll(stamp)) < cluster->now() - start + min_latency);
}

TEST_CASE_FIXTURE(fixture, "a message takes no more virtual time if it is written in pieces") {
  CHECK(probe_cluster(guard, {.transport = standard_io}).time("send_in_pieces") < 0.0001);
}

TEST_CASE_FIXTURE(fixture, "on virtual time, each transport treats a full socket as on real time") {
  for (const auto transport : {datagram, stream, seqpacket, standard_io}) {
    INFO(transport_names.at(static_cast<std::size_t>(transport)));
    probe_cluster cluster(guard, {.transport = transport});
    cluster.ask("stop_reading");
    for (int i = 0; i < 1000; ++i)
      cluster.tell(std::string(10'000, 'x'));
    CHECK(cluster.next(2s) == (transport == seqpacket ? "hang: socket buffer full, sender blocked" : ""));
    CHECK((cluster.blocked_sends > 0) == (transport == stream));
  }
}

TEST_CASE_FIXTURE(fixture, "a program that bypasses the preloaded library needs real time") {
  using namespace std::string_literals;
  const auto elf = ELFMAG "\2"s + std::string(100, '\0');
  const auto go = write_program(dir, "raft", elf + "\4\0\0\0Go\0\0"s);
  CHECK(refusal({.program = go}).starts_with("raft is a Go program, and those replay only on x86-64"));
  CHECK(refusal({.program = script(go + "; exit")}) == refusal({.program = go}));
  CHECK(contains(refusal({.program = script(write_program(dir, "static", elf))}),
                 "static is linked statically"));
  CHECK(contains(refusal({.program = script("unset LD_PRELOAD; '" + python_probe + "'")}), "LD_PRELOAD"));
}

TEST_CASE_FIXTURE(fixture, "a static program runs on virtual time if it only reads files and prints") {
  const auto after = [&](const std::string& command) {
    return refusal({.program = script(command + " && exec '" + python_probe + R"(' "$@")")});
  };
  CHECK(after("env -i /sbin/ldconfig -p | grep -q libc.so") == "answered pong");
  CHECK(contains(after("/sbin/ldconfig -X -C " + dir.path() + "/cache"), "import uuid"));
  CHECK_FALSE(std::filesystem::exists(dir / "cache"));
}

TEST_CASE_FIXTURE(fixture, "a replica that does what virtual time does not cover needs real time") {
  dir.write("old", "");
  CHECK(contains(refusal({.directory = dir.path()}, "change_removed_file"), "attributes"));
  CHECK(contains(refusal({}, "trace_itself"), "debugger"));
  CHECK(contains(refusal({}, "stop_child"), "stops one of its processes"));
  CHECK(contains(refusal({}, "use_tcp"), "TCP"));
  CHECK(contains(refusal({}, "overwrite_shared_memory"), "overwrites the memory"));
  CHECK(contains(refusal({}, "send_elsewhere"), "an address other than the simulator's"));
  CHECK(contains(refusal({.directory = dir.path()}, "lock_twice"), "blocks in a system call"));
  CHECK(contains(refusal({.max_computation = 300ms}, "loop_beside_thread"), "one of its threads loops"));
  CHECK(contains(refusal({.program = script("while :; do /bin/true; done")}), "one program after another"));
}

TEST_CASE_FIXTURE(fixture, "a replica's daemon does not outlive the cluster") {
  for (const bool virtual_time : {true, false}) {
    {
      probe_cluster cluster(guard, {.virtual_time = virtual_time, .directory = dir.path()});
      cluster.ask("daemonize");
      CHECK(!is_unlocked());
    }
    CHECK(eventually([&] { return is_unlocked(); }));
  }
}

TEST_CASE_FIXTURE(fixture, "a replica's daemon does not outlive a simulator that gets SIGKILL") {
  const temp_directory scratch;
  const pid_t simulator = fork();
  if (simulator == 0) {
    setenv("TMPDIR", scratch.path().c_str(), 1);
    const sim::watchdog own_guard;
    probe_cluster cluster(own_guard, {.directory = dir.path()});
    cluster.ask("daemonize");
    raise(is_unlocked() ? SIGABRT : SIGKILL);
  }
  int status = 0;
  waitpid(simulator, &status, 0);
  CHECK(WTERMSIG(status) == SIGKILL);
  CHECK(eventually([&] { return is_unlocked(); }));
}

} // namespace troupe::test::process_cluster_test
