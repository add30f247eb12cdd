// End-to-end tests of `troupe-sim drill`.

#include "actors/system/file_descriptor.hpp"
#include "actors/trace/decisions.hpp"
#include "test/app/sim_support.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <filesystem>
#include <sstream>
#include <sys/stat.h>
#include <termios.h>

namespace troupe::test::drill_command_test {

namespace {

process_result run_drill_command(const temp_directory& dir, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "drill");
  return simulator(dir, arguments).finish();
}

/// Expects exit status 2 and a one-line error.
void expect_rejected(const temp_directory& dir, const std::vector<std::string>& arguments,
                     const std::string& expected_error) {
  CAPTURE(expected_error);
  const auto result = run_drill_command(dir, arguments);
  CHECK(result.status == 2);
  CHECK(result.out.empty());
  CHECK(result.err.find(expected_error) != result.err.npos);
  CHECK(std::count(result.err.begin(), result.err.end(), '\n') == 1);
}

const std::string good = "# All is well\nstart 3 replicas\nelect 1\ndeliver all\nexpect commit 1: 1\n";
const std::string bad = "# All is not well\nstart 3 replicas\nelect 1\nexpect commit 1: 1\n";

} // namespace

TEST_CASE("a drill or a unit test of the core expects each act of a decision, and each reason") {
  std::string checks; // the words of all lines that expect a decision, each between two spaces
  for (const auto* const folder : {TROUPE_TEST_DIR "/drills", TROUPE_TEST_DIR "/protocol/raft"})
    for (const auto& file : std::filesystem::directory_iterator(folder)) {
      std::istringstream lines(file_contents(file.path()));
      for (std::string line; std::getline(lines, line);)
        if (line.starts_with("expect decision ") || contains(line, "act::") || contains(line, "because::"))
          checks += line + ' ';
    }
  std::ranges::replace_if(
      checks, [](unsigned char letter) { return std::isalpha(letter) == 0 && letter != '_'; }, ' ');
  for (const auto& names : {trace::act_names(), trace::reason_names()})
    for (const auto name : names)
      CHECK_MESSAGE(contains(checks, ' ' + std::string(name) + ' '), name);
}

TEST_CASE("troupe-sim drill: prints one line per passing drill") {
  const temp_directory dir;
  const auto result = run_drill_command(dir, {dir.write("good.txt", good), dir.write("too.txt", good)});
  CHECK(result.status == 0);
  CHECK(result.out == "ok      good: All is well\nok      too: All is well\n");
  CHECK(result.err.empty());
}

TEST_CASE("troupe-sim drill: continues after a failed drill") {
  const temp_directory dir;
  const auto path = dir.write("bad.txt", bad);
  const auto result = run_drill_command(dir, {path, dir.write("good.txt", good)});
  CHECK(result.status == 1);
  CHECK(result.out.find("FAILED  bad: All is not well\n" + path +
                        ":4: expect commit 1: 1\n  expected: commit of 1: 1\n  actual:   commit of 1: 0\n") ==
        0);
  CHECK(result.out.find("ok      good: All is well\n") != result.out.npos);
}

TEST_CASE("troupe-sim drill: --verbose prints statements, messages and role changes") {
  const temp_directory dir;
  const auto result = run_drill_command(dir, {"--verbose", dir.write("good.txt", good)});
  CHECK(result.status == 0);
  CHECK(result.out.find("3: elect 1\n") != result.out.npos);
  CHECK(result.out.find("1 -> 2  append_request term 1 sequence 1 ") != result.out.npos);
  CHECK(result.out.find("1: term 1: became leader\n") != result.out.npos);
  CHECK(result.out.find("3: term 1: the leader is 1\n") != result.out.npos); // the drill's numbering
  CHECK(result.out.find("good.txt:\n") == result.out.npos);
}

TEST_CASE("troupe-sim drill: labels the output of multiple files and reads standard input") {
  const temp_directory dir;
  const auto first = dir.write("good.txt", good);
  const auto second = dir.write("too.txt", good);
  const auto result = run_drill_command(dir, {"--verbose", first, second});
  CHECK(result.status == 0);
  CHECK(result.out.starts_with(first + ":\n3: elect 1\n"));
  CHECK(result.out.find("\n" + second + ":\n3: elect 1\n") != result.out.npos);
  const auto from_stdin = troupe::test::run_process(dir, {TROUPE_SIM, "drill", "-"}, {.in = "good.txt"});
  CHECK(from_stdin.status == 0);
  CHECK(from_stdin.out.ends_with(
      "2 voters, a majority, have voted for it (section 5.2).\nok      -: All is well\n"));
}

