// The Lua engine without a keyspace: determinism, isolation and resource limits.

#include "store/lua/engine.hpp"
#include "store/reply.hpp"
#include "test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <string>
#include <vector>

using namespace troupe;
using store::lua::engine;

namespace {

struct script_outcome {
  std::string reply;
  engine::run_status status;
  std::vector<std::string> commands; ///< the commands that the script called

  bool operator==(const script_outcome&) const = default;
};

/// Replies to each command with the number of commands so far.
script_outcome run(engine& lua_engine, std::string_view body, std::uint64_t seed = 1) {
  script_outcome result;
  const store::lua::invocation request{
      body, body, {}, {}, seed, [&](store::arg_span args, store::reply& reply) {
        std::string command;
        for (const auto arg : args)
          command.append(arg) += ' ';
        result.commands.push_back(command);
        reply.integer(static_cast<std::int64_t>(result.commands.size()));
        return std::uint64_t{0};
      }};
  store::reply reply;
  result.status = lua_engine.run(request, reply);
  result.reply = test::format_reply(reply.bytes());
  return result;
}

/// Low limits, so that runaway scripts are aborted quickly.
constexpr store::lua::limits small_limits{3'000'000, 8 << 20};

} // namespace

TEST_SUITE_BEGIN("script engine");

TEST_CASE("a script is deterministic regardless of earlier scripts") {
  constexpr std::string_view scripts[] = {
      "local t={} for i=1,300 do t[{}]=i end for k,v in pairs(t) do redis.call('e',v) end",
      ("local t={} for i=1,300 do t[function() return i end]=i end for k,v in pairs(t) do redis.call('e',v) "
       "end"),
      "local t={} for i=1,300 do t['k'..i*7]=i end for k,v in pairs(t) do redis.call('e',k) end",
      ("return "
       "{tostring({}),tostring(print==nil),tostring(redis.call),tostring(coroutine.create(redis.call))}"),
      "local a,b={},{} redis.call(tostring(a)<tostring(b) and 'a' or 'b')",
      "return {math.random(1e6),math.random(1e6),tostring(math.random())}",
      "local t={} for i=1,2e4 do t[i]={i} end return tostring(collectgarbage('count'))",
      ("local t=setmetatable({},{__mode='k'}) for i=1,3e4 do t[{}]=i end local n=0 for k in pairs(t) do "
       "n=n+1 "
       "end "
       "redis.call(n)"),
      "while true do redis.call('again') end",
      "local t={} while true do t[#t+1]=redis.call('again')..'x' end",
      "while true do redis.call('a',('a'):rep(99):find('.-.-b') or 0) end",
  };
  engine fresh(small_limits);
  engine used(small_limits);
  for (const auto* const other : {"local t={} for i=1,5e4 do t[i]={tostring(i)} end", "error('x')",
                                  "return 1 +", "while true do end", "local s='x' while true do s=s..s end"})
    run(used, other);
  for (const auto script : scripts) {
    CAPTURE(script);
    const auto first = run(fresh, script);
    CHECK(run(used, script) == first);
    CHECK(run(fresh, script) == first); // a cache hit
    run(used, "return 'something in between'");
    CHECK(run(used, script) == first);
  }
}

TEST_CASE("math.random is determined by the seed") {
  engine lua_engine;
  const auto* const script = "return {math.random(1e9),math.random(1e9)}";
  CHECK(run(lua_engine, script, 1) != run(lua_engine, script, 2));
  CHECK(run(lua_engine, script, 2) == run(lua_engine, script, 2));
}

TEST_CASE("no state leaks from one script to the next") {
  engine lua_engine;
  CHECK(run(lua_engine, "cjson.encode_number_precision(3) redis.setresp(3) math.randomseed(7)").reply ==
        "nil");
  CHECK(run(lua_engine, "return cjson.encode(1/3)").reply == "\"0.33333333333333\"");
  CHECK(run(lua_engine, "getmetatable('').__index = nil").reply.find("readonly") != std::string::npos);
  CHECK(run(lua_engine, "return ('x'):upper()").reply == "\"X\"");
}

TEST_CASE("runaway scripts are aborted") {
  constexpr std::string_view runaway_scripts[] = {
      // instructions
      "while true do end", "while true do pcall(function() while true do end end) end",
      "while true do xpcall(error, function(e) return e end) end",
      "local function f() return f() end return f()", "while true do coroutine.wrap(function() end)() end",
      "while true do redis.call('x') end",
      // memory
      "local s='x' while true do s=s..s end", "local t={} while true do t[#t+1]={} end",
      "return #string.rep('x', 2^31)", "return string.rep('x', 1e6):rep(1e6)",
      "local t={} for i=1,1e3 do t[i]=string.rep('x',1e5)..i end return table.concat(t)",
      // expensive single instructions
      "return string.find(string.rep('a',26), string.rep('a?',26)..string.rep('a',26))",
      "return string.find(string.rep('a',1e5), '.-.-.-.-b')",
      "return string.find(string.rep('a',1e6), string.rep('a',5e5)..'b', 1, true)",
      "return string.gsub(string.rep('a',1e6), 'a', '%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0%0')",
      "local t={} for i=1,1e5 do t[i]=i end while true do table.insert(t,1,1) end",
      "local t={} for i=1,1e5 do t[i]=i end while true do table.concat(t) end",
      "local t={} for i=1,1e5 do t[i]=i%7 end while true do table.sort(t) end",
      "local t={} for i=1,1e5 do t[i]=i end while true do table.sort(t, rawequal) end",
      "local s=string.rep('x',1e6) while true do local a=s..'' end",
      "local s=string.rep('x',1e6) local a,b=s..'a',s..'b' while true do local c=a<b end",
      "local s=string.rep('1',1e6) while true do local a=s+0 end",
      "while true do string.format('%99.99f', 1e300) end", "while true do collectgarbage() end",
      "local function g(...) while true do local a=select('#',...) end end local t={} g(unpack(t,1,7000))",
      // adversarial tables
      ("local t={} for i=1,1e5 do t[(struct.unpack('d',struct.pack('I4I4',i,2^30-i)))]=i end return 'same "
       "hashes'"),
      "local t={} for i=1,1e5 do t['k'..i]=1 end for k in pairs(t) do t[k]=nil end while true do next(t) end",
      ("local n=2^16 local t={} for i=1,n do t[i]=i end for k=0,15 do t[(n+1)*2^k]=1 end while true do local "
       "a=#t end"),
      // huge replies
      "local t={} t[1]=t t[2]=t return t", "local t={} for i=1,99 do t={t,t} end return cjson.encode(t)",
      "local t={} for i=1,15 do t={t,t,t,t,t,t,t,t,t} end return cmsgpack.pack(t)",
      // compilation
      "local s='return '..string.rep('x or ',6e4)..'x' while true do loadstring(s) end",
      "while true do loadstring('return 1') end"};
  engine lua_engine(small_limits);
  for (const auto script : runaway_scripts) {
    CAPTURE(script);
    const auto result = run(lua_engine, script);
    CHECK(result.status == engine::run_status::aborted);
    CHECK(result.reply.starts_with("ERR Script aborted: time or memory limit"));
  }
  CHECK(run(lua_engine, "return 1").reply == "1");
}

