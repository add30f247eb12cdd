// Each program reads extreme numbers and stray bytes in its JSON files, or refuses them with an error.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>

namespace troupe::test::hostile_json_test {

namespace {

const std::string tiny = "0.0000000000000001e-2147483639";
const std::string nul(1, '\0');

struct json_directory : temp_directory {
  void expect(const std::string& command, int status, const std::string& part) const {
    const auto result = run_printed(*this, command);
    INFO(command, ": ", result.out, result.err);
    CHECK(result.status == status);
    CHECK(contains(result.out + result.err, part));
  }
  void write_trace(const std::string& number, const std::string& rest) const {
    write("t",
          R"({"event":"header","format":4,"mode":"virtual"})"
          "\n"
          R"({"event":"message","id":1,"replica":"0000","to":"raft","type":"x","sent":1,"begin":1,"end":1,)"
          R"("content":{"n": )" +
              number + "}}" + rest);
  }
};

} // namespace

TEST_CASE_FIXTURE(json_directory, "json: a scenario or a history with an extreme number or a NUL") {
  write("tiny.json", R"({"lifetime": 1, "requests": 5, "replicas": )" + tiny + '}');
  expect("troupe-sim tiny.json", 2, "replicas");
  write("nul.json", R"({"replicas": 3, "lifetime": 1, "requests": 5})" + nul + "more");
  expect("troupe-sim nul.json", 2, "unexpected NUL");
  const std::string put = R"({"client":"c","op":"put","key":"k","value":"v","end":"unknown","call":)";
  write("h", put + tiny + "}\n");
  expect("troupe-check history h", 3, "call must be a 64-bit integer");
  write("h", put + "1}" + nul + put + "2}\n");
  expect("troupe-check history h", 3, "unexpected NUL");
}

TEST_CASE_FIXTURE(json_directory, "json: a trace with an extreme number, a NUL or half a character") {
  write_trace(tiny, "\n");
  expect("troupe-trace show t", 0, "n=0.0");
  write_trace("9e308", "\n");
  expect("troupe-trace export --to perfetto t | python3 -m json.tool", 0, "Number too big");
  write_trace("1", nul + R"({"event":"crash","id":2,"at":2})" + '\n');
  expect("troupe-check trace t", 2, "line 2 is not JSON: unexpected NUL");
  write_trace("1", "\n{\"event\":\"crash\",\"text\":\"\xF0");
  expect("troupe-trace show t", 0, "line 3 is truncated");
}

} // namespace troupe::test::hostile_json_test
