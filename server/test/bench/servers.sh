# Starts and stops the servers of a benchmark. The caller sets `server` to the path of troupe-server.
bin=$(dirname "$server") # also holds load_generator and delay_proxy
port=$((${BENCH_PORT:-17379})) # the peer ports, 10000 higher, stay below the ephemeral range
redis_server=${REDIS_SERVER:-redis-server}
work_dir=$(mktemp -d "$PWD/build/bench-XXXXXX")
members=node0=127.0.0.1:$((port + 10000)),node1=127.0.0.1:$((port + 10001)),node2=127.0.0.1:$((port + 10002))
server_pids=
stop() {
  # shellcheck disable=SC2086  # word splitting is intended
  [ -z "$server_pids" ] || { kill -KILL $server_pids && wait || true; } 2>/dev/null
  server_pids=
}
trap 'stop; rm -rf "$work_dir"' EXIT
trap 'exit 130' INT PIPE TERM

# launch PORT COMMAND...: returns once the server responds
launch() {
  launched_port=$1
  shift
  "$@" --port "$launched_port" >"$work_dir/log" 2>&1 &
  server_pids="$server_pids $!"
  tries=0
  until [ "$(redis-cli -p "$launched_port" dbsize 2>/dev/null)" = 0 ]; do
    tries=$((tries + 1))
    if [ $tries -gt 100 ] || ! kill -0 $! 2>/dev/null; then
      echo "scripts/bench: $1 is not responding on port $launched_port:" >&2
      tail -n 3 "$work_dir/log" >&2
      exit 1
    fi
    sleep 0.1
  done
}

kill_last() {
  { kill -KILL "${server_pids##* }" && wait "${server_pids##* }" || true; } 2>/dev/null
  server_pids=${server_pids% *}
}

# retry COMMAND...: retries for 30 seconds
retry() {
  tries=0
  until "$@" 2>/dev/null; do
    tries=$((tries + 1))
    [ $tries -le 300 ] || { echo "scripts/bench: timed out waiting for $*" >&2 && exit 1; }
    sleep 0.1
  done
}

# has_lines COUNT PATTERN PORT COMMAND...: whether that many lines of the reply match
has_lines() {
  expected_lines=$1 pattern=$2
  shift 2
  [ "$(redis-cli -p "$@" | grep -c "$pattern")" = "$expected_lines" ]
}

# write_keys PORT FIRST END VALUE_BYTES: writes the keys that redis-benchmark uses, from number FIRST to before END
write_keys() { "$bin/load_generator" "$1" set 16 256 "$4" "$2" "$3"; }

clear_data() {
  rm -rf "$work_dir/data"
  mkdir "$work_dir/data"
}

# start_replicated_redis SETTING...: starts a primary on $port and two replicas, all with an append-only file.
# The settings are in files, because Sentinel records each server's role there.
start_replicated_redis() {
  clear_data
  for n in 0 1 2; do
    mkdir "$work_dir/data/$n"
    printf '%s\n' "dir \"$work_dir/data/$n\"" 'bind 127.0.0.1' 'save ""' 'appendonly yes' \
      'repl-diskless-sync-delay 0' "$@" >"$work_dir/data/$n/redis.conf"
    [ $n = 0 ] || echo "replicaof 127.0.0.1 $port" >>"$work_dir/data/$n/redis.conf"
    launch $((port + n)) "$redis_server" "$work_dir/data/$n/redis.conf"
  done
  retry has_lines 2 state=online $port info replication
}

# start NAME: starts redis, troupe or a cluster of three, durable and without data. The leader has $port.
start() {
  clear_data
  case $1 in
    redis) launch $port "$redis_server" --save "" --appendonly yes --appendfsync always --dir "$work_dir/data" ;;
    *) launch $port "$server" --name node0 --data "$work_dir/data/0" ;;
  esac
  [ "$1" = cluster ] || return 0
  kill_last # the lone node grows, and stays the leader
  for n in 0 1 2; do
    "$server" --name node$n --port $((port + n)) --data "$work_dir/data/$n" --initial-cluster "$members" \
      >>"$work_dir/log" 2>&1 &
    server_pids="$server_pids $!"
  done
  retry has_lines 3 voter $port troupe members
}