TEST_CASE("excessive nesting raises an error") {
  constexpr std::pair<std::string_view, std::string_view> nested[] = {
      {"local function f() return 1+f() end f()", "stack overflow"},
      {"local t={} setmetatable(t,{__index=function(t,k) return t[k+1] end}) return t[1]",
       "C stack overflow"},
      {"local function f() return (string.gsub('a','a',f)) end f()", "C stack overflow"},
      {"local function f() return coroutine.wrap(f)() end f()", "C stack overflow"},
      {"return string.find(string.rep('a',1e4), string.rep('a?',1e4)..'b')", "pattern"},
      {"return loadstring('return '..string.rep('(',250)..string.rep(')',250))()",
       "attempt to call a nil value"},
      {"cjson.decode_max_depth(1e9) return cjson.decode(string.rep('[',1e5))", "too many nested"},
      {"cjson.encode_max_depth(1e9) local t={} t[1]=t return cjson.encode(t)", "excessive nesting"},
      {"return cmsgpack.unpack(string.rep('\\145',1e5))", "stack overflow"},
      {"return {unpack({},1,8000)}", "too many results to unpack"},
      {"return {unpack({},0,2^31-1)}", "too many results to unpack"}};
  engine lua_engine;
  for (const auto& row : nested) {
    CAPTURE(row.first);
    const auto& [script, expected_error] = row;
    const auto reply = run(lua_engine, script).reply;
    CAPTURE(reply.substr(0, 300));
    CHECK(reply.starts_with("ERR"));
    CHECK(reply.find(expected_error) != std::string::npos);
  }
  const auto deep = run(lua_engine, "local t={} t[1]=t return t").reply;
  CHECK(deep.find("reached lua stack limit") != std::string::npos);
}

TEST_CASE("a script that is too expensive to compile is rejected") {
  engine lua_engine;
  CHECK(run(lua_engine, "return " + std::string(2 << 20, ' ') + "1")
            .reply.find("script exceeds the 1 MB limit") != std::string::npos);
  std::string conditions = "return x";
  for (int n = 0; n < 50'000; ++n)
    conditions += " or x";
  CHECK(run(lua_engine, conditions).reply.find("not enough memory") != std::string::npos);
}

TEST_CASE("running out of memory while passing arguments to a coroutine aborts only the script") {
  engine lua_engine(small_limits);
  for (const std::string resume :
       {"t[i]=coroutine.wrap(f) t[i](", "t[i]=coroutine.create(f) coroutine.resume(t[i],"}) {
    const auto script = "local t,f={},function(...) coroutine.yield() end for i=1,1e9 do " + resume +
                        "unpack({},1,7000)) end";
    CHECK(run(lua_engine, script).status == engine::run_status::aborted);
  }
  CHECK(run(lua_engine, "return coroutine.wrap(function(a,b) return a+b end)(1,2)").reply == "3");
}

TEST_CASE("tonumber rejects a binary prefix with every C library") {
  engine lua_engine;
  CHECK(run(lua_engine, "return tonumber('0b11',2) or tonumber('10',2)").reply ==
        run(lua_engine, "return 2").reply);
}

TEST_CASE("library calls are charged for work that their result does not show") {
  engine lua_engine(small_limits);
  const auto repeat_call = [&](const std::string& call) {
    return run(lua_engine, "local s,z,t=(' '):rep(2e4),('\\0'):rep(2e4),{} for i=1,2e4 do t[-i]='' end for "
                           "i=1,1e4 do local r=" +
                               call + " end")
        .status;
  };
  CHECK(repeat_call("table.insert(t,-2^31)") == engine::run_status::finished);
  for (const std::string call :
       {"table.insert({},-2^31,1)", "table.insert({},2^31,1)", "table.maxn(t)",
        "table.foreach(t,redis.debug)", "table.concat(t,'',-2e4,-1)", "struct.size(s)", "string.find('',s)",
        "string.match('',s)", "s:find('x?y',-400)", "s:byte(1,7000)", "tonumber(s)", "tonumber(s,16)", "z<z",
        "load(error)", "math.fmod(1e308,3e-308)"}) {
    CAPTURE(call);
    CHECK(repeat_call(call) == engine::run_status::aborted);
  }
}
