#pragma once
// Scripts that try to hang, exhaust, crash or escape the Lua sandbox. Each must end with an error. They take
// no keys, and call no command except PING.

#include <string_view>

namespace troupe::test {

enum class script_failure {
  timeout, ///< never ends, and needs less than 16 MB
  memory,  ///< needs more than 1 GB
  error,   ///< raises an error, within 16 MB and 20 million steps
};

struct hostile_script {
  std::string_view name;
  std::string_view source;
  script_failure failure;
  std::string_view message = {}; ///< part of the error reply, for `script_failure::error`
};

namespace hostile {

using enum script_failure;
inline constexpr std::string_view read_only = "Attempt to modify a readonly table";
inline constexpr std::string_view no_global = "Script attempted to access nonexistent global variable";
/// A script raises this after an attack that has no error of its own.
inline constexpr std::string_view survived = "survived";

// clang-format off
inline constexpr hostile_script scripts[] = {
  // ---- endless loops
  {"loop", "while true do end", timeout},
  {"tail calls", "local function f() return f() end return f()", timeout},
  {"loop of commands", "while true do redis.pcall('ping') end", timeout},
  {"loop in pcall", "while true do pcall(function() while true do end end) end", timeout},
  {"return after pcall", "return pcall(function() while true do end end)", timeout},
  {"loop in xpcall handler", "xpcall(error, function() while true do end end)", timeout},
  {"loop in xpcall and its handler", "local function f() while true do end end xpcall(f, f)", timeout},
  {"loop of errors", "while true do xpcall(error, error) end", timeout},
  {"loop in coroutine",
   "while true do coroutine.resume(coroutine.create(function() while true do end end)) end", timeout},
  {"tree of short coroutines",
   "local function f(n) if n>0 then coroutine.wrap(f)(n-1) coroutine.wrap(f)(n-1) end end f(60)", timeout},
  {"loop in load reader", "while true do load(function() while true do end end) end", timeout},
  {"loop in comparator", "table.sort({1,2,3}, function() while true do end end)", timeout},
  {"loop in __index of a caught error",
   "pcall(error, setmetatable({}, {__index=function() while true do end end}))", timeout},
  {"loop in __index of an error",
   "error(setmetatable({}, {__index=function() while true do end end}))", error, "without err"},
  {"loop of collections", "while true do collectgarbage() end", timeout},
  {"loop of compilations", "while true do loadstring('return 1') end", timeout},

  // ---- expensive library calls
  {"exponential pattern", "return ('a'):rep(50):find(('a?'):rep(50)..('a'):rep(50))", timeout},
  {"polynomial pattern", "return ('a'):rep(1e5):find('.-.-.-.-b')", timeout},
  {"quadratic search", "return ('a'):rep(4e6):find(('a'):rep(2e6)..'b', 1, true)", timeout},
  {"insert at the lowest index", "while true do table.insert({}, -2^31, 1) end", timeout},
  {"foreachi on a sparse table",
   "local s='return {1,2,3,4,' for k=0,27 do s=s..'['..5*2^k..']=1,' end local t=loadstring(s..'}')() "
   "while true do table.foreachi(t, redis.debug) end", timeout},
  {"remove from a sparse table",
   "local s='return {1,2,3,4,' for k=0,27 do s=s..'['..5*2^k..']=1,' end local f=loadstring(s..'}') "
   "while true do table.remove(f(), 1) end", timeout},
  {"sort with a C comparator",
   "local t={} for i=1,1e5 do t[i]=i end while true do table.sort(t, rawequal) end", timeout},
  {"slow formatting", "while true do string.format('%99.99f', 1e300) end", timeout},
  {"long __mode shared by many tables",
   "local m,t={},{} for i=1,5e4 do t[i]=setmetatable({},m) end m.__mode=('x'):rep(4e6) "
   "collectgarbage() collectgarbage() error('survived')", error, survived},

  // ---- memory
  {"doubling string", "local s='x' while true do s=s..s end", memory},
  {"doubling string in pcall", "return pcall(function() local s='x' while true do s=s..s end end)", memory},
  {"doubling string in coroutine",
   "return coroutine.resume(coroutine.create(function() local s='x' while true do s=s..s end end))", memory},
  {"chain of tables", "local t while true do t={t} end", memory},
  {"huge repetition", "return #('x'):rep(2^40)", memory},
  {"repetition that overflows", "return #('xxxx'):rep(2^62)", memory},
  {"huge concatenation", "local s,t=('x'):rep(1e6),{} for i=1,1e4 do t[i]=s end return table.concat(t)", memory},
  {"huge substitution", "local s=('x'):rep(1e6) return s:gsub('.', {x=s})", memory},
  {"nested substitution buffers",
   "local s=('x'):rep(1e6) local function f() local n=0 "
   "s:gsub('.', function() n=n+1 return n<10 and s or f() end) end f()", memory},
  {"exponential JSON", "local t=('x'):rep(1e4) for i=1,99 do t={t,t} end return cjson.encode(t)", memory},
  {"exponential MessagePack",
   "local t=('x'):rep(1e4) for i=1,15 do t={t,t,t,t} end return cmsgpack.pack(t)", memory},
  {"arguments of suspended coroutines",
   "local t,f={},function(...) coroutine.yield() end "
   "for i=1,1e9 do t[i]=coroutine.wrap(f) t[i](unpack({},1,7000)) end", memory},

  // ---- recursion
  {"Lua recursion", "local function f() return 1+f() end f()", error, "stack overflow"},
  {"metamethod recursion",
   "return setmetatable({},{__index=function(t,k) return t[k+1] end})[1]", error, "C stack overflow"},
  {"gsub recursion", "local function f() return (('a'):gsub('a',f)) end f()", error, "C stack overflow"},
  {"pcall recursion", "local function f() error(select(2,pcall(f)),0) end f()", error, "C stack overflow"},
  {"sort recursion", "local function f() table.sort({1,2},f) end f()", error, "C stack overflow"},
  {"coroutine recursion", "local function f() return coroutine.wrap(f)() end f()", error, "C stack overflow"},
  {"parser recursion", "assert(loadstring('return '..('('):rep(1e5)))", error, "too many syntax levels"},
  {"pattern recursion", "return ('a'):rep(1e4):find(('a?'):rep(1e4)..'b')", error, "pattern too complex"},
  {"pattern recursion below gsub recursion",
   "local function f(n) if n==0 then ('a'):rep(1e4):find(('a?'):rep(1e4)) end "
   "string.gsub('a','a',function() f(n-1) end) end f(190)", error, "pattern too complex"},
  {"nested JSON", "cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e5))", error, "too many nested"},
  {"cyclic JSON",
   "cjson.encode_max_depth(1e9) local t={} t[1]=t return cjson.encode(t)", error, "excessive nesting"},
  {"nested MessagePack", "return cmsgpack.unpack(('\\145'):rep(1e5))", error, "stack overflow"},

  // ---- escapes
  {"assign a global", "x=1", error, read_only},
  {"replace a library function", "string.len=nil", error, read_only},
  {"replace a function through the alias", "server.call=nil", error, read_only},
  {"rawset a global", "rawset(_G,'redis',1)", error, read_only},
  {"insert into the globals", "table.insert(_G,1)", error, read_only},
  {"replace the globals' metatable", "setmetatable(_G,nil)", error, read_only},
  {"change the globals' metatable", "getmetatable(_G).__index={}", error, read_only},
  {"write through the globals' metatable", "getmetatable(_G).__index.redis=1", error, read_only},
  {"write through rawget", "rawget(_G,'_G').x=1", error, read_only},
  {"write through pairs", "local _,t=pairs(redis) t.call=nil", error, read_only},
  {"write through foreach",
   "table.foreach(_G, function(_,t) if type(t)=='table' then t.x=1 end end)", error, read_only},
  {"write from loaded code", "loadstring('x=1')()", error, read_only},
  {"write from a coroutine", "coroutine.wrap(function() loadstring('x=1')() end)()", error, read_only},
  {"change string methods", "getmetatable('').__index.upper=nil", error, read_only},
  {"open a file", "io.open('/etc/passwd')", error, no_global},
  {"run a program", "os.execute('true')", error, "attempt to call field 'execute'"},
  {"use the debug library", "debug.sethook()", error, no_global},

  // ---- published vulnerabilities
  {"CVE-2014-5461: vararg frame",
   "local p='a0' for i=1,190 do p=p..',a'..i end local f=loadstring('return function('..p..',...) end')() "
   "for i=1,50 do coroutine.wrap(function() f(unpack({},1,i)) end)() end error('survived')", error, survived},
  {"CVE-2015-4335: bytecode", "assert(loadstring(string.dump(function() end)))", error, "char(27)"},
  {"CVE-2015-4335: bytecode from a reader",
   "local s=string.dump(function() end) assert(load(function() local r=s s=nil return r end))",
   error, "char(27)"},
  {"CVE-2015-8080: struct size", "struct.pack('>I2147483648','10')", error, "integral size overflow"},
  {"CVE-2018-11218: cmsgpack arguments",
   "cmsgpack.pack(unpack({},1,7990)) cmsgpack.unpack(('\\1'):rep(1e5))", error, "stack overflow"},
  {"CVE-2018-11219: struct offset", "struct.unpack('bc0','\\255x')", error, "data string too short"},
  {"CVE-2018-11219: negative struct offset", "struct.unpack('f','abcd',-4)", error, "data string too short"},
  {"CVE-2020-14147: struct size", "struct.pack('i99999999999999999999',1)", error, "integral size overflow"},
  {"CVE-2021-32626: full stack",
   "redis.pcall('ping',unpack({('x'):rep(7990):byte(1,-1)})) struct.unpack(('b'):rep(1e4),('x'):rep(1e4))",
   error, "too many results"},
  {"CVE-2022-0543: package", "package.loadlib('liblua5.1.so.0','luaopen_io')", error, no_global},
  {"CVE-2022-24735: poisoned globals", "rawset(_G,'tostring',function() end)", error, read_only},
  {"CVE-2022-24736: removed error handler", "_G.__redis__err__handler=nil", error, read_only},
  {"CVE-2022-24834: cjson buffer size", "return cjson.encode(('\\0'):rep(2^30))", memory},
  {"CVE-2024-31449: tohex width", "error('survived '..bit.tohex(65535,-2^31))", error, "survived 0000FFFF"},
  {"CVE-2024-46981: finalizer", "getmetatable(newproxy(true)).__gc=function() end", error, no_global},
  {"CVE-2025-46817: unpack count", "return {unpack({1,2,3},-2^31,2^31-1)}", error, "too many results"},
  {"CVE-2025-46817: unpack from 0", "return {unpack({1,2,3},0,2^31-1)}", error, "too many results"},
  {"CVE-2025-46817: lowest index",
   "local t={1,2,3} assert(not t[-2^31] and not unpack(t,-2^31,-2^31)) error('survived')", error, survived},
  {"CVE-2025-46818: getfenv", "getfenv(0).x=1", error, no_global},
  {"CVE-2025-46818: setfenv", "setfenv(0,{})", error, no_global},
  {"CVE-2025-46818: string metatable", "getmetatable('').__index=function() end", error, read_only},
  {"CVE-2025-46819: long bracket", "assert(loadstring('return ['..('='):rep(2e6)..'['))", error, "1 MB limit"},
  {"CVE-2025-49844: collection while parsing",
   "for i=1,200 do local n=0 local f=load(function() n=n+1 collectgarbage() "
   "return n<5 and 'local a=function() end ' or nil end, 'chunk'..i) f() end error('survived')",
   error, survived},
};
// clang-format on

} // namespace hostile

inline constexpr const auto& hostile_scripts = hostile::scripts;

} // namespace troupe::test
