#!/bin/sh
# Runs three durable nodes with much data: scripts/bench capacity limit [SECONDS] | keys [COUNT] | snapshot [COUNT]
#                                          | transfer [MILLISECONDS]
#
#   limit   nodes with maxmemory 1 GB and `ulimit -d` of 2 GB are filled until -OOM, churned for SECONDS (300), and one
#           is replaced
#   keys    COUNT keys (20 million) go through a snapshot, a restart, a leader kill and a node replacement under load
#   snapshot
#           one client's median latency with and without a BGSAVE of COUNT keys (4 million), on one node and on three
#   transfer
#           how long an empty node needs to join and copy 40 MB of random bytes, from the log and from a snapshot,
#           with MILLISECONDS (200) of round-trip time between all nodes. delay_proxy adds the delay in user space
#
# Fails if a node dies, or if the checksums differ at the end. Needs 8 GB of memory and 10 GB of disk.
# Direct usage: capacity.sh TROUPE_SERVER MODE [ARGUMENT]
set -eu
server=$1
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
data_limit=unlimited
load_pid=

cli() {
  node=$1
  shift
  redis-cli -p $((port + node)) "$@" 2>/dev/null
}
info() { cli "$1" info | tr -d '\r' | sed -n "s/^$2://p"; }
now() { date +%s.%N; }
report() { printf '%-58s %s\n' "$1" "$2"; }
report_time() { report "$1" "$(echo "$(now) $2" | awk '{ printf "%.1f s", $1 - $2 }')"; }

# run_node NUMBER [LIST]: an empty list starts a lone node
run_node() {
  node=$1
  TROUPE_INITIAL_CLUSTER=${2-$members} prlimit --data=$data_limit "$server" --name "node$node" \
    --port $((port + node)) --data "$work_dir/$node" \
    >>"$work_dir/log$node" 2>&1 &
  echo $! >"$work_dir/pid$node"
  server_pids="$server_pids $!"
}
kill_node() {
  kill -KILL "$(cat "$work_dir/pid$1")"
  wait "$(cat "$work_dir/pid$1")" 2>/dev/null || true
  rm "$work_dir/pid$1"
}
require_alive() {
  for file in "$work_dir"/pid?; do
    grep -qs '^VmHWM' "/proc/$(cat "$file")/status" && continue
    echo "node${file##*pid} has died:" >&2
    tail -n 5 "$work_dir/log${file##*pid}" >&2
    exit 1
  done
}
# await COMMAND...: repeats it until it succeeds, for at most ten minutes
await() {
  deadline=$(($(date +%s) + 600))
  until "$@"; do
    require_alive
    [ "$(date +%s)" -lt $deadline ] || { echo "timed out: $*" >&2 && exit 1; }
    sleep 0.05
  done
}
serves() { [ "$(cli "$1" exists absent)" = 0 ]; }
accepts_writes() { [ "$(cli "$1" del absent)" = 0 ]; }
has_members() { [ "$(cli "$1" troupe members | grep -c "$2")" = 3 ]; }
is_snapshotting() { [ "$(info "$1" rdb_bgsave_in_progress)" = "$2" ]; }
leader() { cli "$1" troupe members | grep leader | sed 's/.*node\([0-9]\).*/\1/'; }

# Turns the lone node 0 into the leader of three.
grow_cluster() {
  kill_node 0
  for n in 0 1 2; do run_node $n; done
  for n in 0 1 2; do await serves $n; done
  for n in 0 1 2; do await has_members $n voter; done
}
start_cluster() {
  run_node 0 ""
  await serves 0
  grow_cluster
}

# replace_node NUMBER OBSERVER
replace_node() {
  kill_node "$1"
  rm -r "${work_dir:?}/$1"
  began=$(now)
  run_node "$1"
  await serves "$1"
  report_time "node replacement, until it serves reads" "$began"
  await has_members "$2" voter
}

report_memory() {
  require_alive
  report "peak RSS of each node, MB" \
    "$(for n in 0 1 2; do awk '/^VmHWM/ { printf "%.0f ", $2 / 1024 }' "/proc/$(cat "$work_dir/pid$n")/status"; done)"
}
compare_checksums() {
  cli 0 troupe checksum >/dev/null
  await has_members 0 "checksum ok"
  report "checksums" "equal, with $(cli 0 dbsize) keys"
}

# in_background COMMAND...: repeats it until stop_load
in_background() {
  touch "$work_dir/load"
  while [ -e "$work_dir/load" ]; do "$@" >/dev/null 2>&1 || sleep 0.1; done &
  load_pid=$!
}
stop_load() {
  rm "$work_dir/load"
  wait $load_pid
}

