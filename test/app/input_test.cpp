// Every kind of file that the programs read, as other systems and editors save it, and beyond its limit.

#include "test/app/sim_support.hpp"
#include "test/support/sanitizers.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::input_test {

namespace {

struct sample {
  std::string kind;
  std::string command; ///< reads `file`, or else standard input
  std::string text;
  int error_status = 2;
};

constexpr auto trace_header = R"({"event":"header","format":4,"mode":"virtual","replicas":1})"
                              "\n";

std::vector<sample> samples() {
  const auto trace = trace_header + std::string(R"({"event":"start","id":1,"replica":"0000","at":1}
{"event":"fault","id":2,"at":2,"text":"a fault"}
{"event":"end","id":3,"at":3}
)");
  const std::string drill = "# A title\nstart 3 replicas\nput x=1\nexpect value x at leader: 1\n";
  const auto history = [](const char* text) {
    return sample{"a history", "troupe-check history file", text, 3};
  };
  return {
      history(R"({"op":"put","key":"k","value":"a","call":1,"done":2,"end":"ok"}
{"op":"get","key":"k","call":3,"done":4,"end":"ok","result":"a"}
)"),
      history(
          "; a comment\n{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value nil}\n"),
      history("{:process 0 :type :invoke :f :txn :value [[:r x]]}\n{:process 0 :type :ok :f :txn :value [[:r "
              "x]]}\n"),
      {"a history", "troupe-check history -", "0\t:invoke\t:read\tnil\n0\t:ok\t:read\tnil\n", 3},
      {"a trace", "troupe-trace show file", trace},
      {"a trace", "troupe-trace show --follow file", trace},
      {"a trace", "troupe-trace stats -", trace},
      {"a trace", "troupe-trace diff file original", trace},
      {"a trace", "troupe-trace export --to perfetto file", trace},
      {"a drill", "troupe-sim drill file", drill},
      {"a drill", "troupe-sim drill -", drill},
      {"a scenario", "troupe-sim --seed 1 --trace /dev/null file >/dev/null",
       "{\n\"lifetime\": 5,\n\"replicas\": 3,\n\"requests\": 5,\n\"mix\": 0\n}\n"},
      {"a protocol file",
       "troupe-sim --protocol file --seed 1 simple-1 --replica $(command -v troupe-replica) >/dev/null",
       "{\n\"append\": []\n}\n"}};
}

process_result run_with(const sample& original, const std::string& text) {
  const temp_directory dir;
  dir.write("original", original.text);
  dir.write("file", text);
  return run_printed(dir, "cat file | " + original.command);
}

std::string with_line_ends(const std::string& text, const std::string& end) {
  std::string result;
  for (const char byte : text)
    result += byte == '\n' ? end : std::string(1, byte);
  return result;
}

std::string as_utf16(const std::string& ascii, bool is_big_endian) {
  std::string result;
  for (const char byte : ascii)
    result += is_big_endian ? std::string{'\0', byte} : std::string{byte, '\0'};
  return result;
}

void check_refused(const sample& original, const process_result& result, const std::string& cause) {
  CAPTURE(result.err);
  CHECK(result.status == original.error_status);
  CHECK(contains(result.err, original.command.ends_with(" -") ? ": -: " : ": file: "));
  CHECK(contains(result.err, original.kind));
  CHECK(contains(result.err, cause));
}

} // namespace

TEST_CASE("input: a byte order mark, other line ends and blank lines do not change the result") {
  for (const auto& original : samples()) {
    CAPTURE(original.command);
    const auto& text = original.text;
    const auto expected = run_with(original, text);
    REQUIRE_MESSAGE(expected.status == 0, expected.err);
    for (const auto& saved :
         {"\xEF\xBB\xBF" + text, "\xEF\xBB\xBF" + with_line_ends(text, "\r\n"), with_line_ends(text, "\r"),
          with_line_ends(text, " \t\n\n"), "\r\n" + text, text.substr(0, text.size() - 1)}) {
      CAPTURE(saved);
      const auto result = run_with(original, saved);
      CHECK(result.status == 0);
      CHECK(result.out == expected.out);
      CHECK(result.err == expected.err);
    }
  }
}