TEST_CASE("troupe-sim drill: rejects bad input before running any drill") {
  const temp_directory dir;
  const auto valid = dir.write("good.txt", good);
  const auto typo = dir.write("typo.txt", "start 3 replicas\nelekt 1\n");
  expect_rejected(dir, {valid, typo}, typo + ":2: unknown statement \"elekt\"");
  const auto empty = dir.write("empty.txt", "");
  expect_rejected(dir, {empty}, empty + ":1: missing");
  const auto binary = dir.write("binary.txt", std::string("\x7f"
                                                          "ELF\x02\0\0",
                                                          7));
  expect_rejected(dir, {binary}, binary + ":1: invalid byte 0x7f in column 1");
  expect_rejected(dir, {dir / "nothing.txt"}, "nothing.txt: No such file or directory");
  expect_rejected(dir, {dir.path()}, "Is a directory");
  expect_rejected(dir, {}, "file");
  expect_rejected(dir, {"--loud", valid}, "--loud");
  const auto large = dir.write("large.txt", std::string((1 << 20) + 1, '\n'));
  expect_rejected(dir, {large}, "exceeds 1 MiB, the limit for a drill");
}

TEST_CASE("troupe-sim drill: runs each line of a pipe as it arrives, and stops at a failure") {
  const temp_directory dir;
  REQUIRE(::mkfifo((dir / "in").c_str(), 0600) == 0);
  std::fstream input(dir / "in");
  process drill({TROUPE_SIM, "drill", "-"}, dir.path(), {.in = "in"});
  input << "start 3 replicas\nput x=1\n" << std::flush;
  drill.await_output("answers put x=1: ok");
  input << "crash leader\nget x\n" << std::flush;
  drill.await_output("answers get x: ok 1");
  CHECK(contains(drill.out(), " is down\n"));
  CHECK(contains(drill.out(), " becomes the leader of term 2: "));
  input << "crash leader\nput x=2\nheal\n\nundo\ncrash leader\n" << std::flush;
  CHECK(drill.wait() == 1);
  CHECK(contains(drill.out(), "put x=2: no reply within 10 s"));
  CHECK(contains(drill.out(), "-:10: crash leader\n  expected: a leader"));
  CHECK(run_process(dir, {TROUPE_SIM, "drill", "-"}, {.in = "/dev/zero"}).status == 2);
}

TEST_CASE("troupe-sim drill: a value that ends with a space is not called missing") {
  const temp_directory dir;
  dir.write("in", "start 3 replicas\nput x=\"a \"\nget x\nget y\n");
  const auto out = run_process(dir, {TROUPE_SIM, "drill", "-"}, {.in = "in"}).out;
  CHECK_MESSAGE(contains(out, "get x: ok \"a \"\n"), out);
  CHECK(contains(out, "get y: ok (no value)\n"));
}

TEST_CASE("troupe-sim play: an export names the line that fails, and spares its input") {
  const temp_directory dir;
  const auto path = dir.write("bad.txt", bad);
  const auto failed = simulator(dir, {"play", "--export", "page.html", path}).finish();
  CHECK(failed.status == 2);
  CHECK(contains(failed.err, "bad.txt:4: expect commit 1: 1"));
  CHECK(simulator(dir, {"play", "--export", path, dir.write("bad.txt", good)}).finish().status == 2);
  CHECK(file_contents(path) == good);
}