# ---- limit

# churn NODE SEED: 100,000 random writes and deletions of all types, with values that do not compress well
churn() {
  awk -v seed="$2" 'BEGIN {
    srand(seed)
    for (i = 0; i < 400; i++) {
      for (block = ""; length(block) < 500;) block = block sprintf("%c", 97 + int(rand() * 26))
      pool = pool block
    }
    for (i = 0; i < 100000; i++) {
      k = int(rand() * 1500000); kind = int(rand() * 20); at = 1 + int(rand() * 190000)
      short = substr(pool, at, 8 + rand() * 40); long = substr(pool, at, 20 + rand() * rand() * 4000)
      if (kind < 8) printf "SET s:%d %s\r\n", k, long
      else if (kind < 10) printf "SET t:%d %s EX %d\r\n", k, long, 1 + rand() * 60
      else if (kind < 12) printf "HSET h:%d f%d %s\r\n", k / 10, rand() * 20, short
      else if (kind < 13) printf "ZADD z:%d %d %s\r\n", k / 1000, at, short
      else if (kind < 14) printf "RPUSH l:%d %s\r\n", k / 1000, short
      else if (kind < 15) printf "XADD x:%d MAXLEN 500 * f %s\r\n", k / 1000, short
      else if (kind < 16) printf "APPEND s:%d %s\r\n", k, short
      else if (seed > 0 && kind < 19) printf "DEL s:%d\r\n", k
      else if (seed > 0) printf "DEL h:%d\r\n", k / 10
    }
  }' | redis-cli -p $((port + $1)) --pipe 2>&1 || true
}
churn_next() {
  round=$((round + 1))
  churn $((round % 2)) $round
}

run_limit() {
  data_limit=$((2 << 30))
  start_cluster
  cli 0 config set maxmemory 1gb >/dev/null
  round=0
  until churn 0 -$round | grep -c "^OOM" >/dev/null; do
    require_alive
    round=$((round + 1))
  done
  report "used_memory at the first -OOM, MB" $(($(info 0 used_memory) >> 20))
  applied=$(info 0 raft_applied_index)
  in_background churn_next
  sleep "$1"
  report "entries applied in $1 s of churn" $(($(info 0 raft_applied_index) - applied))
  report_memory
  replace_node 2 0
  stop_load
  report_memory
  compare_checksums
  cli 0 flushall >/dev/null
  sleep 30
  report "RSS 30 s after FLUSHALL, MB" "$(for n in 0 1 2; do printf '%s ' $(($(info $n used_memory_rss) >> 20)); done)"
}

# ---- keys

# overwrite NODE CLIENTS REQUESTS: prints requests/s, and the p50, p99 and maximum latency in ms
overwrite() {
  # The timeout ends a redis-benchmark that spins because its node was killed.
  timeout 60 redis-benchmark -p $((port + $1)) -c "$2" -n "$3" -r "$keys" --csv set key:__rand_int__ new:__rand_int__ |
    awk -F'"' 'NR == 2 { printf "%.0f/s, p50 %.1f, p99 %.1f, max %.0f ms", $4, $10, $14, $16 }'
}

run_keys() {
  keys=$1
  start_cluster
  began=$(now)
  write_keys $port 0 "$keys" 16 >/dev/null
  report_time "writing $keys keys" "$began"
  for n in 0 1 2; do await is_snapshotting $n 0; done
  report "SET with 10 clients" "$(overwrite 0 10 20000)"
  began=$(now)
  cli 0 troupe checksum >/dev/null
  report "the same while all nodes take a snapshot" "$(overwrite 0 10 5000)"
  is_snapshotting 0 1 || report "" "(the snapshot ended first)"
  await is_snapshotting 0 0
  report_time "snapshot" "$began"
  for n in 1 2; do await is_snapshotting $n 0; done
  report_memory

  in_background overwrite 1 10 5000
  for n in 0 1 2; do kill_node $n; done
  began=$(now)
  for n in 0 1 2; do run_node $n; done
  for n in 0 1 2; do await serves $n; done
  report_time "restart of all nodes after kill -9, until all serve reads" "$began"
  stop_load

  old=$(leader 0)
  other=$(((old + 1) % 3))
  in_background overwrite $other 10 5000
  kill_node "$old"
  began=$(now)
  await accepts_writes $other
  report_time "leader kill, until a write succeeds" "$began"
  began=$(now)
  run_node "$old"
  await serves "$old"
  report_time "restart of that node, until it serves reads" "$began"
  replace_node $(((old + 2) % 3)) $other
  stop_load
  report_memory
  compare_checksums
}

# ---- snapshot

