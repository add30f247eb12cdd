#!/bin/sh
# Compares troupe-server with redis-server, run alternately on this machine: scripts/bench redis [--csv FILE] [ROUNDS]
# In memory, persistence is off. On disk, both sync a write before replying (Redis with appendfsync always).
# Uses 256-byte values and 100,000 keys. Prints medians of 3 rounds; --csv saves them for scripts/plot redis.
# Direct usage: redis.sh TROUPE_SERVER [ARGUMENTS]
set -eu
server=$1
shift
csv=
if [ "${1:-}" = --csv ]; then
  csv=$2
  shift 2
fi
rounds=${1:-3}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# measure NAME STORAGE CLIENTS REQUESTS: appends rows of storage,command,clients,server,requests/s,median latency in ms
measure() {
  redis-benchmark -p $port -t set,get -d 256 -r 100000 -c "$3" -n "$4" --csv |
    tr -d '"' | awk -F, -v OFS=, -v s="$2" -v c="$3" -v name="$1" 'NR > 1 { print s, $1, c, name, $2, $5 }' >>"$work_dir/all"
}

for round in $(seq "$rounds"); do
  for storage in memory disk; do
    for name in redis troupe; do
      start $name $storage
      measure $name $storage 1 $([ $storage = memory ] && echo 10000 || echo 2000)
      for clients in 10 50 100 200; do
        measure $name $storage $clients $([ $storage = memory ] && echo 100000 || echo 30000)
      done
      stop
    done
  done
done

# Print the medians and the ratio of Troupe to Redis.
sort -t, -k1,1r -k2,2r -k3,3n -k4,4 -k5,5n "$work_dir/all" | awk -F, -v OFS=, '
  function flush() { if (n) print key, rate[int((n + 1) / 2)], latency[int((n + 1) / 2)] }
  { k = $1 OFS $2 OFS $3 OFS $4; if (k != key) { flush(); n = 0; key = k } rate[++n] = $5; latency[n] = $6 }
  END { flush() }' >"$work_dir/medians"
awk -F, '
  BEGIN { print "storage  command  clients   redis/s  troupe/s  ratio   redis ms  troupe ms" }
  $4 == "redis" { rate = $5; latency = $6 }
  $4 == "troupe" { printf "%-7s  %-7s  %7d  %8.0f  %8.0f  %5.2f  %9.3f  %9.3f\n", $1, $2, $3, rate, $5, $5 / rate, latency, $6 }
' "$work_dir/medians"
[ -z "$csv" ] || { echo "storage,command,clients,server,rate,median_ms" && cat "$work_dir/medians"; } >"$csv"
