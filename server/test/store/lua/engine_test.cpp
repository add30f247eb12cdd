// The Lua engine without a keyspace: its API for scripts, isolation, caching and garbage collection.

#include "server/test/store/lua/engine_fixture.hpp"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace troupe::test::engine_test {

using store::lua::log_level;
using store::lua::run_status;

namespace {

constexpr std::string_view counter_library = R"(
  local count, kept = 0, {}
  redis.register_function('count', function() count = count + 1 return count end)
  redis.register_function('keep', function() kept[#kept + 1] = ('x'):rep(4e6) .. #kept return #kept end)
  redis.register_function('spin', function() while true do end end))";

bool contains(const std::string& text, std::string_view part) { return text.find(part) != text.npos; }

} // namespace

TEST_SUITE_BEGIN("script engine");

TEST_CASE_FIXTURE(engine_fixture, "a script sees only its own keys and arguments") {
  const std::vector<std::string_view> keys{"k"}, arguments{"a", "b"};
  const std::string_view script = "KEYS[2]='x' return redis.call(KEYS[1],ARGV[2],#KEYS)";
  CHECK(run({{"name", script}, {}, keys, arguments}) == ":1");
  CHECK(commands == std::vector<std::vector<std::string>>{{"k", "b", "2"}});
  CHECK(contains(fcall("redis.register_function('f',function() return KEYS end)", "f"), "variable 'KEYS'"));
  CHECK(eval("return #KEYS+#ARGV") == ":0");
}

TEST_CASE_FIXTURE(engine_fixture, "an error names the script and the line") {
  CHECK(run({{"name", "\nerror('x')"}}) == "-ERR user_script:2: x script: name, on @user_script:2.");
  CHECK(engine.check_syntax({"other", "return 1 +"}, *this).error ==
        "ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'");
}

TEST_CASE_FIXTURE(engine_fixture, "replaced library functions behave like Lua's") {
  for (const std::string condition :
       {"select(2,xpcall(function() error('a',0) end,function(e) return e..'b' end))=='ab'",
        "select('#',xpcall(function() return 1,2 end,error))==3", "select(2,pcall(error,{err='e'}))=='e'",
        "coroutine.wrap(function(a,b) return a+b end)(1,2)==3",
        "select('#',coroutine.wrap(function() coroutine.yield() end)())==0",
        "select(2,pcall(coroutine.wrap(function() error('x',0) end)))=='x'",
        "('ab'):rep(3)=='ababab' and ('a'):rep(-1)=='' and (''):rep(2^60)==''",
        "('aZ1'):upper()=='AZ1' and ('aZ1'):lower()=='az1' and ('abc'):reverse()=='cba'",
        "table.concat(t,',',2)=='1,2' and table.maxn(t)==3", "table.remove(t,1)==3 and #t==2 and t[1]==1",
        "not table.insert(t,2,9) and not table.insert(t,8) and table.concat(t)=='39128'",
        "not table.sort(t) and table.concat(t)=='123'", "rawget(_G,'redis')==redis and not rawget(_G,'x')",
        "server==redis and getmetatable('').__index==string"}) {
    CAPTURE(condition);
    CHECK(eval("local t={3,1,2} return " + condition) == ":1");
  }
}

TEST_CASE_FIXTURE(engine_fixture, "read-only tables can be iterated") {
  CHECK(eval("for k,v in pairs(_G) do if k=='redis' then return v==redis end end") == ":1");
  CHECK(eval("for k,v in next,redis do if k=='call' then return v==redis.call end end") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "math.random is determined by the seed") {
  const auto* const script = "return {math.random(1e9),math.random(1e9)}";
  const auto first = eval(script);
  eval("math.randomseed(7)");
  CHECK(eval(script) == first);
  ++seed;
  CHECK(eval(script) != first);
}

TEST_CASE_FIXTURE(engine_fixture, "no setting outlives its script") {
  CHECK(eval("cjson.encode_number_precision(3) redis.setresp(3) collectgarbage('stop')") == "_");
  CHECK(eval("return cjson.encode(1/3)") == "$16\r\n0.33333333333333");
  CHECK(eval("return true") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "os.clock advances while a script runs") {
  CHECK(eval("local start = os.clock() while os.clock() - start < 0.01 do end return 1") == ":1");
  CHECK(steps >= 10'000);
}

TEST_CASE_FIXTURE(engine_fixture, "redis.log joins its arguments") {
  eval("redis.log(redis.LOG_WARNING,'a',1,{},'b')");
  CHECK(log_lines == decltype(log_lines){{log_level::warning, "a 1 b"}});
  CHECK(contains(eval("redis.log(1)"), "requires two arguments or more"));
  CHECK(contains(eval("redis.log('x','y')"), "must be a number"));
  CHECK(contains(eval("redis.log(4,'y')"), "Invalid log level"));
  CHECK(contains(eval("redis.log(0/0,'y')"), "Invalid log level"));
}

TEST_CASE_FIXTURE(engine_fixture, "a library's body can only register functions and log") {
  CHECK(load(counter_library).functions.size() == 3);
  CHECK(load("server.log(redis.LOG_DEBUG,redis.REDIS_VERSION)").error.empty());
  CHECK(contains(load("redis.call('ping')").error, "nonexistent global variable 'call'"));
  CHECK(contains(load("math.random()").error, "nonexistent global variable 'math'"));
  CHECK(contains(load("x=1").error, "readonly table"));
  CHECK(load("while true do end").status == run_status::interrupted);
  const auto* const late = "local r=redis r.register_function('f',function() r.register_function() end)";
  CHECK(contains(fcall(late, "f"), "can only be called on FUNCTION LOAD"));
  CHECK(fcall(late, "g") == "-ERR Function not found");
}

TEST_CASE_FIXTURE(engine_fixture, "a library keeps its variables until it is loaded again or aborted") {
  CHECK(fcall(counter_library, "count") == ":1");
  CHECK(fcall(counter_library, "count") == ":2");
  load(counter_library);
  CHECK(fcall(counter_library, "count") == ":1");
  CHECK(fcall(counter_library, "spin") == "interrupted");
  CHECK(fcall(counter_library, "count") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "a library cannot accumulate memory without bound") {
  std::string reply;
  for (int n = 0; n < 40; ++n)
    reply = fcall(counter_library, "keep");
  CHECK(reply.starts_with(":"));
  CHECK(reply != ":40");
}

TEST_CASE_FIXTURE(engine_fixture, "the cache keeps recently used code and evicts the rest") {
  const auto run_scripts = [this](int count, std::size_t padding) {
    for (int n = 0; n < count; ++n)
      eval("return " + std::to_string(n) + std::string(padding, ' '));
  };
  fcall(counter_library, "count");
  run_scripts(500, 0);
  CHECK(fcall(counter_library, "count") == ":2");
  run_scripts(2'500, 0);
  CHECK(fcall(counter_library, "count") == ":1");
  run_scripts(20, 500'000);
  CHECK(fcall(counter_library, "count") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "garbage does not count against the memory limit") {
  max_bytes = 4 << 20;
  CHECK(eval("local t={} for i=1,25 do t[i]=('x'):rep(1e5)..i end "
             "for i=1,1e5 do local a=setmetatable({i},{}) end for i=1,99 do local s=t[1]..i end return 1") ==
        ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "the garbage of short scripts is collected") {
  for (int n = 0; n < 20'000; ++n)
    eval("return 1");
  CHECK(eval("return collectgarbage('count')<500") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "the memory of a large script is freed when it ends") {
  eval("local s=('x'):rep(4e6) for i=1,10 do end");
  CHECK(eval("return collectgarbage('count')<500") == ":1");
}

TEST_CASE("step counts are reproducible") {
  const auto step_counts = [](engine_fixture& fixture) {
    std::vector<std::uint64_t> counts;
    for (int n = 0; n < 3; ++n) {
      fixture.eval("local t={} for i=1,3e4 do t[i%999]=setmetatable({'k'..i},{}) end redis.call('x')");
      counts.push_back(fixture.steps);
    }
    return counts;
  };
  engine_fixture first, second;
  CHECK(step_counts(first) == step_counts(second));
}

TEST_CASE_FIXTURE(engine_fixture, "the engine reports the memory that its compiled code keeps") {
  CHECK(engine.used_bytes() == 0);
  eval("return 1");
  const auto before = engine.used_bytes();
  eval("return #'" + std::string(500'000, 'x') + "'");
  CHECK(engine.used_bytes() > before + 400'000);
}

} // namespace troupe::test::engine_test
