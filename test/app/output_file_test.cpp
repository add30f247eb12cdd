// No output of a tool replaces an input, or is more readable than its source.

#include "test/app/sim_support.hpp"
#include "test/support/skip.hpp"

#include <doctest/doctest.h>

namespace troupe::test::output_file_test {

namespace {

namespace fs = std::filesystem;

struct workspace : temp_directory {
  process_result run(const std::string& command) const { return run_printed(*this, "umask 022; " + command); }
  bool is_private(const std::string& name) const {
    REQUIRE_MESSAGE(fs::file_size(*this / name) > 0, name);
    return (fs::status(*this / name).permissions() & (fs::perms::group_all | fs::perms::others_all)) ==
           fs::perms::none;
  }
};

const std::string drill = "start 3 replicas\nput x=secret\nget x\n";

} // namespace

TEST_CASE_FIXTURE(workspace, "no output replaces the replica, the protocol file or any other input") {
  const auto replica = file_contents(TROUPE_TEST_DIR "/app/replicas/minimal.py");
  for (const std::string command :
       {"troupe-sim --replica ./mine.py simple-1 --html mine.py",
        "troupe-sim --replica ./mine.py simple-1 --trace link",
        "troupe-sim --replica ./mine.py simple-1 --json - >> mine.py",
        "troupe-sim --replica ./mine.py simple-1 --protocol p.json --json p.json",
        "troupe-sim chaos --replica ./mine.py --runs 1 --history mine.py",
        "troupe-sim chaos --replica ./mine.py --runs 1 --protocol p.json --html p.json",
        "troupe-sim diagnose --replica ./mine.py --json link", "troupe-sim drill - < saves.txt",
        "troupe-trace show saves.txt >> saves.txt"}) {
    CAPTURE(command);
    fs::permissions(write("mine.py", replica), fs::perms::owner_all);
    REQUIRE(run("ln -f mine.py link").status == 0);
    write("p.json", "{}");
    write("saves.txt", drill + "save saves.txt\n");
    const auto result = run(command);
    CHECK(result.status == 2);
    CHECK_MESSAGE(contains(result.err, "would overwrite an input file"), result.err);
    CHECK((file_contents(*this / "mine.py") == replica));
    CHECK(file_contents(*this / "p.json") == "{}");
    CHECK(file_contents(*this / "saves.txt") == drill + "save saves.txt\n");
  }
}

TEST_CASE_FIXTURE(workspace, "a command fails if its output reports an error only when it is closed") {
  if (run("strace -o /dev/null true").status != 0)
    return skip_test("strace cannot trace a program");
  REQUIRE(run("troupe-sim simple-1 --seed 1 --trace run.jsonl").status == 0);
  for (const std::string command :
       {"troupe-sim simple-1 --seed 1 --trace out", "troupe-sim simple-1 --seed 1 --json out",
        "troupe-trace html run.jsonl -o out", "troupe-trace show run.jsonl > out"}) {
    CAPTURE(command);
    write("out", "");
    const auto result = run("ASAN_OPTIONS=detect_leaks=0 strace -fqo /dev/null -P \"$(pwd -P)/out\" "
                            "--trace=close --inject=close:error=EIO " +
                            command);
    CHECK(result.status == 2);
    CHECK_MESSAGE(contains(result.err, "Input/output error"), result.err);
  }
}

TEST_CASE_FIXTURE(workspace, "the report of a failure replaces neither an input nor its own trace") {
  fs::create_directory(*this / "troupe-failures");
  write("troupe-failures/simple-1-1.jsonl", "{}");
  CHECK(run("troupe-sim --replica /bin/false simple-1 --seed 1 --protocol troupe-failures/simple-1-1.jsonl")
            .status == 1);
  CHECK((file_contents(*this / "troupe-failures/simple-1-1.jsonl") == "{}"));
  CHECK(run("failing_chaos --seed 4 --runs 1 --for 1 --trace t.html").status == 1);
  CHECK(file_contents(*this / "t.html").starts_with(R"({"event":"header")"));
}

TEST_CASE_FIXTURE(workspace, "pages, exports and reports are private if their source is") {
  write("d.txt", drill);
  REQUIRE(run("troupe-sim drill d.txt --trace t && troupe-trace export --to history t -o h").status == 0);
  for (const std::string mode : {"644", "640", "600"})
    for (const std::string before : {"rm -f out", "echo old > out; chmod 644 out"})
      for (const std::string command :
           {"troupe-trace html t -o out", "troupe-trace html - -o out < t",
            "troupe-trace export --to perfetto t -o out", "troupe-trace export --to history t -o out",
            "troupe-trace export --to history t > out", "troupe-check history h --json out",
            "troupe-sim drill d.txt --html out", "troupe-sim play d.txt --export out"}) {
        INFO(mode, ": ", before, "; ", command);
        REQUIRE(run("chmod " + mode + " d.txt t h; " + before + "; " + command).status == 0);
        CHECK(is_private("out") == (mode != "644"));
      }
}

TEST_CASE_FIXTURE(workspace, "the page of a failed run is as private as its trace, or as the replica") {
  CHECK(run("failing_chaos --seed 4 --runs 2 --for 1 --trace t.jsonl").status == 1);
  CHECK(is_private("t-4.jsonl"));
  CHECK(is_private("t-4.html"));
  fs::permissions(write("mine", "#!/bin/sh\necho secret\n"), fs::perms::owner_all);
  CHECK(run("troupe-sim --replica ./mine simple-1 --seed 1").status == 1);
  for (const std::string extension : {"html", "jsonl", "log"})
    CHECK(is_private("troupe-failures/simple-1-1." + extension));
}

TEST_CASE_FIXTURE(workspace, "a diagnosis that quotes a private source file is private") {
  write("raft.py", file_contents(TROUPE_TEST_DIR "/../docs/examples/flaky/replica.py"));
  write("mine", "#!/bin/sh\nexec /usr/bin/python3 raft.py \"$@\"\n");
  CHECK(run("chmod 755 mine; chmod 600 raft.py; "
            "troupe-sim diagnose --replica ./mine --seed 1 --only long-old-log --json report")
            .status == 1);
  CHECK(contains(file_contents(*this / "report"), "stored[self.majority]"));
  CHECK(is_private("report"));
  CHECK(is_private("troupe-failures/index.html"));
}

TEST_CASE_FIXTURE(workspace, "a page may have the name of its drill, and may go to a named pipe") {
  write("d.txt", drill);
  CHECK(run("troupe-sim drill d.txt --html d").status == 0);
  CHECK(
      run("mkfifo pipe; cat pipe > copy & troupe-sim drill d.txt --html pipe && wait && cmp d copy").status ==
      0);
}

} // namespace troupe::test::output_file_test
