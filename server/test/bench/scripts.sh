#!/bin/sh
# Compares Lua scripts on troupe-server and on redis-server with appendfsync always:
# server/scripts/bench scripts [ROUNDS]
# 50 clients run a rate limiter (INCR and EXPIRE) on 1,000 or 1,000,000 keys, and push to a list of 1,000,000 elements.
# The servers alternate. Prints requests per second, as medians of 3 rounds.
# Direct usage: scripts.sh TROUPE_SERVER [ROUNDS]
set -eu
server=$1
rounds=${2:-3}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

limiter="local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 600) return n"
push="return redis.call('RPUSH', KEYS[1], ARGV[1])"

# fill COUNT AWK_FORMAT: sends COUNT inline commands; the format gets the command's number
fill() {
  awk -v n="$1" -v format="$2\r\n" 'BEGIN { for (i = 0; i < n; i++) printf format, i }' |
    redis-cli -p $port --pipe >/dev/null
}

# measure NAME WORKLOAD KEYS SCRIPT ARGUMENT...: appends a row of workload,server,requests/s
measure() {
  row="$2,$1"
  keys=$3
  sha=$(redis-cli -p $port script load "$4")
  shift 4
  redis-benchmark -p $port -c 50 -n 50000 -r "$keys" --csv evalsha "$sha" 1 "$@" |
    awk -F'"' -v row="$row" 'NR == 2 { print row "," $4 }' >>"$work_dir/all"
}

for _ in $(seq "$rounds"); do
  for name in redis troupe cluster; do
    start $name
    fill 1000 "SET rate:%012d 0"
    measure $name "limiter on 1000 keys" 1000 "$limiter" rate:__rand_int__
    fill 1000000 "SET rate:%012d 0"
    measure $name "limiter on 1000000 keys" 1000000 "$limiter" rate:__rand_int__
    fill 1000000 "RPUSH jobs job:%d"
    measure $name "push to a list of 1000000" 1000000 "$push" jobs job:__rand_int__
  done
done

sort -t, -k1,1 -k2,2 -k3,3n "$work_dir/all" | awk -F, -v middle=$(((rounds + 1) / 2)) '
  BEGIN { printf "%-26s %8s %8s %6s %8s %6s\n", "workload", "redis", "1 node", "ratio", "3 nodes", "ratio" }
  ++seen[$1, $2] == middle { rate[$2] = $3 }
  $2 == "troupe" && seen[$1, $2] == middle {
    printf "%-26s %8.0f %8.0f %6.2f %8.0f %6.2f\n", $1, rate["redis"], $3, $3 / rate["redis"], rate["cluster"],
      rate["cluster"] / rate["redis"]
  }'
