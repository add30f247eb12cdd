// End-to-end tests of troupe-check's output and exit status.

#include "test/app/sim_support.hpp"

#include <array>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <unistd.h>

namespace troupe::test::check_test {

namespace {

/// Runs troupe-check in the directory, with `input` as its standard input.
process_result check(const temp_directory& dir, std::vector<std::string> arguments,
                     const std::string& input = "") {
  dir.write("in", input);
  arguments.insert(arguments.begin(), TROUPE_CHECK);
  return run_process(dir, arguments, {.in = "in"});
}

constexpr const char* good_history = R"({"op":"put","key":"k","value":"a","call":1,"done":2,"end":"ok"}
{"op":"get","key":"k","call":3,"done":4,"end":"ok","result":"a"}
)";

constexpr const char* bad_history = R"({:process 0, :type :invoke, :f :get, :key "k"}
{:process 0, :type :ok, :f :get, :key "k", :value "a"}
)";

/// Two concurrent cas operations for each pair of five values: a huge search space with no linearization.
std::string hard_history() {
  std::ostringstream text;
  text << R"({"op":"put","key":"k","value":"0","call":1,"done":2,"end":"ok"})"
       << "\n";
  for (int i = 0; i < 50; ++i)
    if (i / 5 % 5 != i % 5)
      text << R"({"op":"cas","key":"k","expected":")" << i / 5 % 5 << R"(","value":")" << i % 5
           << R"(","call":)" << 3 + i << R"(,"done":)" << 100 + i << R"(,"end":"ok"})"
           << "\n";
  text << R"({"op":"get","key":"k","call":200,"done":201,"end":"ok","result":"1"})"
       << "\n";
  return text.str();
}

} // namespace

TEST_SUITE_BEGIN("troupe-check history");

TEST_CASE("a register can have an initial value, and an early read of one gets a hint") {
  const temp_directory dir;
  const std::string read = "{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value 0}\n";
  const std::string write =
      "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n";
  CHECK(contains(check(dir, {"history", "-"}, read + write).out, "--initial-value '0'"));
  CHECK_FALSE(contains(check(dir, {"history", "-"}, write + read).out, "--initial-value"));
  CHECK(check(dir, {"history", "--initial-value", "0", "-"}, read + write).status == 0);
  CHECK(check(dir, {"history", "--initial-value", "0", "-"}, write + read).status == 1);
  CHECK(check(dir, {"history", "--initial-value", "2", "-"}, read + write).status == 1);
}

TEST_CASE("a read of a failed write's value shows that write, and gets no hint that would hide it") {
  const temp_directory dir;
  const auto report = [&](const std::string& writes) {
    const auto result = check(dir, {"history", "-"},
                              writes + R"({"op":"get","key":"k","call":8,"done":9,"end":"ok","result":"2"})");
    CHECK(result.status == 1);
    CHECK_FALSE(contains(result.out, "--initial-value"));
    return result.out;
  };
  const auto write = [](const std::string& fields, int at) {
    return fmt::format("{{\"key\":\"k\",{},\"call\":{},\"done\":{}}}\n", fields, at, at + 1);
  };
  const std::string refused = R"("op":"put","value":"2","end":"refused")";
  CHECK(contains(report(write(refused, 1)), R"(put "2", refused)"));
  CHECK(contains(report(write(refused, 8)), R"(put "2", refused)"));
  CHECK(contains(report(write(R"("op":"append","value":"2","end":"refused")", 1)), R"(append "2", refused)"));
  CHECK(contains(report(write(R"("op":"cas","expected":"1","value":"2","end":"ok","applied":false)", 1)),
                 R"(cas "1" -> "2", not applied)"));
  const auto overwritten =
      write(R"("op":"put","value":"2","end":"ok")", 2) + write(R"("op":"put","value":"3","end":"ok")", 4);
  CHECK(contains(report(overwritten + write(refused, 6)), "refused"));
  CHECK_FALSE(contains(report(write(refused, 0) + overwritten), "refused"));
}

TEST_CASE("the hint for an initial value is given only if it helps, and can be pasted into a shell") {
  const temp_directory dir;
  const auto get = [](const std::string& key, const std::string& result, int at) {
    return fmt::format(R"({{"op":"get","key":"{}","call":{},"done":{},"end":"ok","result":"{}"}})"
                       "\n",
                       key, at, at + 1, result);
  };
  for (const auto& history : {get("k", "", 1) + get("k", "2", 3), get("a", "1", 1) + get("b", "2", 3)})
    CHECK_FALSE(contains(check(dir, {"history", "-"}, history).out, "--initial-value"));
  const std::string other_failure = R"({"op":"put","key":"k","value":"3","call":1,"done":2,"end":"refused"})";
  for (const std::string value : {"-1", "it's $HOME", "[1, 2]", "--json"}) {
    const auto out = check(dir, {"history", "-"}, get("k", value, 3) + other_failure).out;
    const auto option = out.substr(out.find("--initial-value"));
    CHECK_MESSAGE(run_process(dir, {"/bin/sh", "-c", "'" TROUPE_CHECK "' history in " + option}).status == 0,
                  option);
  }
}

