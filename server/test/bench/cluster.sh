#!/bin/sh
# Compares three Troupe nodes with redis-server, run alternately on this machine: scripts/bench cluster [ROUNDS]
#
#   redis       one Redis with appendfsync always
#   replicated  the primary of two replicas, all with appendfsync always. It does not wait for the replicas
#   leader      the leader of three durable Troupe nodes
#   follower    one of its followers
#
# Uses 10,000 keys with 256-byte values. Prints requests per second as medians of 3 rounds, and their ratios to redis.
# Direct usage: cluster.sh TROUPE_SERVER [ROUNDS]
set -eu
server=$1
rounds=${2:-3}
keys=10000
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# Writes every key that redis-benchmark uses, so that each GET returns a value.
fill() {
  awk -v keys=$keys 'BEGIN { for (i = 0; i < keys; i++) printf "SET key:%012d %0256d\r\n", i, i }' |
    redis-cli -p $port --pipe >/dev/null
}

# measure NAME PORT CLIENTS REQUESTS: appends rows of command,clients,server,requests/s
measure() {
  redis-benchmark -p "$2" -t set,get -d 256 -r $keys -c "$3" -n "$4" --csv >"$work_dir/rates"
  awk -F'"' -v OFS=, -v name="$1" -v clients="$3" 'NR > 1 { print $2, clients, name, $4 }' "$work_dir/rates" \
    >>"$work_dir/all"
}

for _ in $(seq "$rounds"); do
  for name in redis replicated leader follower; do
    case $name in
      redis) start redis disk ;;
      replicated) start_replicated_redis 'appendfsync always' ;;
      *) start cluster disk ;;
    esac
    fill
    target=$port
    [ $name != follower ] || target=$((port + 1))
    measure $name $target 1 2000
    measure $name $target 50 30000
    measure $name $target 200 30000
    stop
  done
done

sort -t, -k1,1r -k2,2n -k3,3 -k4,4n "$work_dir/all" | awk -F, -v middle=$(((rounds + 1) / 2)) '
  function column(name) { return sprintf("%11.0f %6.2f", rate[name], rate[name] / rate["redis"]) }
  BEGIN {
    printf "%-7s %8s %8s %11s %6s %11s %6s %11s %6s\n", "command", "clients", "redis", "replicated", "ratio", "leader",
      "ratio", "follower", "ratio"
  }
  ++seen[$1, $2, $3] == middle {
    rate[$3] = $4
    if ($3 == "replicated") # sorts last
      printf "%-7s %8d %8.0f %s %s %s\n", $1, $2, rate["redis"], column($3), column("leader"), column("follower")
  }'
