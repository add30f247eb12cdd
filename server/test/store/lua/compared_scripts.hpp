#pragma once
// The scripts that redis_scripts_test.cpp runs on Troupe and on Redis.

#include <string_view>

namespace troupe::test::compared {

/// One script per line. Each runs on an empty keyspace.
inline constexpr std::string_view scripts = R"lua(
-- replies
local t={} for k,v in pairs(getmetatable('')) do t[#t+1]=k end return t
return {1,{2,{3,{err='x'}}}}
return {err='x',1}
return {3.7,'a',{ok='b'},{err='c'}}
return {ok=1}
return {err=1}
return {err=''}
return _VERSION
return {type(_G),type(getmetatable(_G))}
return ...
return select('#',...)
return setmetatable({},{__index={ok='meta'}})
return setmetatable({},{__index=function(t,k) if k==1 then return 'm' end end})
return {1,2,{[1]=3,[3]=4}}
return {[1]='a',[2]='b',ok='x',err='y'}
return {double=1}
return {double='1'}
return {map='x'}
return {map={a=1,b=2}}
return {set={a=1,b=2}}
return {big_number='12\r\n3'}
return {verbatim_string={string='abc'}}
return {verbatim_string={string='abc',format='markdown'}}
return {verbatim_string={string='abc',format='x'}}
return {verbatim_string='abc'}
return {true,false,nil}
#!lua

-- errors
local function f() return 1+f() end return f()
error({err='My err', source='xx', line=3})
error({err='-My err'})
error({err='MYERR'})
error('A\r\nB')
local f=function() error('inner') end f()
return coroutine.create(function() end)
error(true)
error({err=1})
error(print)
error('x',0)
error('x',2)
coroutine.wrap(function() error('x') end)()
local t=setmetatable({},{__index=function() error('idx') end}) return t.x
return {pcall(function() error({err='a',x=1}) end)}
return {pcall(function() error({x=1}) end)}
return {pcall(error)}
return {pcall(error,{err='q'})}
return {xpcall(function() error('x') end, function(e) return e..'!' end)}
return {xpcall(function() error({err='x'}) end, function(e) return type(e) end)}
return {select(2,pcall(function() local x=nil; x.y=1 end))}
return {pcall(setmetatable,string,{})}
return {pcall(rawset,string,'a',1)}
return {1,2,{err='x'},error}

-- redis
return redis.error_reply('')
return redis.error_reply('ERR')
return redis.error_reply('ERR  a')
return redis.status_reply('a\r\nb')
return redis.error_reply('-ERR x')
return redis.error_reply('x'),2
return redis.sha1hex('a','b')
return redis.log(2,{})
return redis.log('2','x')
return redis.log('x','x')
return redis.set_repl('x')
return redis.setresp('x')
return redis.setresp('3')
redis.error_reply('My err')
return redis.error_reply('My err')
return redis.error_reply('My')
return redis.error_reply('a b c')
return redis.error_reply('-')
return redis.error_reply(' x')
return redis.error_reply('-a')
return redis.error_reply('-a b')
return redis.error_reply('--a b')
return redis.error_reply('ab\ncd')
return redis.error_reply('a','b')
return redis.error_reply({})
return type(redis.error_reply('a').err)
return redis.error_reply('a').err
return redis.error_reply().err
return redis.status_reply('a').ok
return redis.status_reply(1).err
return redis.setresp(2)
return redis.sha1hex({})
local a,b=redis.log(2,'x') return b
return {pcall(redis.log)}
return {pcall(redis.setresp,5)}
return {pcall(redis.sha1hex)}
return {pcall(redis.acl_check_cmd,'foo')}
return {pcall(redis.acl_check_cmd,{})}
return {pcall(redis.breakpoint,1)}
return {redis.debug()}
return {redis.replicate_commands()}
return redis.log(1.5,'x')
return redis.set_repl(-1)
return redis.set_repl(1.5)
return redis.setresp(2.5)
return redis.breakpoint()==false
return redis.breakpoint()==nil

-- commands
return coroutine.wrap(function() coroutine.yield(redis.call('ping')) end)()
return redis.call('set','a','b')
return redis.call('set','a','b').ok
return redis.call('get','nokey')
return type(redis.call('get','nokey'))
return {redis.call('get','nokey')}
return redis.call('incrbyfloat','fl','1.5')
redis.call('set',1e15,'x') return redis.call('keys','1*')
return redis.pcall('set')
return redis.pcall('nosuch')
return redis.pcall(1,{})
return {pcall(redis.call,'nosuch')}
return {pcall(redis.call,'incr','a')}
return {pcall(redis.call,{})}
return {xpcall(function() return redis.call('incr','a') end,function(e) return type(e) end)}
return {coroutine.resume(coroutine.create(function() return redis.call('incr','a') end))}
coroutine.wrap(function() redis.call('nosuch') end)()
return redis.call('get')['err']
return redis.pcall('get')['err']
return redis.pcall('incr')
local e=redis.pcall('incr') error(e)
local e=redis.pcall('incr') error(e.err)
redis.call('hset','h','a',1) return redis.call('hgetall','h')
redis.call('zadd','z',1.5,'a') return redis.call('zscore','z','a')
return redis.call('zrange','z',0,-1,'withscores')
return redis.call('client','id')
return redis.call('config','get','maxmemory')
return redis.call('SCRIPT','exists','a')
return redis.call('watch','a')
return redis.call('exec')
return redis.call('discard')
return redis.call('hello',3)
return redis.call('quit')
return redis.call('object','encoding','h')
return redis.call('object')
return redis.call('dbsize')
return redis.call('flushall')
return redis.call('randomkey')
return redis.call('scan',0)
return redis.call('swapdb',0,1)
return redis.call('memory','usage','h')
return redis.call('client','setname','x')
return redis.call('client','reply','off')
return redis.call('monitor')
return redis.call('spop','nokey')
return redis.call('lmpop',1,'nokey','left')
return redis.call('reset')
return redis.call('psubscribe','x')
return redis.call('unsubscribe','x')
return redis.call('evalsha','x',0)
return redis.call('eval_ro','return 1',0)
return redis.call('shutdown')
return redis.call('set',true)
return redis.call(nil)
return redis.call('echo',4503599627370496)
return redis.call('echo',4503599627370495)
return redis.call('echo',-4503599627370497)
return redis.call('echo',9007199254740993)
return redis.call('echo',3.0)

-- setresp(3)
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) return {true,false}
redis.setresp(3) return redis.call('get','nokey')
redis.setresp(3) return {redis.call('get','nokey'),1}
redis.setresp(3) return redis.call('hgetall','nokey').map
redis.setresp(3) return redis.call('hgetall','h')
redis.setresp(3) return type(redis.call('hgetall','h').map)
redis.setresp(3) return redis.call('smembers','s')
redis.setresp(3) return redis.call('smembers','s').set.a
redis.setresp(3) return redis.call('zscore','z','a')
redis.setresp(3) return type(redis.call('zscore','z','a').double)
redis.setresp(3) return redis.call('zrange','z',0,-1,'withscores')

-- table and others
return load('return 1')
return collectgarbage()
return unpack({1,2,3})
return {unpack({},1,7000)}
return #{unpack({},1,8000)}
return #{unpack({},1,1e7)}
return tostring(2^53)..' '..tostring(1e15)..' '..tostring(0.1)..' '..tostring(1e100)..' '..tostring(-0.0)..' '..tostring(0/0)..' '..tostring(1/0)
local f=loadstring('error("x")','@abc') f()
local f=loadstring('error("x")') f()
return {loadstring('error("x"')}
return tostring(redis.log(2,1,2,nil))
return tostring(setmetatable({},{__tostring=function() return 'hey' end}))
return {pcall(unpack)}
return {pcall(collectgarbage,'x')}
return {pcall(table.insert,string,1)}
return {pcall(math.randomseed)}
return {pcall(math.random,0)}
return {pcall(math.random,2,1)}
return {pcall(math.random,1,2,3)}
return {pcall(table.sort,{3,1,'x'})}
return {pcall(table.sort,{1,2,3},1)}
return {pcall(table.concat,{1,{},3})}
return {pcall(table.concat,{},',',1,3)}
return {pcall(math.floor,'x')}
local t={} for i=1,9000 do t[i]=i end return #{pcall(redis.call,'del',unpack(t,1,7990))}
return {tonumber('0x10'),tonumber('10',2),tonumber(' 12 '),tonumber('1e2'),tonumber('z',36),tonumber(''),tonumber('0x')}
return {tonumber('nan') and 1 or 0,tonumber('inf') and 1 or 0,tonumber('infinity') and 1 or 0,tonumber('0x1p4') and 1 or 0}

-- string
return string.dump(function() end)
return loadstring(string.dump(function() return 1 end))()
return {loadstring(string.dump(function() return 1 end))}
return string.rep('x',-1)
return {pcall(string.rep)}
return {pcall(string.rep,'x','a')}
return {pcall(string.find,'a','[a')}
return {pcall(string.find,'a','%')}
return {pcall(string.find,'a','(a')}
return {pcall(string.find,'a','a)')}
return {pcall(string.find,'a','%1')}
return {pcall(string.find,'a','%b')}
return {pcall(string.find,'a','%ba')}
return {pcall(string.find,'a','%f')}
return {pcall(string.gsub,'a','a','%2')}
return {pcall(string.gsub,'a','a','%')}
return {pcall(string.gsub,'a','a',true)}
return {pcall(string.gsub,'a','a',function() return {} end)}
return {pcall(string.gsub,'a','a',{a=true})}
return {pcall(string.find,'a',string.rep('(a)',40))}
return {pcall(string.gmatch)}
return {pcall(string.gsub,'a')}
return {pcall(string.find,'a')}
return {string.find('abc','b',-1),string.find('abc','',10),string.find('abc','',4),string.find('abc','',3)}
return {string.find('a.c','.',1,true),string.find('abc','b()')}
return string.format('%5.2f|%d|%s|%q|%x|%c|%e|%g|%i|%u|%o|%%|%10s|%-5d|',1/3,3.7,'a','b"\n\0',255,65,1,1e20,5,7,8,'r',3)
return {pcall(string.format,'%y',1)}
return {pcall(string.format,'%d','x')}
return {pcall(string.format,'%s')}
return {string.byte('abc',1,-1)}
return {pcall(string.char,256)}

-- bit
return {pcall(bit.band)}
return {bit.band(0xffffffff,-1),bit.tohex(255),bit.tohex(255,-4),bit.tohex(-1,100),bit.tobit(2^32+5),bit.bswap(1),bit.rol(1,33),bit.arshift(-8,1),bit.rshift(-8,1),bit.lshift(1,31)}
return {bit.tobit(1.5),bit.tobit(2.5),bit.tobit(-1.5),bit.tobit(1e300),bit.tobit(2^31),bit.tobit('7')}
return {bit.tohex(1,0),bit.tohex(1,-2147483648)}

-- struct
return {struct.size('i'),struct.size('l'),struct.size('>I2'),struct.size('d'),struct.size('f'),struct.size('h'),struct.size('b'),struct.size('!8bi8'),struct.size('!bd'),struct.size('!4bd'),struct.size('bd')}
return {pcall(struct.size,'s')}
return {pcall(struct.size,'c0')}
return {pcall(struct.size,'i33')}
return {pcall(struct.size,'I3')}
return {pcall(struct.size,'!3i')}
return {pcall(struct.size,'c')}
return {pcall(struct.size,'(')}
return {pcall(struct.size,'x  ')}
return struct.pack('>I2',258)
return struct.pack('<I3',258)
return struct.pack('i8',-2)
return struct.pack('I16',5)
return struct.pack('i16',-5)
return {struct.unpack('i16',struct.pack('i16',-5))}
return struct.pack('s','abc')
return struct.pack('c0','abc')
return struct.pack('c2','abc')
return {pcall(struct.pack,'c5','abc')}
return {pcall(struct.pack,'i')}
return {pcall(struct.pack,'i','x')}
return struct.pack('!4bi',1,2)
return struct.pack('bxxb',1,2)
return struct.pack('d',1.5)
return struct.pack('>d',1.5)
return struct.pack('>f',1.5)
return struct.pack('b',300)
return struct.pack('i',3e10)
return struct.pack('i',-1.5)
return struct.pack('L',2^63)
return struct.pack('T',7)
return {struct.unpack('s','abc\0def')}
return {pcall(struct.unpack,'s','abc')}
return {struct.unpack('bc0','\3abcdef')}
return {pcall(struct.unpack,'c0','abc')}
return {pcall(struct.unpack,'bc0','\9abcdef')}
return {struct.unpack('>I2I2','\1\2\3\4')}
return {struct.unpack('>i2i2','\255\2\3\4',1)}
return {pcall(struct.unpack,'i','abc')}
return {struct.unpack('b','abc',3)}
return {pcall(struct.unpack,'b','abc',4)}
return {pcall(struct.unpack,'b','abc',0)}
return {pcall(struct.unpack,'b','abc',-1)}
return {struct.unpack('f',struct.pack('f',0.1))}
return tostring((struct.unpack('f',struct.pack('f',0.1))))
return tostring((struct.unpack('d',struct.pack('d',0.1))))
return tostring((struct.unpack('L',struct.pack('l',-1))))
return {struct.unpack('!4bi',struct.pack('!4bi',1,2))}
return {struct.unpack('>!2 b i ',struct.pack('>!2bi',1,2))}
return struct.pack('c0s','ab','cd')
return struct.pack('=I',1)
return struct.pack('!16bd',1,2)
return {pcall(struct.pack,'!5bd',1,2)}
return {pcall(struct.pack,'!64bd',1,2)}
return {pcall(struct.pack,'!1000000000000bd',1,2)}
return {pcall(struct.pack,'i0',1)}
return {pcall(struct.pack,'h5',1)}
return {pcall(struct.unpack,'','')}
return {struct.pack()}

-- cmsgpack
return cmsgpack.pack()
return cmsgpack.pack(nil)
return cmsgpack.pack({})
return cmsgpack.pack({1,2,nil,4})
return cmsgpack.pack({a=1})
return cmsgpack.pack({[1.5]=1})
return cmsgpack.pack({[0]=1})
return cmsgpack.pack(1.5,0.1,1e300,2^53,2^63,-2^63,2^64,1/0,-0.0)
return cmsgpack.pack(0/0)
return cmsgpack.pack(127,128,255,256,65535,65536,2^32-1,2^32,-1,-32,-33,-128,-129,-32768,-32769,-2^31,-2^31-1)
return cmsgpack.pack('abc',string.rep('x',32):sub(1,3),true,false)
return cmsgpack.pack(string.rep('x',40))
return cmsgpack.pack(function() end)
local t={} for i=1,20 do t={t} end return cmsgpack.pack(t)
return {cmsgpack.unpack(cmsgpack.pack(1,'a',{1,2,{a=3}}))}
return {cmsgpack.unpack('')}
return {pcall(cmsgpack.unpack,'')}
return {pcall(cmsgpack.unpack)}
return {pcall(cmsgpack.unpack,'\161')}
return {pcall(cmsgpack.unpack,'\193')}
return {pcall(cmsgpack.unpack,'\1\193')}
return {cmsgpack.unpack_one('\1\2\3')}
return {cmsgpack.unpack_one('\1\2\3',1)}
return {cmsgpack.unpack_one('\1\2\3',2)}
return {pcall(cmsgpack.unpack_one,'\1\2\3',3)}
return {pcall(cmsgpack.unpack_one,'\1\2\3',4)}
return {pcall(cmsgpack.unpack_one,'\1\2\3',-1)}
return {cmsgpack.unpack_limit('\1\2\3',2)}
return {cmsgpack.unpack_limit('\1\2\3',2,1)}
return {cmsgpack.unpack_limit('\1\2\3',0)}
return {cmsgpack.unpack_limit('\1\2\3',5)}
return {pcall(cmsgpack.unpack_limit,'\1\2\3',-1)}
return {cmsgpack.unpack('\192\1')}
return {cmsgpack.unpack('\196\3abc')}
return {pcall(cmsgpack.unpack,'\199\3\1abc')}
return {pcall(cmsgpack.unpack,'\212\1a')}
return {cmsgpack.unpack('\217\3abc\218\0\3abc')}
return {cmsgpack.unpack('\202\63\128\0\0\203\63\240\0\0\0\0\0\0')}
return tostring((cmsgpack.unpack('\207\255\255\255\255\255\255\255\255')))
return tostring((cmsgpack.unpack('\211\255\255\255\255\255\255\255\254')))
return {pcall(cmsgpack.unpack,'\129\192\1')}
return {pcall(cmsgpack.unpack,'\129\203\127\248\0\0\0\0\0\0\1')}
return {pcall(cmsgpack.unpack,'\221\255\255\255\255')}
return {pcall(cmsgpack.unpack,string.rep('\145',300)..'\1')}

-- cjson
return cjson.encode({a=1,b={1,2,3},c='x'})
return cjson.decode('{"a":1')
return cjson.encode({[1]=1,[1000]=1})
return cjson.encode(cjson.null)
return cjson.null
return cjson.encode(setmetatable({},{__index={a=1}}))
return tostring(cjson.null)
return redis.call('ping',cjson.null)
return cmsgpack.pack(cjson.null,print==nil)
return cjson._VERSION..cjson._NAME
return cjson.encode({})
return cjson.encode({1,2,3})
return cjson.encode({1,nil,3})
return cjson.encode({[1]=1,[5]=5})
return cjson.encode({[10]=1})
return cjson.encode({[11]=1})
return cjson.encode({[1]=1,a=2})
return cjson.encode({[1.5]='x',[-1]='y'})
return cjson.encode({[true]=1})
return {pcall(cjson.encode,{[{}]=1})}
return {pcall(cjson.encode,function() end)}
return {pcall(cjson.encode)}
return {pcall(cjson.encode,1,2)}
return cjson.encode('/\\"\b\f\n\r\t\0\1\127\255é')
return cjson.encode(1/3)..cjson.encode(1e15)..','..cjson.encode(123456789012345678)..','..cjson.encode(1e100)..','..cjson.encode(-0.0)..','..cjson.encode(100)
return {pcall(cjson.encode,1/0)}
return {pcall(cjson.encode,0/0)}
return {pcall(cjson.encode,{a=0/0})}
local t={} for i=1,1001 do t={t} end return {pcall(cjson.encode,t)}
local t={} for i=1,999 do t={t} end return #cjson.encode(t)
return cjson.decode('[1,2,{"a":null}]')
return {cjson.decode('{"a":[true,false,1.5e3,"x\\u00e9\\n"]}').a}
return {cjson.decode('"\\ud83d\\ude00"')}
return {pcall(cjson.decode,'"\\ud83d"')}
return {pcall(cjson.decode,'"\\ud83dx"')}
return {pcall(cjson.decode,'"\\x"')}
return {pcall(cjson.decode,'"\\u12"')}
return {pcall(cjson.decode,'"abc')}
return {pcall(cjson.decode,'')}
return {pcall(cjson.decode,' ')}
return {pcall(cjson.decode,'[1,2')}
return {pcall(cjson.decode,'[1,]')}
return {pcall(cjson.decode,'[1 2]')}
return {pcall(cjson.decode,'{"a" 1}')}
return {pcall(cjson.decode,'{a:1}')}
return {pcall(cjson.decode,'{"a":1,}')}
return {pcall(cjson.decode,'tru')}
return {pcall(cjson.decode,'true false')}
return {pcall(cjson.decode,'nul')}
return {cjson.decode('0x1F'),cjson.decode('1e5'),cjson.decode(' 12 ')}
return {pcall(cjson.decode,'nan')}
return {pcall(cjson.decode,'-inf')}
return {pcall(cjson.decode,'-')}
return {pcall(cjson.decode,'+1')}
return {pcall(cjson.decode,'01')}
return {pcall(cjson.decode,'-01')}
return {pcall(cjson.decode,'1.')}
return {pcall(cjson.decode,'.5')}
return {pcall(cjson.decode,'1.5.5')}
return {pcall(cjson.decode,'"a\nb"')}
return {pcall(cjson.decode,'"a\0b"')}
return {pcall(cjson.decode,'a\0b\0')}
return {pcall(cjson.decode,'\0a')}
return {pcall(cjson.decode,'[')}
return {pcall(cjson.decode,']')}
return {pcall(cjson.decode,'#')}
return {pcall(cjson.decode)}
return {pcall(cjson.decode,{})}
return {pcall(cjson.decode,12)}
return {pcall(cjson.decode,string.rep('[',1001)..string.rep(']',1001))}
return {cjson.encode_sparse_array(),cjson.encode_max_depth(),cjson.decode_max_depth(),cjson.encode_number_precision(),cjson.encode_keep_buffer(),cjson.encode_invalid_numbers(),cjson.decode_invalid_numbers()}
return {cjson.encode_sparse_array(true,3,5)}
cjson.encode_sparse_array(true) local r=cjson.encode({[1]=1,[1000]=2}) cjson.encode_sparse_array(false,2,10) return r
cjson.encode_number_precision(3) local r=cjson.encode(1/3) cjson.encode_number_precision(14) return r
return {pcall(cjson.encode_number_precision,17)}
return {pcall(cjson.encode_number_precision,15)}
return {pcall(cjson.encode_number_precision,0)}
return {pcall(cjson.encode_number_precision,'x')}
return {pcall(cjson.encode_max_depth,0)}
return {pcall(cjson.encode_sparse_array,1)}
return {pcall(cjson.encode_sparse_array,false,-1)}
return {pcall(cjson.encode_invalid_numbers,'x')}
cjson.encode_invalid_numbers('null') local r=cjson.encode(0/0) cjson.encode_invalid_numbers(true) r=r..cjson.encode({0/0,1/0,-1/0}) cjson.encode_invalid_numbers(false) return r
cjson.decode_invalid_numbers(false) local r={pcall(cjson.decode,'nan')} r[3]=select(2,pcall(cjson.decode,'0x10')) r[4]=select(2,pcall(cjson.decode,'01')) cjson.decode_invalid_numbers(true) return r
cjson.decode_max_depth(2) local r={pcall(cjson.decode,'[[[1]]]')} cjson.decode_max_depth(1000) return r
cjson.encode_max_depth(2) local r={pcall(cjson.encode,{{{1}}})} cjson.encode_max_depth(1000) return r
return {pcall(cjson.decode_max_depth,0)}
return {pcall(cjson.encode_keep_buffer,'x')}
return type(cjson.new())
return cjson.decode('{"a":1}',1)
return cjson.encode({{},{a={}},cjson.null,true})
return cjson.decode('[]')
return {cjson.decode('"/\\/"')}
return {pcall(cjson.decode,'\255\254a')}
return {pcall(cjson.decode,'1,')}
return {pcall(cjson.decode,'nanx')}
return {pcall(cjson.decode,'infinity')}
return {pcall(cjson.decode,'Infinity')}
return {pcall(cjson.decode,'-nan')}
return {pcall(cjson.decode,'0x')}
return {pcall(cjson.decode,'1e')}
return {pcall(cjson.decode,'--1')}
return {pcall(cjson.decode,'{"a":1,"a":2}')}
return {pcall(cjson.decode,'{1:2}')}
return {pcall(cjson.decode,'{"a":}')}
return {pcall(cjson.decode,'[,1]')}
return {pcall(cjson.decode,'"\\ud800\\u0041"')}
return {pcall(cjson.decode,'"\\udc00"')}
return {cjson.decode('"\\u0000"')}
return {cjson.decode('"\\u07ff\\u0800\\uffff"')}
)lua";

/// Scripts whose result has changed since Redis 7.0.
inline constexpr std::string_view version_dependent_scripts = R"lua(
return redis.acl_check_cmd('get')
return redis.acl_check_cmd('set','a')
return redis.log(-1,'x')
redis.call('set',123456789012345678,'x') return redis.call('keys','*')
return redis.call('wait',0,0)
return redis.call('blpop','nokey',1)
return redis.call('echo',-0.0)
return redis.call('echo',1e17)
return redis.call('echo',1e-5)
)lua";

} // namespace troupe::test::compared
