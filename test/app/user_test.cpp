// What a user learns from the test cases of user_tests.cpp, and from the traces of replicas and drills.

#include "test/app/sim_support.hpp"
#include "test/support/replica_processes.hpp"
#include "test/support/sanitizers.hpp"
#include "test/support/skip.hpp"

#include <doctest/doctest.h>

#include <csignal>
#include <map>

namespace troupe::test::user_test {

namespace {

struct user_directory : temp_directory {
  /// Runs a shell command, and returns both its outputs.
  std::string run(const std::string& command, int status, const std::vector<std::string>& parts = {}) const {
    const auto result = run_printed(*this, "ulimit -c 0; " + command + "; exit $?");
    auto output = result.out + result.err;
    INFO(command, ": ", output);
    CHECK(result.status == status);
    for (const auto& part : parts)
      CHECK_MESSAGE(contains(output, part), part);
    return output;
  }
};

std::string rest_of_line(const std::string& text, const std::string& label) {
  REQUIRE(contains(text, label));
  const auto begin = text.find(label) + label.size();
  return text.substr(begin, text.find('\n', begin) - begin);
}

} // namespace

TEST_CASE_FIXTURE(user_directory,
                  "user: a failed check prints its values, and the commands that lead to its page") {
  const auto output =
      run("user_tests -tc='wrong*'", 1, {"blue == red", "[0000, 0001, 0002] == []", "seed 1"});
  CHECK_MESSAGE(!contains(output, "{?}"), output);
  run(rest_of_line(run(rest_of_line(output, "to trace it: "), 1), "to see its trace: "), 0);
  run("troupe-check trace traces/*", 1, {"failed check: user_tests.cpp:", "blue == red"});
}

TEST_CASE_FIXTURE(user_directory, "user: a trace has what verify finds, and each cluster has its own") {
  for (int round = 0; round < 2; ++round)
    run("TROUPE_TRACE_DIR=a/b user_tests -tc=forgets", 1, {"complete snapshots", "seed 7"});
  for (const std::string name : {"forgets-seed7", "forgets-seed7-2"})
    run("troupe-check trace a/b/" + name + ".jsonl", 1, {"complete snapshots"});
}

TEST_CASE_FIXTURE(user_directory,
                  "user: a correct run is no violation, whatever its bytes or commands mean") {
  run("TROUPE_TRACE_DIR=. user_tests -tc='bytes,own meaning'", 0);
  run("troupe-check trace bytes*", 0, {"13 client operations"});
  run("troupe-trace export --to history bytes* | troupe-check history -", 0);
  run(R"(sed '/send_reply/s/x81/x80/' bytes* | troupe-check trace -)", 1, {"not linearizable"});
  run("troupe-check trace own*", 2, {"custom state machine"});
}

TEST_CASE_FIXTURE(user_directory,
                  "user: a state machine's crash leaves the seed, the command and the trace") {
  const std::string crash = R"(the state machine has crashed at the command ABORT now\x80)";
  run("user_tests -tc=crashes", 134, {crash, "seed 7", "-tc=crashes", "test case CRASHED"});
  run("TROUPE_TRACE_DIR=t user_tests -tc='chaos crashes'", 134, {crash, ".seed = 7"});
  run("troupe-check trace t/*", 1, {crash});
}

TEST_CASE_FIXTURE(user_directory,
                  "user: a signal that ends a hanging test leaves the seed, the command and the trace") {
  if (has_thread_sanitizer)
    return skip_test("ThreadSanitizer defers signal handlers");
  const auto stopped_by = [](int number) {
    return "env --default-signal STOP_SIGNAL=" + std::to_string(number);
  };
  const auto report = [](const std::string& name) {
    return "the state machine has been interrupted by SIG" + name + " at the command HANG now";
  };
  for (const auto& [number, name] : std::map<int, std::string>{{SIGTERM, "TERM"},
                                                               {SIGINT, "INT"},
                                                               {SIGHUP, "HUP"},
                                                               {SIGQUIT, "QUIT"},
                                                               {SIGALRM, "ALRM"},
                                                               {SIGXCPU, "XCPU"}})
    for (const std::string test : {"hangs", "another thread hangs"}) {
      run("rm -rf t; " + stopped_by(number) + " TROUPE_TRACE_DIR=t user_tests -tc='" + test + "'",
          128 + number, {report(name), "seed 7"});
      run("troupe-check trace t/*", 1, {report(name)});
    }
  run(stopped_by(SIGTERM) + " user_tests -tc='chaos hangs'", 128 + SIGTERM,
      {report("TERM"), ".seed = 7", "test case CRASHED"});
  run(stopped_by(SIGTERM) + " user_tests -tc='board hangs'", 128 + SIGTERM,
      {"at the command post\n", R"({data: "now", term: 1, type: "hang"})"});
}

TEST_CASE_FIXTURE(user_directory, "user: a hanging test prints its seed before SIGKILL can end it") {
  process test({(std::filesystem::path(TROUPE_SIM).parent_path() / "user_tests").string(), "-tc=chaos hangs"},
               path());
  CHECK(
      eventually([&] { return contains(test.err(), "still running after 10 s\n  replay with .seed = 7"); }));
}

TEST_CASE_FIXTURE(user_directory, "user: neither a cluster nor a chaos run with one job starts a thread") {
  run("user_tests -tc='no thread'", 0, {"1 passed"});
}

TEST_CASE_FIXTURE(user_directory, "user: the signal handlers of a test keep working, and stay") {
  const auto output = run("env --default-signal user_tests -tc='own handlers'", 0, {"1 passed"});
  for (const char* const name : {"SIGHUP", "SIGINT", "SIGQUIT"})
    CHECK_MESSAGE(!contains(output, name), output);
}

TEST_CASE_FIXTURE(user_directory, "user: the tools show typed commands by name, and find them") {
  run("TROUPE_TRACE_DIR=. user_tests -tc='shop,board,documents as values'", 0);
  const std::string tea = R"(command=stock{count: 1, item: "tea"})", look = R"(command=look{item: "milk"})";
  const auto all = run("troupe-trace show --whole shop*", 0, {tea, look, "result=error(sold_out)"});
  CHECK(!contains(all, "\\x"));
  CHECK(!contains(all, "\\u"));
  CHECK(!contains(run("troupe-trace show --whole --type look shop*", 0, {look}), tea));
  CHECK(
      !contains(run("troupe-trace show --whole --key tea shop*", 0, {tea, "result=error(sold_out)"}), look));
  run(R"(troupe-trace show --whole --key '<b>"jam"' shop*)", 0, {"price: 5"});
  run("troupe-trace show --key item shop*", 1, {"none of the"});
  const auto sent = rest_of_line(run("troupe-trace show --key milk shop*", 0), "MID=");
  run("troupe-trace explain " + sent.substr(0, sent.find('}')) + " shop*", 0,
      {R"(its command: look{item: "milk"})", "its reply: {count: 0, price: "});
  run("troupe-trace stats board*", 0, {R"(its command: post{data: "xxx)"});

  run("troupe-trace show --whole --key news board*", 0, {R"(... (100000 bytes), term: 77, type: "news"})"});
  run("troupe-trace show --term 77 board*", 1);
  run("troupe-trace show --type news board*", 1);
  for (const std::string name : {"shop", "board"})
    run("troupe-check trace " + name + "*", 2, {"no Raft invariant violated", "custom state machine"});
  run("troupe-check trace documents*", 2, {"unknown"}); // and no violation
  // The replicas commit values that differ only in what the trace omits.
  run(R"(sed '/"replica":"0001".*"type":"committed"/s/"abridged":"/&9/' board* | troupe-check trace -)", 1,
      {"violation"});
}

TEST_CASE_FIXTURE(user_directory, "user: the crash of a typed state machine leaves the command's fields") {
  const std::string fields = R"({data: "now", term: 1, type: "abort"})";
  run("TROUPE_TRACE_DIR=t user_tests -tc='board crashes'", 134, {"crashed at the command post\n", fields});
  run("troupe-check trace t/*", 1, {"crashed at the command post" + fields});
}

TEST_CASE_FIXTURE(user_directory, "user: a chaos run that breaks the user's invariant is shrunk and traced") {
  run("TROUPE_TRACE_DIR=t user_tests -tc=invariant", 1,
      {"custom invariant: after ADD", "too many", "t/invariant-seed1-2.jsonl"});
  CHECK(run("user_tests -tc=invariant | grep -c '^  [fr][0-9]* at '", 0) == "2\n");
  run("troupe-check trace t/invariant-seed1-2.jsonl", 1, {"too many"});
}

TEST_CASE_FIXTURE(user_directory, "user: what verify finds much later leads to its command") {
  run("TROUPE_TRACE_DIR=. user_tests -tc='late verify,forgets'", 1);
  CHECK(rest_of_line(run("troupe-check trace late*", 1, {"too many"}), "->C000 ok MID=").ends_with("-5"));
  CHECK(rest_of_line(run("troupe-check trace forgets*", 1, {"complete snapshots"}), "->C000 ok MID=")
            .ends_with("-2"));
}

TEST_CASE_FIXTURE(user_directory, "user: the keys that a store begins with are no violation") {
  run("TROUPE_TRACE_DIR=. user_tests -tc='initial keys'", 0);
  run("troupe-check trace initial*", 2, {"began with keys"});
  run("troupe-trace export --to history initial*", 2, {"began with keys"});
}

TEST_CASE_FIXTURE(user_directory, "user: a trace that cannot be written gets one error") {
  write("file", "start 1 replica\n");
  run("TROUPE_TRACE_DIR=file/t user_tests -tc=fixture", 1, {"TROUPE_TRACE_DIR: file/t: Not a directory"});
  CHECK(run("troupe-sim drill file --html file/t", 2) == "troupe-sim: file/t: Not a directory\n");
  CHECK(run("TROUPE_TRACE=file/t troupe-replica 9 0001", 2) ==
        "troupe-replica: file/t.0001: Not a directory\n");
}

TEST_CASE_FIXTURE(user_directory, "user: a drill's trace has a violation only if the drill expects one") {
  for (const auto& file : std::filesystem::directory_iterator(TROUPE_TEST_DIR "/drills")) {
    REQUIRE(run_process(*this, {TROUPE_SIM, "drill", file.path(), "--trace", "t"}).status == 0);
    const auto checked = run_process(*this, {TROUPE_CHECK, "trace", "t"});
    INFO(file.path().string(), ": ", checked.out, checked.err);
    CHECK(checked.status <= 2);
    CHECK((checked.status == 1) == contains(file_contents(file.path()), "\nexpect violation"));
  }
  write("wrong.txt", "start 3 replicas\nexpect leader 2\n");
  run("troupe-sim drill wrong.txt --trace t", 1);
  run("troupe-check trace t", 1, {"line 2: expected leader 2"});
  write(
      "gap.txt",
      "start 1 replica\nlog 1: 1\nentry 1 of term 1: client A puts x=1\ncommit 1: 1\nsnapshot 1: 1\nget x\n");
  run("troupe-sim drill gap.txt --trace t", 0);
  run("troupe-trace export --to history t", 2, {"the history is incomplete"});
  write("torn", R"({"event":"hea)");
  run("troupe-trace stats t torn", 0, {"torn: ends within its header"});
}

TEST_CASE_FIXTURE(user_directory, "user: no replica erases an earlier trace, and their runs are told apart") {
  const sim::watchdog guard;
  replica_processes::config setup{
      .executable = TROUPE_REPLICA, .replicas = 1, .options = {"--trace", *this / "t"}};
  std::string files = "t t.2";
  SUBCASE("with the option") {}
  SUBCASE("with the variable") {
    setup.executable =
        write("replica", "#!/bin/sh\nTROUPE_TRACE='" + *this / "t" + "' exec '" TROUPE_REPLICA "' \"$@\"\n");
    std::filesystem::permissions(setup.executable, std::filesystem::perms::owner_all);
    setup.options.clear();
    files = "t";
  }
  for (int round = 0; round < 2; ++round) {
    replica_processes cluster(setup, guard);
    REQUIRE(eventually([&] {
      cluster.poll(0, [](const auto&) {});
      return !cluster.connected().empty();
    }));
    cluster.kill({{0}});
  }
  run("troupe-check trace " + files, 3, {"\n  2 ", "the files are of 2 runs: choose one with --run"});
  const auto header = run("head -q -n 1 t* | head -n 1", 0);
  CHECK(contains(header, R"("clock":")" + file_contents("/proc/sys/kernel/random/boot_id").substr(0, 36)));
  CHECK_FALSE(contains(run("troupe-check trace " + files, 3), "unknown"));
  run("troupe-trace stats --run 2 " + files, 0, {".2: "});
  run("troupe-trace stats --run 3 " + files, 2, {"--run 3: the files are of 2 runs"});
}

TEST_CASE_FIXTURE(user_directory, "user: the runs before and after a reboot are listed with their dates") {
  const auto header = [](const std::string& clock, const std::string& uptime_s, const std::string& date_s) {
    return R"({"event":"header","format":4,"mode":"real","replica":"0000","clock":")" + clock +
           R"(","began":)" + uptime_s + R"(000000000,"date":)" + date_s + "000}\n";
  };
  write("t.0000", header("first", "900", "1700000000"));
  write("t.0000.2", header("second", "20", "1700086400"));
  run("troupe-check trace t", 3, {"  1  2023-11-14 22:13:20 ", "t.0000\n  2  2023-11-15 22:13:20 "});
}

TEST_CASE_FIXTURE(user_directory, "user: a run with too few messages names the policy that passes it") {
  write("busy.json", R"({"lifetime": 30, "replicas": 5, "requests": 1500, "mix": 0.2})");
  run("troupe-sim busy.json --seed 1 --trace t", 1, {"fewer than", "TROUPE_REPLICATION=all"});
  run("TROUPE_REPLICATION=all troupe-sim busy.json --seed 1 --trace t", 0);
  run("head -n 1 t", 0, {"troupe-sim --replication all busy.json --seed 1"});
  run("troupe-sim chaos --replication all --seed 1 --runs 20", 0);
  run("TROUPE_REPLICATION=most troupe-replica 9 0001", 2, {"expected quorum or all"});
}

} // namespace troupe::test::user_test