TEST_CASE("input: UTF-16 and compressed files are refused with the file, its kind and the cause") {
  for (const auto& original : samples()) {
    CAPTURE(original.command);
    const auto little = as_utf16(original.text, false);
    const auto big = as_utf16(original.text, true);
    for (const auto& saved : {little, big, "\xFF\xFE" + little, "\xFE\xFF" + big})
      check_refused(original, run_with(original, saved), "UTF-16");
    check_refused(original, run_with(original, "\x1F\x8B\x08"), "compressed");
  }
}

TEST_CASE("input: a huge line is refused with little memory" * doctest::skip(is_sanitized)) {
  for (const auto& original : samples())
    for (const auto& beginning : {std::string(), original.text.substr(0, original.text.find('\n') + 1)}) {
      CAPTURE(original.command);
      const temp_directory dir;
      dir.write("original", original.text);
      std::filesystem::resize_file(dir.write("file", beginning), std::uint64_t{1} << 30U); // sparse
      check_refused(original, run_printed(dir, "ulimit -v 500000; <file " + original.command),
                    "MiB, the limit");
    }
}

TEST_CASE("input: a file or a line may be as long as its limit") {
  const temp_directory dir;
  const auto status_for = [&](const std::string& command, std::string text, std::size_t bytes,
                              const char* rest) {
    text.resize(bytes, ' ');
    dir.write("file", text + rest);
    return run_printed(dir, command).status;
  };
  for (const int excess : {0, 1}) {
    const auto extra = static_cast<std::size_t>(excess);
    CHECK(status_for("troupe-sim drill file", "start 3 replicas\nput x=1\n", (1U << 20U) + extra, "") ==
          2 * excess);
    CHECK(status_for("troupe-check history file", "\n0 :invoke :read nil", 1 + (64U << 20U) + extra,
                     "\n0 :ok :read nil\n") == 3 * excess);
  }
}

TEST_CASE("input: a lack of memory names the history" * doctest::skip(is_sanitized)) {
  CHECK(run_printed(temp_directory(), "ulimit -v 200000; yes 2>&- | troupe-check history -").err ==
        "troupe-check: -: out of memory\n");
}

TEST_CASE("input: a lack of memory names the trace of a diff" * doctest::skip(is_sanitized)) {
  for (const std::string files : {"- /dev/null", "/dev/null -"})
    CHECK(run_printed(temp_directory(), "ulimit -v 200000; yes 2>&- | troupe-trace diff " + files).err ==
          "troupe-trace: -: out of memory\n");
}

TEST_CASE("input: a syntax error says what this kind of file must contain") {
  const auto error_for = [](const std::string& command, const std::string& text) {
    return run_with({"", command, ""}, text).err;
  };
  CHECK(contains(error_for("troupe-sim file", "lifetime: 5"), "file:1:1: a scenario must be JSON"));
  const std::string protocol = "troupe-sim simple-1 --replica /bin/true --protocol file";
  CHECK(contains(error_for(protocol, "vote: x"), "file:1:1: a protocol file must be JSON"));
  CHECK(contains(error_for(protocol, R"({"vote": [{"x": 1}]})"), "is not a field of a protocol file"));
  CHECK(contains(error_for("troupe-sim drill file", "wait 1.5 s"), "a drill has only whole numbers"));
  CHECK(contains(error_for("troupe-sim drill file", "put x=\u201Ca\u201D"), "straight double quotes"));
  CHECK(contains(
      error_for("{ chmod +x file; troupe-sim simple-1 --replica ./file; }", "\xEF\xBB\xBF#!/bin/sh\n"),
      "byte order mark"));
  for (const auto* counter : {"{:process 0 :type :invoke :f :add :value 1}", "0 :invoke :add 1",
                              "{:process 0 :type :invoke :f :add :value [7 1]}", "0 :invoke :add [7 1]"})
    CHECK(contains(error_for("troupe-check history file", counter),
                   "counters, sets, queues and locks are not"));
}

TEST_CASE("output: the hash of a run has a line of its own") {
  const auto result =
      run_printed(temp_directory(), "troupe-sim --seed 1 simple-1 | grep -Ecx 'history [0-9a-f]{16}'");
  CHECK(result.out == "1\n");
}

} // namespace troupe::test::input_test