# sample NODE COMMAND...: prints the median latency in ms of a few requests of one client
sample() {
  sampled=$1
  shift
  redis-benchmark -p $((port + sampled)) -c 1 -n 50 -r "$keys" --csv "$@" 2>/dev/null | awk -F'"' 'NR == 2 { print $10 }'
}
median() { sort -n "$1" | awk '{ values[NR] = $1 } END { print values[int((NR + 1) / 2)] }'; }

# compare_latency LABEL NODE COMMAND...: takes turns without and with a snapshot, so that drift affects both alike
compare_latency() {
  label=$1 asked=$2
  shift 2
  : >"$work_dir/idle"
  : >"$work_dir/busy"
  for _ in 1 2 3; do
    for _ in $(seq 15); do sample "$asked" "$@" >>"$work_dir/idle"; done
    cli "$asked" bgsave >/dev/null
    # A sample counts only if the snapshot outlasted it.
    while latency=$(sample "$asked" "$@") && is_snapshotting "$asked" 1; do echo "$latency" >>"$work_dir/busy"; done
    await is_snapshotting "$asked" 0
  done
  [ -s "$work_dir/busy" ] || { echo "$label: no snapshot lasted long enough to be measured" >&2 && exit 1; }
  report "$label" "$(echo "$(median "$work_dir/idle") $(median "$work_dir/busy") $(wc -l <"$work_dir/busy")" |
    awk '{ printf "%.3f ms, %.3f ms during a snapshot: %.1f times (%d samples)", $1, $2, $2 / $1, $3 }')"
}

# compare_latencies LABEL NODE
compare_latencies() {
  compare_latency "$1, SET" "$2" set key:__rand_int__ new:__rand_int__
  compare_latency "$1, GET" "$2" get key:__rand_int__
}

run_snapshot() {
  keys=$1
  run_node 0 ""
  await serves 0
  write_keys $port 0 "$keys" 16 >/dev/null
  await is_snapshotting 0 0
  compare_latencies "one node" 0
  grow_cluster
  for n in 0 1 2; do await is_snapshotting $n 0; done
  first=$(leader 0)
  compare_latencies "three nodes, client and snapshot on the leader" "$first"
  compare_latencies "three nodes, client and snapshot on a follower" $(((first + 1) % 3))
}

# ---- transfer

write_random_bytes() {
  for n in $(seq 1000 1399); do
    printf '*3\r\n$%d\r\nSET\r\n$%d\r\n%d\r\n$%d\r\n' 3 4 "$n" 100000
    head -c 100000 /dev/urandom
    printf '\r\n'
  done | redis-cli -p $port --pipe >/dev/null
}
has_all_keys() { info "$1" db0 | grep -q '^keys=400,'; }
has_snapshot() { [ -n "$(find "$work_dir/$1" -maxdepth 1 -name 'snapshot-*' ! -name '*.new')" ]; }

# add_node NUMBER LABEL
add_node() {
  began=$(now)
  run_node "$1" "$members,node$1=127.0.0.1:$((port + 10010 + $1))"
  await has_all_keys "$1"
  report_time "$2, until the new node has the data" "$began"
  await serves "$1"
  report_time "$2, until it serves reads" "$began"
}

run_transfer() {
  # Each node listens on its usual peer port, but is listed with the proxy's.
  # shellcheck disable=SC2046  # word splitting is intended
  "$(dirname "$server")/delay_proxy" "$1" $(for n in 0 1 2 3 4; do echo $((port + 10010 + n)):$((port + 10000 + n)); done) &
  server_pids="$server_pids $!"
  members=node0=127.0.0.1:$((port + 10010)),node1=127.0.0.1:$((port + 10011)),node2=127.0.0.1:$((port + 10012))
  run_node 0 ""
  await serves 0
  write_random_bytes
  grow_cluster
  add_node 3 "from the log"
  ! has_snapshot 3 || { echo "node3 was sent a snapshot" >&2 && exit 1; }
  for n in 0 1 2; do cli $n bgsave >/dev/null; done
  for n in 0 1 2; do await has_snapshot $n; done
  add_node 4 "from a snapshot"
  has_snapshot 4 || { echo "node4 was not sent a snapshot" >&2 && exit 1; }
}

case ${2:-} in
  limit) run_limit "${3:-300}" ;;
  keys) run_keys "${3:-20000000}" ;;
  snapshot) run_snapshot "${3:-4000000}" ;;
  transfer) run_transfer "${3:-200}" ;;
  *) echo "usage: scripts/bench capacity limit [SECONDS] | keys [COUNT] | snapshot [COUNT] | transfer [MILLISECONDS]" >&2 && exit 2 ;;
esac