TEST_CASE("a history in which nothing succeeded does not pass") {
  const temp_directory dir;
  for (const std::string call : {":f :write :value 1}\n", ":f :txn :value [[:append :x 1]]}\n"})
    for (const std::string end : {":ok ", ":fail ", ":info "}) {
      const auto result = check(dir, {"history", "-"},
                                "{:process 0 :type :invoke " + call + "{:process 0 :type " + end + call);
      CHECK(result.status == (end == ":ok " ? 0 : 2));
      CHECK(contains(result.out, "no operation succeeded") == (end != ":ok "));
    }
}

TEST_CASE("exit status is 0 for linearizable, 1 for not linearizable and 2 for unknown") {
  const temp_directory dir;
  dir.write("good", good_history);
  dir.write("bad", bad_history);
  dir.write("hard", hard_history());
  const auto good = check(dir, {"history", "good"});
  CHECK(good.status == 0);
  CHECK(good.out == "good: linearizable\n");
  CHECK(good.err.empty());
  const auto bad = check(dir, {"history", "bad"});
  CHECK(bad.status == 1);
  CHECK(bad.out.find(
            "bad: not linearizable\n  key \"k\": the get of client 0 (line 1) cannot have read \"a\": ") ==
        0);
  CHECK(bad.out.find("(lines 1 to 2)") != std::string::npos);
  CHECK(bad.err.empty());
  const auto hard = check(dir, {"history", "--memory", "1", "hard"});
  CHECK(hard.status == 2);
  CHECK(hard.out == "hard: unknown\n  key \"k\": memory limit exceeded; try a higher --memory\n");
  const auto slow = check(dir, {"history", "--time-limit", "0.001", "hard"});
  CHECK(slow.status == 2);
  CHECK(slow.out == "hard: unknown\n  key \"k\": time limit exceeded; try a higher --time-limit\n");
}

TEST_CASE("each file gets a verdict and the highest exit status wins") {
  const temp_directory dir;
  dir.write("good", good_history);
  dir.write("bad", bad_history);
  dir.write("hard", hard_history());
  const auto two = check(dir, {"history", "bad", "good"});
  CHECK(two.status == 1);
  CHECK(two.out.find("bad: not linearizable\n") == 0);
  CHECK(two.out.find("\ngood: linearizable\n") != std::string::npos);
  CHECK(check(dir, {"history", "--memory", "1", "hard", "bad", "good"}).status == 2);
  const auto unreadable = check(dir, {"history", "none", "good", "bad"});
  CHECK(unreadable.status == 3);
  CHECK(unreadable.err == "troupe-check: none: No such file or directory\n");
  CHECK(unreadable.out.find("good: linearizable\nbad: not linearizable\n") == 0);
}

TEST_CASE("unreadable input exits with 3 and reports the location and reason") {
  const temp_directory dir;
  const auto error_for = [&](const std::string& text) {
    dir.write("file", text);
    const auto result = check(dir, {"history", "file"});
    CHECK(result.status == 3);
    CHECK(result.out.empty());
    return result.err;
  };
  CHECK(error_for("") == "troupe-check: file:1: empty history\n");
  CHECK(error_for("hello\n") == "troupe-check: file:1: unknown history format: \"hello\"\n");
  CHECK(error_for("{\"event\":\"header\",\"format\":4}\n").starts_with("troupe-check: file: is a trace: "));
  CHECK(error_for(std::string("\x7F"
                              "ELF\x02\x01\0\xFF",
                              8)) == "troupe-check: file:1: is not UTF-8 text\n");
  CHECK(error_for(std::string(good_history) + "{}\n") == "troupe-check: file:3: op is missing\n");
  CHECK(check(dir, {"history", "."}).err == "troupe-check: .: Is a directory\n");
  CHECK(check(dir, {"history", "."}).status == 3);
}

