#include "test/support/generators.hpp"
#include "test/support/property.hpp"
#include "test/testkit/check/history_support.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/history/write.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <random>
#include <sstream>

namespace troupe::test::history_read_test {

using history::format;
using history::read;

namespace {

/// Returns "line: reason", or an empty string if the text parses.
std::string parse_error(const std::string& text, std::optional<format> file_format = std::nullopt) {
  try {
    read(text, file_format);
  } catch (const history::read_error& error) {
    return fmt::format("{}: {}", error.line, error.what());
  }
  return "";
}

bool fails_with(const std::string& text, const std::string& expected) {
  const auto error = parse_error(text);
  const bool matches = error.find(expected) != std::string::npos;
  CHECK_MESSAGE(matches, error << " instead of " << expected);
  return matches;
}

std::string jepsen(const std::string& rest) { return fmt::format("INFO  jepsen.util - {}\n", rest); }

} // namespace

TEST_SUITE_BEGIN("histories: native format");

TEST_CASE("each JSON line is parsed as one operation") {
  const auto history =
      read(R"({"client":"c1","id":"17","op":"put","key":"k","value":"v","call":5,"done":9,"end":"ok"}

{"op":"get","key":"k","call":-3,"done":4,"end":"ok","result":"\u00e4\n"}
{"op":"cas","key":"k","expected":"v","value":"w","call":1,"done":2,"end":"ok","applied":false,"result":"z"}
{"op":"delete","key":"k","call":1,"done":2,"end":"refused"}
{"op":"append","key":"","value":"x","call":1,"end":"unknown"})");
  REQUIRE(history.size() == 5);
  auto first = put(5, 9, "v");
  first.client = "c1";
  first.id = "17";
  first.line = 1;
  CHECK(history[0] == first);
  CHECK(history[1].result == "\u00e4\n");
  CHECK(history[1].call_time == -3);
  CHECK(history[1].line == 3);
  CHECK(history[2].kind == operation_kind::cas);
  CHECK(history[2].expected == "v");
  CHECK(!history[2].applied);
  CHECK(history[2].result == "z");
  CHECK(history[3].kind == operation_kind::erase);
  CHECK(history[3].completion == completion::refused);
  CHECK(history[4].completion == completion::unknown);
  CHECK(history[4].key.empty());
}

TEST_CASE("histories round-trip through write and read") {
  check_property("round trip", [] {
    operations history;
    const auto count = *rc::gen::inRange<std::size_t>(1, 10);
    for (std::size_t line = 1; line <= count; ++line) {
      auto op = make_operation(static_cast<operation_kind>(*rc::gen::inRange(0, 5)),
                               *rc::gen::arbitrary<std::int64_t>(), 0);
      op.return_time = std::max(op.call_time, *rc::gen::arbitrary<std::int64_t>());
      op.client = *generators::text();
      op.id = *generators::text();
      op.key = *generators::text();
      op.line = line;
      if (op.kind != operation_kind::get && op.kind != operation_kind::erase)
        op.value = *generators::text();
      if (op.kind == operation_kind::cas)
        op.expected = *generators::text();
      op.applied = op.kind == operation_kind::get || *rc::gen::arbitrary<bool>();
      if (op.kind == operation_kind::get || (!op.applied && *rc::gen::arbitrary<bool>()))
        op.result = *generators::text();
      switch (*rc::gen::inRange(0, 3)) {
      case 0:
        op = indeterminate(op);
        op.return_time = 0;
        break;
      case 1:
        op = refused(op);
        op.applied = true;
        break;
      default:
        break;
      }
      history.push_back(op);
    }
    std::ostringstream out;
    write(history, out);
    RC_ASSERT(read(out.str()) == history);
  });
}

TEST_CASE("malformed JSON lines are rejected with a specific error") {
  const std::string valid_line = R"({"op":"put","key":"k","value":"v","call":5,"end":"unknown"})";
  CHECK(fails_with(valid_line + "\n" + R"({"op":"put","key":"k")", "2: at byte 22: Missing a comma or '}'"));
  CHECK(fails_with(valid_line + "\n[]", "2: is not an object"));
  CHECK(fails_with(valid_line + "\n{}", "2: op is missing"));
  CHECK(fails_with(valid_line + valid_line, "1: at byte 60: "));
  CHECK(fails_with(valid_line + "\n" + std::string(100'000, '['), "2: at byte 100001: "));
  CHECK(fails_with(R"({"op":"swap"})", "op must be one of get, put, append, cas, delete"));
  CHECK(fails_with(R"({"op":"get","key":7})", "key must be a string"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"lost"})", "end must be one of ok, refused, unknown"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"ok","call":1.5})", "call must be a 64-bit integer"));
  CHECK(
      fails_with(R"({"op":"get","key":"k","end":"ok","call":9223372036854775808})", "call must be a 64-bit"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"ok","call":5,"done":4})",
                   "done at 4, before its call at 5"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"ok","call":5})", "done is missing"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"ok","call":5,"done":6})", "result is missing"));
  CHECK(fails_with(R"({"op":"put","key":"k","end":"ok","call":5,"done":6})", "value is missing"));
  CHECK(fails_with(R"({"op":"cas","key":"k","end":"ok","value":"a","call":5,"done":6})",
                   "expected is missing"));
  CHECK(fails_with(R"({"op":"put","key":"k","end":"ok","value":"a","call":5,"done":6,"applied":1})",
                   "applied must be true or false"));
  CHECK(fails_with(R"({"op":"get","key":"k","end":"unknown","call":5,"done":6})",
                   "\"done\" is not a field of a get that ends with unknown"));
  CHECK(fails_with(R"({"op":"put","key":"k","end":"ok","value":"a","call":5,"done":6,"result":"x"})",
                   "\"result\" is not a field of a put"));
  CHECK(fails_with(R"({"op":"get","op":"get","key":"k","end":"unknown","call":5})", "duplicate field"));
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("histories: jepsen logs");

