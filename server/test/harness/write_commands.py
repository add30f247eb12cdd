"""Every write command with its options, on keys that are absent, of another type, and of several sizes."""
import itertools

FAR = 4_000_000_000  # in seconds, as a TTL and as a point in time
FAR_MS = 1000 * FAR

# For each type: the commands that give a key, K, one of its states, and then the commands to try on the keys A and B.
# `|` separates alternatives, `,` the words within one, and `_` is no word.
TYPES = {
    "key": (["SET K 1", f"SET K 1 EXAT {FAR}"], f"""
        DEL|UNLINK A _|A|B
        RENAME|RENAMENX A A|B
        COPY A A|B _|REPLACE _|DB,1
        MOVE A 0|1
        EXPIRE|EXPIREAT A -1|0|{FAR} _|NX|XX|GT|LT
        PEXPIRE|PEXPIREAT A -1|{FAR_MS} _|NX|XX|GT|LT
        PERSIST A
        RESTORE|RESTORE-ASKING A 0|{FAR_MS} PAYLOAD _|REPLACE _|ABSTTL
        RESTORE A 1 PAYLOAD _|REPLACE ABSTTL
        FLUSHALL|FLUSHDB
        SWAPDB 0 0|1"""),
    "string": (["SET K 1", "SET K ''", f"SET K 1 EXAT {FAR}"], f"""
        SET A 1|2 _|NX|XX|IFEQ,1 _|GET _|KEEPTTL|EX,{FAR}|EXAT,{FAR}|PXAT,1
        SETNX|GETSET|APPEND|DELIFEQ A 1|''
        SETEX|PSETEX A {FAR} 1
        MSET|MSETNX A 1 A|B 2
        MSETEX 2 A 1 A|B 2 _|NX|XX _|KEEPTTL|EX,{FAR}|PXAT,1
        GETDEL|INCR|DECR A
        GETEX A _|PERSIST|EX,{FAR}|EXAT,{FAR}|PXAT,1
        INCRBY|DECRBY|INCRBYFLOAT A 0|1
        SETRANGE A 0|5 1|2|''
        SETBIT A 0|2|100 0|1
        BITFIELD A _|OVERFLOW,FAIL SET|INCRBY u8 0|100 0|49|300
        BITFIELD A _|GET,u8,0|SET,u8,0,1,SET,u8,0,49
        BITOP AND|OR|XOR|NOT A A|B"""),
    "hyperloglog": (["PFADD K", "PFADD K x"], """
        PFADD A _|x|y
        PFMERGE|PFCOUNT A _|A|B"""),
    "list": (["RPUSH K 1", "RPUSH K 1 2 1"], """
        LPUSH|RPUSH|LPUSHX|RPUSHX A 1 _|2
        LPOP|RPOP A _|0|2|9
        BLPOP|BRPOP A B 0.002
        LMPOP|BLMPOP,0.002 2 A B LEFT|RIGHT _|COUNT,9
        LMOVE A A|B LEFT|RIGHT LEFT|RIGHT
        BLMOVE A A|B LEFT LEFT|RIGHT 0.002
        RPOPLPUSH A A|B
        BRPOPLPUSH A A|B 0.002
        LINSERT A BEFORE|AFTER 1|9 3
        LREM|LSET A 0|-1|5 1|9
        LTRIM A 0|1|9 0|-1
        SORT A _|LIMIT,0,0 _|STORE,A|STORE,B"""),
    "hash": (["HSET K f 1", "HSET K f 1 g 2", f"HSETEX K EXAT {FAR} FIELDS 1 f 1"], f"""
        HSET|HMSET|HSETNX|HINCRBY|HINCRBYFLOAT A f|h 0|1
        HDEL A f|h _|g
        HGETDEL|HPERSIST A FIELDS 1,f|1,h|2,f,g
        HEXPIRE|HEXPIREAT A 0|{FAR} _|NX|XX|GT|LT FIELDS 1,f|1,h|2,f,g
        HPEXPIRE|HPEXPIREAT A 0|{FAR_MS} FIELDS 1,f|1,h|2,f,g
        HGETEX A _|PERSIST|EXAT,{FAR}|PXAT,1 FIELDS 1,f|1,h|2,f,g
        HSETEX A _|FNX|FXX|NX|XX _|KEEPTTL|EXAT,{FAR}|PXAT,1 FIELDS 1,f,1|1,h,1|2,f,1,g,1"""),
    "set": (["SADD K x", "SADD K y", "SADD K x y"], """
        SADD|SREM A x _|y
        SPOP A _|0|1|9
        SMOVE A A|B x
        SDIFFSTORE|SINTERSTORE|SUNIONSTORE A A|B _|B"""),
    "sorted-set": (["ZADD K 1 x", "ZADD K 1 x 1 y"], """
        ZADD A _|NX|XX|GT|LT _|INCR 0|1|2 x|z
        ZINCRBY A 0|1 x|z
        ZREM A x|z _|y
        ZPOPMIN|ZPOPMAX A _|0|9
        BZPOPMIN|BZPOPMAX A B 0.002
        ZMPOP|BZMPOP,0.002 2 A B MIN|MAX _|COUNT,9
        ZREMRANGEBYRANK|ZREMRANGEBYSCORE A 0|5 0|9
        ZREMRANGEBYLEX A -|[y|[z +
        ZRANGESTORE A A|B 0|5 9
        ZDIFFSTORE|ZINTERSTORE|ZUNIONSTORE A 1,B|2,A,B"""),
    "geo": (["GEOADD K 1 1 x"], """
        GEOADD A _|NX|XX 1|2 1 x|y
        GEORADIUS A 1|50 1 9 km _|STORE,A|STORE,B|STOREDIST,B
        GEORADIUSBYMEMBER A x 9 km _|STORE,A|STORE,B
        GEOSEARCHSTORE A A|B FROMLONLAT 1|50 1 BYRADIUS 9 km"""),
    "stream": (["XADD K 1 f v", "XGROUP CREATE K g 0 MKSTREAM",
                "XADD K 1 f v; XADD K 2 f v; XGROUP CREATE K g 0; XREADGROUP GROUP g c COUNT 1 STREAMS K >"], """
        XADD A _|NOMKSTREAM _|MAXLEN,0|MAXLEN,9|MINID,2 1|5 f v
        XTRIM A MAXLEN|MINID _|~ 0|9
        XDEL|XSETID A 1|2|9
        XGROUP CREATE A g|h 0 _|MKSTREAM
        XGROUP SETID A g|h 0|1|$
        XGROUP DESTROY A g|h
        XGROUP CREATECONSUMER|DELCONSUMER A g c|d
        XREADGROUP GROUP g c|d _|NOACK|BLOCK,1 STREAMS A,>|A,0|A,B,>,>
        XACK A g 1|9
        XCLAIM|XAUTOCLAIM A g c|d 0 1|9"""),
}


def commands_of(kind):
    for line in TYPES[kind][1].strip().splitlines():
        for choice in itertools.product(*(word.split("|") for word in line.split())):
            yield " ".join(word.replace(",", " ") for word in choice if word != "_")


def cases_of(kind):
    """Yields the commands that prepare the keys, and the command to try."""
    states = ["DEL K", "SET K 1" if kind == "set" else "SADD K 1", *TYPES[kind][0]]
    for line in commands_of(kind):
        for a, b in itertools.product(states, states if "B" in line.split() else states[:1]):
            yield [*a.replace(" K", " A").split("; "), *b.replace(" K", " B").split("; ")], line