TEST_CASE("a usage error exits with 3 and prints one line") {
  const temp_directory dir;
  dir.write("good", good_history);
  const auto error_for = [&](const std::vector<std::string>& arguments) {
    const auto result = check(dir, arguments);
    CHECK(result.status == 3);
    CHECK(result.out.empty());
    CHECK(result.err.find("troupe-check: ") == 0);
    CHECK(result.err.find('\n') == result.err.size() - 1);
    return result.err;
  };
  CHECK(error_for({}) == "troupe-check: missing subcommand, expected one of: history, trace, log\n");
  CHECK(error_for({"historie"}) ==
        "troupe-check: unknown subcommand \"historie\", expected one of: history, trace, log\n");
  error_for({"history"});
  error_for({"history", "--format", "xml", "good"});
  error_for({"history", "--memory", "0", "good"});
  for (const char* seconds : {"0", "-1", "nan", "inf", "1e9", "x", ""})
    error_for({"history", "--time-limit", seconds, "good"});
  CHECK(error_for({"history", "--json", "no/such/folder", "good"}) ==
        "troupe-check: no/such/folder: No such file or directory\n");
}

TEST_CASE("the --format option disables format detection") {
  const temp_directory dir;
  dir.write("good", good_history);
  CHECK(check(dir, {"history", "--format", "troupe", "good"}).status == 0);
  CHECK(check(dir, {"history", "--format", "jepsen", "good"}).status == 3);
  CHECK(check(dir, {"history", "--format", "edn", "good"}).status == 3);
}

TEST_CASE("a history can be read from standard input") {
  const temp_directory dir;
  const auto result = check(dir, {"history", "-"}, good_history);
  CHECK(result.status == 0);
  CHECK(result.out == "-: linearizable\n");
}

TEST_CASE("the JSON report contains verdicts, counterexamples and errors") {
  const temp_directory dir;
  dir.write("good", good_history);
  dir.write("bad", bad_history);
  CHECK(check(dir, {"history", "--json", "report", "good", "bad", "none"}).status == 3);
  rapidjson::Document report;
  report.Parse(file_contents(dir / "report"));
  REQUIRE(report.IsObject());
  const auto& files = report["files"];
  REQUIRE(files.Size() == 3);
  CHECK(files[0]["verdict"].GetString() == std::string("linearizable"));
  CHECK(files[0]["format"].GetString() == std::string("troupe"));
  CHECK(files[0]["operations"].GetInt() == 2);
  CHECK(!files[0].HasMember("counterexample"));
  CHECK(files[1]["file"].GetString() == std::string("bad"));
  CHECK(files[1]["verdict"].GetString() == std::string("not linearizable"));
  const auto& counterexample = files[1]["counterexample"];
  CHECK(counterexample["key"].GetString() == std::string("k"));
  CHECK(counterexample["offending_index"].GetInt() == 0);
  CHECK(counterexample["conflict"][0]["op"].GetString() == std::string("get"));
  CHECK(counterexample["conflict"][0]["result"].GetString() == std::string("a"));
  CHECK(counterexample["conflict"][0]["line"].GetInt() == 1);
  CHECK(counterexample["legal_values"][0].GetString() == std::string(""));
  CHECK(files[2]["error"].GetString() == std::string("No such file or directory"));
  const auto to_stdout = check(dir, {"history", "--json", "-", "good"});
  CHECK(to_stdout.status == 0);
  CHECK(to_stdout.out.find("{\n  \"files\": [") == 0);
}

TEST_CASE("list-append histories are checked for strict serializability") {
  const temp_directory dir;
  dir.write("good", "{:process 0, :type :invoke, :f :txn, :value [[:append x 1] [:r x nil]]}\n"
                    "{:process 0, :type :ok, :f :txn, :value [[:append x 1] [:r x [1]]]}\n");
  dir.write("bad", "{:process 0, :type :invoke, :f :txn, :value [[:r x nil]]}\n"
                   "{:process 0, :type :ok, :f :txn, :value [[:r x [1]]]}\n");
  const auto good = check(dir, {"history", "good"});
  CHECK(good.status == 0);
  CHECK(good.out == "good: strictly serializable\n");
  const auto bad = check(dir, {"history", "--format", "list-append", "--json", "report", "bad"});
  CHECK(bad.status == 1);
  CHECK(bad.out.find("bad: not strictly serializable\n  garbage read: ") == 0);
  CHECK(check(dir, {"history", "--format", "edn", "good"}).status == 3);
  rapidjson::Document report;
  report.Parse(file_contents(dir / "report"));
  REQUIRE(report.IsObject());
  const auto& file = report["files"][0];
  CHECK(file["format"].GetString() == std::string("list-append"));
  CHECK(file["verdict"].GetString() == std::string("not strictly serializable"));
  CHECK(file["transactions"].GetInt() == 1);
  CHECK(file["anomalies"][0]["name"].GetString() == std::string("garbage read"));
  CHECK(file["anomalies"][0]["transactions"][0]["line"].GetInt() == 1);
}

TEST_SUITE_END();

} // namespace troupe::test::check_test