TEST_CASE("a register log yields one operation per invocation, with line numbers as timestamps") {
  const auto history =
      read(jepsen("0\t:invoke\t:read\tnil") + jepsen("1   :invoke :write  3") + jepsen("0\t:ok\t:read\tnil") +
           jepsen("1\t:ok\t:write\t3") + jepsen("2\t:invoke\t:cas\t[3 4]") + jepsen("2\t:fail\t:cas\t[3 4]") +
           jepsen("2\t:invoke\t:cas\t[nil -4]") + jepsen("2\t:ok\t:cas\t[nil -4]"));
  REQUIRE(history.size() == 4);
  CHECK(history[0].kind == operation_kind::get);
  CHECK(history[0].result == "");
  CHECK(history[0].call_time == 1);
  CHECK(history[0].return_time == 3);
  CHECK(history[0].line == 1);
  CHECK(history[0].key == "register");
  CHECK(history[0].client == "0");
  CHECK(history[1].value == "3");
  CHECK(history[2].expected == "3");
  CHECK(history[2].value == "4");
  CHECK(history[2].completion == completion::ok);
  CHECK(!history[2].applied);
  CHECK(history[3].expected.empty());
  CHECK(history[3].value == "-4");
  CHECK(history[3].applied);
}

TEST_CASE("a failed cas is an observation, a failed read is ignored, and a timeout is indeterminate") {
  const auto write = jepsen("0\t:invoke\t:write\t1") + jepsen("0\t:ok\t:write\t1");
  const auto verdict_of = [&](const std::string& rest) { return check(read(write + rest)).verdict; };
  using history::verdict;
  CHECK(verdict_of(jepsen("1\t:invoke\t:cas\t[1 2]") + jepsen("1\t:fail\t:cas\t[1 2]")) ==
        verdict::not_linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:cas\t[2 2]") + jepsen("1\t:fail\t:cas\t[2 2]")) ==
        verdict::linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:cas\t[2 2]") + jepsen("1\t:ok\t:cas\t[2 2]")) ==
        verdict::not_linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:read\tnil") + jepsen("1\t:fail\t:read\t:timed-out")) ==
        verdict::linearizable);
  const auto read_5 = jepsen("2\t:invoke\t:read\tnil") + jepsen("2\t:ok\t:read\t5");
  CHECK(verdict_of(jepsen("1\t:invoke\t:write\t5") + jepsen("1\t:info\t:write\t:timed-out") + read_5) ==
        verdict::linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:write\t5") + read_5) == verdict::linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:write\t5") + jepsen("1\t:fail\t:write\t:timed-out") + read_5) ==
        verdict::linearizable);
  CHECK(verdict_of(jepsen("1\t:invoke\t:write\t5") + jepsen("1\t:fail\t:write\t5") + read_5) ==
        verdict::not_linearizable);
}