TEST_CASE("troupe-sim drill: at a prompt, a mistake changes nothing, and the saved drill passes") {
  const temp_directory dir;
  const file_descriptor terminal(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  REQUIRE(::unlockpt(terminal.get()) == 0);
  process drill({TROUPE_SIM, "drill", "-"}, dir.path(), {.in = ::ptsname(terminal.get())});
  drill.await_output("drill> ");
#ifdef TROUPE_HAS_LIBEDIT
  const std::string get_y = "\x1B[A\x7Fy"; // Up, and Backspace
#else
  const std::string get_y = "get y";
#endif
  const std::string lines =
      "undo\nstate\nhelp\nstart 3 replicas\nlog leader: 1\ncommit 1: 5\nset replication all\nput "
      "x=1\nelekt\ncrash 3\ncrash 2 3\nput x=2\nundo\nget x\n" +
      get_y +
      "\nsave no/file\nsave "
      "saved.txt\nstate\nquit\n";
  REQUIRE(::write(terminal.get(), lines.data(), lines.size()) == std::ssize(lines));
  CHECK(drill.wait() == 0);
  for (const auto* part :
       {"nothing to undo", "save FILE", "no leader yet", "cannot be committed", "unknown statement",
        "it is down", "get x: ok 1", "get y: ok (no value)", "no/file: No such file", "  3: down"})
    CHECK_MESSAGE(contains(drill.out(), part), drill.out());
  const auto saved = file_contents(dir / "saved.txt");
  CHECK(contains(saved, "\nstart 3 replicas\nset replication all\nput x=1\ncrash 3\nget x\nget y\n\n"));
  CHECK(saved.ends_with("expect reply you: ok \"\"\n"));
  CHECK(run_drill_command(dir, {"saved.txt"}).status == 0);
}

#ifdef TROUPE_HAS_LIBEDIT
TEST_CASE("troupe-sim drill: at a prompt, Left moves by characters, Ctrl-C drops a line, and Ctrl-D ends") {
  const temp_directory dir;
  const file_descriptor terminal(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  REQUIRE(::unlockpt(terminal.get()) == 0);
  process drill({TROUPE_SIM, "drill", "-"}, dir.path(), {.in = ::ptsname(terminal.get())});
  drill.await_output("drill> ");
  const std::string keys =
      "start 3 replicas\ncrash 1\x03put x=1 # \xC3\xBCz\x1B[D\x1B[D-\nsave saved.txt\n\x04";
  REQUIRE(::write(terminal.get(), keys.data(), keys.size()) == std::ssize(keys));
  CHECK(drill.wait() == 0);
  CHECK(contains(drill.out(), "Ctrl-D ends the drill"));
  CHECK(contains(file_contents(dir / "saved.txt"), "start 3 replicas\nput x=1 # -\xC3\xBCz\n"));
}

TEST_CASE("troupe-sim drill: at a prompt, a tab separates words") {
  const temp_directory dir;
  const file_descriptor terminal(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  REQUIRE(::unlockpt(terminal.get()) == 0);
  process drill({TROUPE_SIM, "drill", "-"}, dir.path(), {.in = ::ptsname(terminal.get())});
  drill.await_output("drill> ");
  const std::string keys = "start 3 replicas\nlog 1: 1\t1\t2\nsave saved.txt\n\x04";
  REQUIRE(::write(terminal.get(), keys.data(), keys.size()) == std::ssize(keys));
  CHECK(drill.wait() == 0);
  CHECK(contains(file_contents(dir / "saved.txt"), "expect log 1: 1 1 2\n"));
}

TEST_CASE("troupe-sim drill: at a prompt, Ctrl-Z restores the terminal, and the line goes on after fg") {
  const temp_directory dir;
  const file_descriptor terminal(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC));
  REQUIRE(::unlockpt(terminal.get()) == 0);
  const auto type = [&](std::string_view keys) {
    REQUIRE(::write(terminal.get(), keys.data(), keys.size()) == std::ssize(keys));
  };
  const auto reads_whole_lines = [&] {
    termios mode{};
    REQUIRE(::tcgetattr(terminal.get(), &mode) == 0);
    return (mode.c_lflag & ICANON) != 0;
  };
  process shell({"/usr/bin/setsid", "--ctty", "/bin/sh", "-c",
                 R"(exec 2<&0; set -m; "$0" drill -; echo stopped; read -r _; fg)", TROUPE_SIM},
                dir.path(), {.in = ::ptsname(terminal.get())});
  shell.await_output("drill> ");
  type("start 3 replicas\nput x=");
  shell.await_output("drill> put x=");
  type("\x1A");
  shell.await_output("stopped");
  REQUIRE(reads_whole_lines());
  type("\n");
  REQUIRE(eventually([&] { return !reads_whole_lines(); }));
  type("2\x1B[D1\nsave saved.txt\n\x04"); // with Left
  CHECK(shell.wait() == 0);
  CHECK(contains(file_contents(dir / "saved.txt"), "\nput x=12\n"));
}
#endif

} // namespace troupe::test::drill_command_test
