#!/bin/sh
# Compares the memory of one durable troupe-server and of redis-server: scripts/bench memory [--csv FILE]
# Prints MB: the peak resident size, and Troupe's used_memory. Redis's figure leaves out its rewrite child.
# --csv saves the table for scripts/plot memory.
# Direct usage: memory.sh TROUPE_SERVER [ARGUMENTS]
set -eu
server=$1
csv=
[ "${2:-}" != --csv ] || csv=$3
# shellcheck source=test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# measure WORKLOAD REQUESTS RANDOM_RANGE COMMAND...: appends a row of workload,Redis's peak,Troupe's peak,used_memory
measure() {
  row=$1
  requests=$2
  range=$3
  shift 3
  for name in redis troupe; do
    start $name disk
    redis-benchmark -p $port -q -P 100 -c 4 -n "$requests" -r "$range" "$@" >/dev/null
    row="$row,$(awk '/^VmHWM/ { printf "%.0f", $2 / 1024 }' "/proc/${server_pids# }/status")"
    used=$(redis-cli -p $port info memory | awk -F: '$1 == "used_memory" { printf "%.0f", $2 / 1048576 }')
    stop
  done
  echo "$row,$used" >>"$work_dir/all"
}

many=100000000
measure "1M strings of 16 B" 1000000 $many set key:__rand_int__ "$(printf %016d 0)"
measure "1M writes of 1 KB" 1000000 500000 set key:__rand_int__ "$(printf %01000d 0)"
measure "300K small hashes" 300000 $many hset h:__rand_int__ name alice city paris age 30 plan pro seen 1
measure "300K small zsets" 300000 $many zadd z:__rand_int__ 1 a 2 b 3 c
measure "list of 2M" 2000000 $many rpush l job:__rand_int__
measure "stream of 1M" 1000000 $many xadd s '*' id __rand_int__ kind click

awk -F, '
  BEGIN { printf "%-20s %6s %7s %6s %12s\n", "workload", "redis", "troupe", "ratio", "used_memory" }
  { printf "%-20s %6d %7d %6.1f %12d\n", $1, $2, $3, $3 / $2, $4 }' "$work_dir/all"
[ -z "$csv" ] || { echo "workload,redis_mb,troupe_mb,used_memory_mb" && cat "$work_dir/all"; } >"$csv"