TEST_CASE("Jepsen's history.txt is read, and so is a whole log with any prefix") {
  for (const std::string prefix : {"", "INFO [2021-02-03 10:11:12,345] jepsen worker 0 - jepsen.print ",
                                   "2021-02-03 10:11:12,345{GMT}\tINFO\t[jepsen worker 0] jepsen.util: "}) {
    auto text = prefix.empty() ? "" : prefix + "Running test:\n{:concurrency 5 :db :none\n";
    for (const auto* line :
         {"0\t:invoke\t:write\t1", "0\t:ok\t:write\t1", "1\t:invoke\t:read\tnil", "1\t:ok\t:read\t2"})
      text += prefix + line + '\n';
    CHECK(check(read(text)).verdict == history::verdict::not_linearizable);
  }
}

TEST_CASE("Jepsen's text with keys has the operations of the same history in EDN") {
  std::mt19937 random(1);
  const auto pick = [&](std::initializer_list<const char*> words) {
    return std::string(words.begin()[random() % words.size()]);
  };
  std::string text;
  std::string edn;
  const auto add = [&](int process, const std::string& type, const std::string& function,
                       const std::string& value) {
    text += fmt::format("{}\t{}\t{}\t{}\n", process, type, function, value);
    edn += fmt::format("{{:process {} :type {} :f {} :value {}}}\n", process, type, function, value);
  };
  for (int process = 0; process < 500; ++process) {
    const auto function = pick({":read", ":write", ":cas"});
    const auto number = pick({"nil", "1", "-20"});
    const auto pair = fmt::format("[{} {}]", pick({"7", ":x", "\"a b]\"", "[1 2]"}),
                                  function == ":cas" ? fmt::format("[{} 3]", number) : number);
    add(process, ":invoke", function, pair);
    const auto type = pick({":ok", ":fail", ":info"});
    add(process, type, function, type == ":ok" || random() % 2 == 0 ? pair : ":timed-out");
  }
  CHECK(read(text) == read(edn));
  CHECK(read("\xEF\xBB\xBF" + text) == read(edn));
  CHECK(
      fails_with("0 :invoke :write [7 1]\n0 :ok :write [8 1]", "2: process 0 completes a put of key \"8\""));
  CHECK(fails_with("0 :invoke :write [7 1] 2", "is not [key value]"));
}

TEST_CASE("nemesis operations are skipped") {
  CHECK(read(jepsen(":nemesis\t:info\t:start\tnil") + jepsen("0\t:invoke\t:read\tnil")).size() == 1);
}

TEST_CASE("malformed Jepsen log lines are rejected with a specific error") {
  const auto invoke = jepsen("0\t:invoke\t:write\t1");
  CHECK(fails_with(invoke + "INFO  jepsen.core - \t:ok\t:write\t1", "2: has no process"));
  CHECK(fails_with("0\t:invoke\t:write\t1\nrubbish", "2: has no process"));
  CHECK(fails_with(invoke + jepsen("0\t:done\t:write\t1"),
                   "2: \":done\" is none of :invoke, :ok, :fail and :info"));
  CHECK(fails_with(invoke + jepsen("0\t:ok\t:put\t1"), "2: \":put\" is neither :read nor :write nor :cas"));
  CHECK(fails_with(invoke + jepsen("0\t:ok\t:write\t2"), "2: \"2\" does not match the invocation in line 1"));
  CHECK(fails_with(
      invoke + jepsen("0\t:ok\t:read\t2"),
      "2: process 0 completes a get of key \"register\", but invoked a put of key \"register\" in line 1"));
  CHECK(fails_with(invoke + jepsen("1\t:ok\t:write\t1"),
                   "2: process 1 completes an operation that is not pending"));
  CHECK(fails_with(invoke + jepsen("0\t:invoke\t:write\t1"),
                   "2: process 0 invokes an operation while its put of line 1 is pending"));
  CHECK(fails_with(invoke + jepsen("0\t:info\t:write\t1") + jepsen("0\t:invoke\t:write\t1"),
                   "3: process 0 invokes"));
  CHECK(fails_with(invoke + jepsen("0\t:info\t:write\t1") + jepsen("0\t:ok\t:write\t1"),
                   "3: process 0 completes"));
  for (const char* value : {"", "x", "01", "-", "1 2", ":timed-out"})
    CHECK(fails_with(jepsen(std::string("0\t:invoke\t:write\t") + value), "is neither a number nor nil"));
  for (const char* value : {"", "1", "[", "]", "[]", "[1]", "[1 2", "[1 2 3]", "[1,2]"})
    CHECK(!parse_error(jepsen(std::string("0\t:invoke\t:cas\t") + value)).empty());
  CHECK(fails_with(jepsen(""), "is none of"));
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("histories: EDN maps");

TEST_CASE("EDN maps yield one operation per invocation, with line numbers as timestamps") {
  const auto history = read(R"({:process 9, :type :invoke, :f :append, :key "0", :value "x \"9\"\n"}
{:process 1 :type :invoke :f :get :key "1" :value nil :time 123, :index 5}
{:process 9, :type :ok, :f :append, :key "0", :value "x \"9\"\n"}
{:process 1, :type :ok, :f :get, :key "1", :value ""}
{:process :p, :type :invoke, :f :put, :key "1", :value "a"}
{:process :p, :type :fail, :f :put, :key "1", :value "a"}
{:process 1, :type :invoke, :f :put, :key "1", :value "b"}
{:process 1, :type :info, :f :put, :key "1", :value "b", :error :timeout})");
  REQUIRE(history.size() == 4);
  CHECK(history[0].kind == operation_kind::append);
  CHECK(history[0].value == "x \"9\"\n");
  CHECK(history[0].client == "9");
  CHECK(history[0].call_time == 1);
  CHECK(history[0].return_time == 3);
  CHECK(history[1].result == "");
  CHECK(history[2].completion == completion::refused);
  CHECK(history[3].completion == completion::unknown);
}

