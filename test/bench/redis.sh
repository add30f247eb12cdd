#!/bin/sh
# Compares troupe-server with redis-server, in turns on this machine: scripts/bench redis [--csv FILE] [ROUNDS]
# In memory, Redis saves nothing; on the disk both answer a write when it is durable (Redis with appendfsync always).
# Values have 256 bytes, and keys are 100,000. Prints medians of 3 rounds; --csv keeps them for scripts/plot redis.
# Usage of this file: redis.sh TROUPE_SERVER [ARGUMENTS]
set -eu
server=$1
shift
csv=
if [ "${1:-}" = --csv ]; then
  csv=$2
  shift 2
fi
rounds=${1:-3}
port=27379
home=$(mktemp -d "$PWD/build/bench-redis-XXXXXX")
running=
stop() {
  [ -z "$running" ] || { kill "$running" && wait "$running" || true; } 2>/dev/null
  running=
}
trap 'stop; rm -rf "$home"' EXIT
trap 'exit 130' INT TERM

# start NAME STORAGE: on an empty store
start() {
  rm -rf "$home/data"
  mkdir "$home/data"
  case $1-$2 in
    redis-memory) set -- redis-server --port $port --save "" --appendonly no ;;
    redis-disk) set -- redis-server --port $port --save "" --appendonly yes --appendfsync always --dir "$home/data" ;;
    troupe-memory) set -- "$server" --port $port ;;
    troupe-disk) set -- "$server" --port $port --bootstrap --data "$home/data" ;;
  esac
  "$@" >"$home/log" 2>&1 &
  running=$!
  tries=0
  until redis-cli -p $port ping >/dev/null 2>&1; do
    tries=$((tries + 1))
    if [ $tries -gt 100 ] || ! kill -0 "$running" 2>/dev/null; then
      echo "scripts/bench: $1 does not answer on port $port:" >&2
      tail -n 3 "$home/log" >&2
      exit 1
    fi
    sleep 0.1
  done
}

# measure NAME STORAGE CLIENTS REQUESTS: lines of storage,command,clients,server,requests a second,median latency in ms
measure() {
  redis-benchmark -p $port -t set,get -d 256 -r 100000 -c "$3" -n "$4" --csv |
    tr -d '"' | awk -F, -v OFS=, -v s="$2" -v c="$3" -v who="$1" 'NR > 1 { print s, $1, c, who, $2, $5 }' >>"$home/all"
}

for round in $(seq "$rounds"); do
  for storage in memory disk; do
    for who in redis troupe; do
      start $who $storage
      measure $who $storage 1 $([ $storage = memory ] && echo 10000 || echo 2000)
      for clients in 10 50 100 200; do
        measure $who $storage $clients $([ $storage = memory ] && echo 100000 || echo 30000)
      done
      stop
    done
  done
done

# Medians, and beside them how Troupe compares.
sort -t, -k1,1r -k2,2r -k3,3n -k4,4 -k5,5n "$home/all" | awk -F, -v OFS=, '
  function flush() { if (n) print key, rate[int((n + 1) / 2)], wait[int((n + 1) / 2)] }
  { k = $1 OFS $2 OFS $3 OFS $4; if (k != key) { flush(); n = 0; key = k } rate[++n] = $5; wait[n] = $6 }
  END { flush() }' >"$home/medians"
awk -F, '
  BEGIN { print "storage  command  clients   redis/s  troupe/s  ratio   redis ms  troupe ms" }
  $4 == "redis" { rate = $5; wait = $6 }
  $4 == "troupe" { printf "%-7s  %-7s  %7d  %8.0f  %8.0f  %5.2f  %9.3f  %9.3f\n", $1, $2, $3, rate, $5, $5 / rate, wait, $6 }
' "$home/medians"
[ -z "$csv" ] || { echo "storage,command,clients,server,rate,median_ms" && cat "$home/medians"; } >"$csv"
