// Hostile scripts, and the limits that stop them.

#include "server/test/store/lua/engine_fixture.hpp"
#include "server/test/store/lua/hostile_scripts.hpp"

#include <fmt/format.h>

#include <doctest/doctest.h>

#include <new>
#include <string>

namespace troupe::test::sandbox_test {

TEST_SUITE_BEGIN("script sandbox");

TEST_CASE_FIXTURE(engine_fixture, "a hostile script fails, and the next script runs") {
  for (const auto& script : test::hostile_scripts) {
    const std::string name(script.name);
    CAPTURE(name);
    max_steps = script.failure == script_failure::timeout ? 1'000'000 : 20'000'000;
    const auto reply = eval(script.source).substr(0, 10'000);
    CAPTURE(reply);
    if (script.failure == script_failure::error) {
      CHECK(reply.starts_with("-ERR"));
      CHECK(reply.find(script.message) != std::string::npos);
    } else {
      CHECK(reply == (script.failure == script_failure::timeout ? "interrupted" : "out of memory"));
    }
    CHECK(eval("return ('a'):upper()..tostring(redis.call('ping'))..#_G") == "$3\r\nA10");
  }
}

TEST_CASE_FIXTURE(engine_fixture, "no command runs after an abort") {
  max_steps = 100'000;
  for (const std::string attack : {"while true do end", "local s=('x'):rep(2^40)"})
    for (const std::string catcher :
         {"pcall(f)", "xpcall(f,g)", "coroutine.resume(coroutine.create(f))", "load(f)"}) {
      CAPTURE(catcher);
      eval(fmt::format("local function f() {} end local function g() redis.call('x') end {} g()", attack,
                       catcher));
      CHECK(commands.empty());
    }
}

TEST_CASE_FIXTURE(engine_fixture, "an abort is noticed directly after a command") {
  on_call = [this] { max_polls = 0; };
  CHECK(eval("redis.pcall('a') redis.pcall('b')") == "interrupted");
  CHECK(commands.size() == 1);
}

TEST_CASE_FIXTURE(engine_fixture, "a failed C++ allocation aborts the script") {
  on_call = [] { throw std::bad_alloc(); };
  for (const std::string call : {"f()", "pcall(f)", "xpcall(f,f)", "coroutine.resume(coroutine.create(f))"})
    CHECK(eval("local function f() redis.call('x') end " + call + " return 1") == "out of memory");
  CHECK(eval("return 1") == ":1");
}

TEST_CASE_FIXTURE(engine_fixture, "an allocation can fail at any point") {
  const auto* const script = "local f=coroutine.wrap(function(...) return cjson.encode({...}) end) "
                             "return #select(2,pcall(f,loadstring('return unpack({},1,99)')()))";
  for (max_bytes = 0; eval(script) != ":2"; max_bytes += 37)
    REQUIRE(eval(script) == "out of memory");
}

TEST_CASE("long library calls poll regularly") {
  for (const std::string call :
       {"table.insert({},-1e6,1)", "table.sort(t)", "table.concat(t)", "table.maxn(t)", "cjson.encode(t)",
        "cmsgpack.pack(t)", "table.foreach(t,redis.debug)", "table.remove(t,1)", "return t"}) {
    CAPTURE(call);
    engine_fixture fixture;
    fixture.on_call = [&] { fixture.max_polls = fixture.polls + 20; };
    CHECK(fixture.eval("local t={} for i=1,1e5 do t[i]=i%10 end redis.call('x') " + call) == "interrupted");
  }
}

TEST_CASE_FIXTURE(engine_fixture, "polls are more frequent while single instructions can be slow") {
  eval("local s=('x'):rep(4e6) for i=1,1000 do end");
  CHECK(polls > 200);
}

TEST_CASE_FIXTURE(engine_fixture, "compiling can be interrupted") {
  std::string conditions = "return x";
  for (int n = 0; n < 200'000; ++n)
    conditions += " or x";
  max_polls = 50;
  CHECK(engine.check_syntax({"name", conditions}, *this).status == store::lua::run_status::interrupted);
}

TEST_CASE_FIXTURE(engine_fixture, "source of more than 1 MB is rejected") {
  CHECK(eval("return " + std::string(1 << 20, ' ') + "1").ends_with("script exceeds the 1 MB limit"));
}

TEST_CASE_FIXTURE(engine_fixture, "a reply of exponential size ends at the reply limit or memory limit") {
  const std::string_view script = "local t={} t.map={a=t,b=t} return t";
  max_bytes = 1 << 20;
  CHECK(eval(script) == "out of memory");
  for (const auto action : {store::reply::on_overflow::finish, store::reply::on_overflow::abort}) {
    store::reply out;
    out.set_limit(100'000);
    const auto begin = out.begin_command(action);
    CHECK(engine.run({{script, script}}, *this, out) == store::lua::run_status::finished);
    CHECK(!out.end_command(begin));
  }
}

TEST_CASE_FIXTURE(engine_fixture, "a cyclic reply ends with an error") {
  CHECK(eval("local t={} t[1]=t return t").ends_with("-ERR reached lua stack limit"));
}

} // namespace troupe::test::sandbox_test