TEST_CASE("Jepsen's register histories may have brackets, comments, tags, faults and further fields") {
  const auto history = read(R"(; a comment
[{:process 0, :type :invoke, :f :write, :value 1} {:process 0, :type :ok, :f :write, :value 1}
 {:process :nemesis, :type :info, :f :start, :value {"n1" #{"n2"}}} ; another
 #jepsen.history.Op{:process 0, :type :invoke, :f :cas, :value [1 2], :node "n1"}
 {:process 0, :type :fail, :f :cas,
  :value [1 2], :error [:unavailable "; ]"]}
 {:process 1, :type :invoke, :f :read} {:process 1, :type :ok, :f :read, :value nil}])");
  REQUIRE(history.size() == 3);
  CHECK(history[0].value == "1");
  CHECK(history[0].call_time < history[0].return_time);
  CHECK(history[1].expected == "1");
  CHECK(history[1].completion == completion::refused);
  CHECK(history[2].result == "");
  CHECK(history[2].line == 7);
}

TEST_CASE("the values of a register history may begin with a key") {
  const auto history = read(R"({:process 0, :type :invoke, :f :write, :value [7 1]}
{:process 1, :type :invoke, :f :cas, :value [8 [1 2]]}
{:process 1, :type :info, :f :cas, :value :timed-out}
{:process 2, :type :invoke, :f :read, :value [7 nil]}
{:process 2, :type :ok, :f :read, :value [7 1]})");
  REQUIRE(history.size() == 3);
  CHECK(history[0].key + history[1].key + history[2].key == "787");
  CHECK(history[1].value == "2");
  CHECK(history[2].result == "1");
}

TEST_CASE("in a log, a cas that fails with a reason says nothing about the register") {
  for (const std::string rest : {"[1 2]\t:not-leader", ":not-leader"})
    CHECK(read(jepsen("1 :invoke :cas [1 2]") + jepsen("1 :fail :cas " + rest))[0].completion ==
          completion::refused);
}

TEST_CASE("malformed EDN maps are rejected with a specific error") {
  const std::string invoke = R"({:process 9, :type :invoke, :f :put, :key "0", :value "a"})";
  CHECK(fails_with(invoke + "\nx", "2: found \"x\", expected {"));
  CHECK(fails_with(invoke + "}", "1: found \"}\", expected {"));
  CHECK(fails_with("{:process 9", "the end of the line is neither a string"));
  CHECK(fails_with("{:process", "unterminated value"));
  CHECK(fails_with("{:process \"a", "unterminated value"));
  CHECK(fails_with("{:process \"a\\", "unterminated value"));
  CHECK(fails_with("{:type :ok :process \"\\q\"}", "\"\\\\q\" is not a supported escape sequence"));
  CHECK(fails_with("{:type :ok :process [1]}", "is neither a string, a number, a keyword nor nil"));
  CHECK(fails_with("{:process 9 :process 9}", "duplicate field :process"));
  CHECK(fails_with("[" + invoke + "\n", "2: found the end of the line, expected {"));
  CHECK(fails_with("{:type :invoke :f :cas :process 1 :value [1 2 3]}", "expected ]"));
  CHECK(fails_with("{:type :ok :f :read :process 1 :latency ##Inf}", ":value is missing"));
  CHECK(fails_with("{:process 9}", ":type is missing"));
  CHECK(fails_with("{:type :go}", ":type must be one of :invoke, :ok, :fail, :info"));
  CHECK(fails_with("{:type :ok :f :lock}", ":f must be one of :get, :put, :append"));
  CHECK(fails_with("{:type :ok :f :get :process nil}", ":process must be a number or a keyword"));
  CHECK(fails_with("{:type :invoke :f :get :process 1 :key 1}", ":key must be a string"));
  CHECK(fails_with("{:type :invoke :f :put :process 1 :key \"1\" :value nil}", ":value must be a string"));
  CHECK(fails_with(invoke + "\n" + R"({:process 9, :type :ok, :f :put, :key "0", :value "b"})",
                   "2: \"b\" does not match the invocation in line 1"));
  CHECK(fails_with(invoke + "\n" + R"({:process 9, :type :ok, :f :put, :key "1", :value "a"})",
                   "2: process 9 completes a put of key \"1\", but invoked a put of key \"0\" in line 1"));
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("histories: any format");

TEST_CASE("the format is detected from the first line unless specified") {
  CHECK(history::detect_format("\n \r\n{\"op\":") == format::troupe);
  CHECK(history::detect_format("{:process") == format::edn);
  CHECK(history::detect_format("{ , :process") == format::edn);
  CHECK(history::detect_format(jepsen("0")) == format::jepsen);
  for (const char* text : {"", "\n", "{", "{}", "[", "x", "INFO jepsen.core - 0"})
    CHECK(!history::detect_format(text));
  CHECK(parse_error("{}", format::jepsen).find("1: has no process") == 0);
  CHECK(parse_error("{}", format::troupe) == "1: op is missing");
  CHECK(parse_error("{}", format::edn) == "1: :type is missing");
}

TEST_CASE("a native history may be one JSON array, whose operations keep their lines") {
  const std::string put = R"({"op":"put","key":"k\",[{","value":"\\","call":1,"done":2,"end":"ok"})";
  const std::string get = "{\n  \"op\": \"get\", \"key\": \"k\",\n  \"call\": 3, \"end\": \"unknown\"\n}";
  const auto lines_of = [](const std::string& text) {
    std::vector<std::size_t> lines;
    for (const auto& op : read(text))
      lines.push_back(op.line);
    return lines;
  };
  CHECK(lines_of('[' + put + ',' + put + ']') == std::vector<std::size_t>{1, 1});
  CHECK(lines_of("\n[\r\n" + get + ",\n" + put + "\n]\n") == std::vector<std::size_t>{3, 7});
  CHECK(read('[' + put + ']').at(0).key == R"(k",[{)");
  CHECK(parse_error('[' + put + ",\n{}]") == "2: op is missing");
  CHECK(parse_error('[' + put + ",\n\n7]") == "3: is not an object");
  CHECK(parse_error('[' + put + ",\n  ?]").starts_with("2: at byte 3: "));
  CHECK(parse_error("[]", format::troupe) == "1: no operations in the history");
}

TEST_CASE("empty and unrecognized input is rejected") {
  CHECK(parse_error("") == "1: empty history");
  CHECK(parse_error(" \n\t\n") == "1: empty history");
  CHECK(parse_error("\n\nhello") == "3: unknown history format: \"hello\"");
  CHECK(parse_error(jepsen(":nemesis :info :start nil")) == "1: no operations in the history");
  CHECK(parse_error("{\"op\"\n\xFF") == "2: is not UTF-8 text");
  CHECK(parse_error(std::string("\x7F"
                                "ELF\0\x01",
                                6)) == "1: unknown history format: \"\\x7fELF\\x00\\x01\"");
}

TEST_CASE("CRLF line endings are accepted") {
  CHECK(read("{:process 1 :type :invoke :f :get :key \"1\"}\r\n\r\n").size() == 1);
}

TEST_SUITE_END();

} // namespace troupe::test::history_read_test
