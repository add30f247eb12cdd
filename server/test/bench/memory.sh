#!/bin/sh
# Compares one durable troupe-server with redis-server: scripts/bench memory
# For each workload, prints the peak resident size in MB, Troupe's used_memory, the bytes written to disk per byte of
# commands, and the seconds from a restart after kill -9 until the first read. Redis runs with appendfsync always; its
# figures leave out its rewrite child. REDIS_SERVER selects another binary, such as valkey-server.
# Direct usage: memory.sh TROUPE_SERVER
set -eu
server=$1
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# restart NAME KEYS: sets `seconds`
restart() {
  kill_process node0
  began=$(date +%s%N)
  case $1 in
    redis) start_server node0 $port "$redis_server" --save "" --appendonly yes --dir "$work_dir/node0" ;;
    *) start_node node0 $port ;;
  esac
  poll_seconds=0.01 wait_until replies "$2" node0 dbsize
  seconds=$(echo "$(date +%s%N) $began" | awk '{ printf "%.2f", ($1 - $2) / 1e9 }')
}

# measure WORKLOAD REQUESTS RANDOM_RANGE COMMAND...: appends a row; see the header at the end
measure() {
  row=$1
  requests=$2
  range=$3
  shift 3
  restarts=
  for name in redis troupe; do
    start $name
    redis-benchmark -p $port -q -P 100 -c 4 -n "$requests" -r "$range" "$@" >/dev/null
    await has_lines 0 '_in_progress:1' node0 info persistence # a snapshot, or Redis's rewrite
    row="$row,$(peak_rss_mb node0)"
    used=$(($(info node0 used_memory) >> 20))
    written=$(awk -v input="$(info node0 total_net_input_bytes)" '/^write_bytes/ { printf "%.2f", $2 / input }' \
      "/proc/$(pid_of node0)/io")
    restart $name "$(cli node0 dbsize)"
    restarts="$restarts,$seconds"
  done
  echo "$row,$used,$written$restarts" >>"$work_dir/all"
}

many=100000000
measure "1M strings of 16 B" 1000000 $many set key:__rand_int__ "$(printf %016d 0)"
measure "1M writes of 1 KB" 1000000 500000 set key:__rand_int__ "$(printf %01000d 0)"
measure "300K small hashes" 300000 $many hset h:__rand_int__ name alice city paris age 30 plan pro seen 1
measure "300K small zsets" 300000 $many zadd z:__rand_int__ 1 a 2 b 3 c
measure "list of 2M" 2000000 $many rpush l job:__rand_int__
measure "stream of 1M" 1000000 $many xadd s '*' id __rand_int__ kind click

awk -F, '
  BEGIN {
    printf "%-20s %21s %12s %8s %21s\n", "", "peak RSS, MB", "", "written", "restart, s"
    printf "%-20s %6s %7s %6s %12s %8s %6s %7s %6s\n", "workload", "redis", "troupe", "ratio", "used_memory", "per byte",
      "redis", "troupe", "ratio"
  }
  { printf "%-20s %6d %7d %6.2f %12d %8.2f %6.2f %7.2f %6.2f\n", $1, $2, $3, $3 / $2, $4, $5, $6, $7, $7 / $6 }' "$work_dir/all"
