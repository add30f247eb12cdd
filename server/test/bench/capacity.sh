#!/bin/sh
# Runs three durable nodes with much data:
#
#   server/scripts/bench capacity limit [SECONDS] | keys [COUNT] | snapshot [COUNT]
#                                 | expiring [COUNT] | transfer [MILLISECONDS]
#
#   limit   nodes with maxmemory 1 GB and `ulimit -d` of 2 GB are filled until -OOM, churned for SECONDS (300), and one
#           is replaced
#   keys    COUNT keys (20 million) go through a snapshot, a restart, a leader kill and a node replacement under load
#   expiring
#           the times to write COUNT sessions (10 million) with scattered TTLs, to restart, to replace a node and to
#           back up, and in each the longest that a client waits for a SET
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
wait_seconds=600 cli_seconds=600

# run_node NUMBER [LIST]: an empty list starts a lone node
run_node() {
  start_server "node$1" $((port + $1)) env TROUPE_INITIAL_CLUSTER="${2-$members}" prlimit --data=$data_limit \
    "$server" --name "node$1" --data "$work_dir/node$1"
}
is_snapshotting() { has_info "node$1" rdb_bgsave_in_progress "$2"; }
leader() { info node0 raft_leader | sed 's/^node//'; }

# Turns the lone node 0 into the leader of three.
grow_cluster() {
  kill_process node0
  for n in 0 1 2; do run_node $n; done
  for n in 0 1 2; do await serves_reads node$n; done
  await_group node0 node1 node2
}
start_cluster() {
  run_node 0 ""
  await serves_reads node0
  grow_cluster
}

# replace_node NUMBER OBSERVER
replace_node() {
  kill_process "node$1"
  rm -r "${work_dir:?}/node$1"
  began=$(now)
  run_node "$1"
  await serves_reads "node$1"
  report_time "node replacement, until it serves reads" "$began"
  await has_lines 3 voter "node$2" troupe members
}

report_memory() {
  require_running
  report "peak RSS of each node, MB" "$(for n in 0 1 2; do printf '%s ' "$(peak_rss_mb node$n)"; done)"
}
report_checksums() {
  compare_checksums node0 3
  report "checksums" "equal, with $(cli node0 dbsize) keys"
}

# in_background COMMAND...: repeats it until stop_load
in_background() {
  touch "$work_dir/load"
  spawn load repeat "$@"
}
repeat() { while [ -e "$work_dir/load" ]; do "$@" >/dev/null 2>&1 || sleep 0.1; done; }
stop_load() {
  rm "$work_dir/load"
  reap load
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
  cli node0 config set maxmemory 1gb >/dev/null
  round=0
  until churn 0 -$round | grep -c "^OOM" >/dev/null; do
    require_running
    round=$((round + 1))
  done
  report "used_memory at the first -OOM, MB" $(($(info node0 used_memory) >> 20))
  applied=$(info node0 raft_applied_index)
  in_background churn_next
  sleep "$1"
  report "entries applied in $1 s of churn" $(($(info node0 raft_applied_index) - applied))
  report_memory
  replace_node 2 0
  stop_load
  report_memory
  report_checksums
  cli node0 flushall >/dev/null
  sleep 30
  report "RSS 30 s after FLUSHALL, MB" "$(for n in 0 1 2; do printf '%s ' $(($(info node$n used_memory_rss) >> 20)); done)"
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
  cli node0 troupe checksum >/dev/null
  report "the same while all nodes take a snapshot" "$(overwrite 0 10 5000)"
  is_snapshotting 0 1 || report "" "(the snapshot ended first)"
  await is_snapshotting 0 0
  report_time "snapshot" "$began"
  for n in 1 2; do await is_snapshotting $n 0; done
  report_memory

  in_background overwrite 1 10 5000
  for n in 0 1 2; do kill_process node$n; done
  began=$(now)
  for n in 0 1 2; do run_node $n; done
  for n in 0 1 2; do await serves_reads node$n; done
  report_time "restart of all nodes after kill -9, until all serve reads" "$began"
  stop_load

  old=$(leader)
  other=$(((old + 1) % 3))
  in_background overwrite $other 10 5000
  kill_process "node$old"
  began=$(now)
  await accepts_deletions node$other
  report_time "leader kill, until a write succeeds" "$began"
  began=$(now)
  run_node "$old"
  await serves_reads "node$old"
  report_time "restart of that node, until it serves reads" "$began"
  replace_node $(((old + 2) % 3)) $other
  stop_load
  report_memory
  report_checksums
}

# ---- expiring

write_sessions() {
  awk -v count="$keys" 'BEGIN {
    for (i = 0; i < count; i++) {
      for (random = ""; length(random) < 48;) random = random sprintf("%08x", rand() * 2 ^ 31)
      printf "SET session:%s%012d user=%047d%s EX %d\r\n", substr(random, 25), i, i, random, 3600 + rand() * 82800
    }
  }' | redis-cli -p $port --pipe >/dev/null
}
restart_nodes() {
  for n in "$@"; do kill_process "node$n"; done
  for n in "$@"; do run_node "$n"; done
  for n in "$@"; do await serves_reads "node$n"; done
}
replace_quietly() { replace_node "$@" >/dev/null; }
back_up() { "$bin/troupe-admin" backup "127.0.0.1:$((port + $1))" "$work_dir/backup" >/dev/null; }

# observe LABEL NODE COMMAND...: runs the command while a client writes through the node
observe() {
  label=$1
  spawn client python3 -B "$(dirname "$0")/longest_wait.py" $((port + $2)) "$work_dir/wait"
  await test -e "$work_dir/wait"
  shift 2
  started=$(now)
  "$@"
  report_time "$label" "$started"
  rm "$work_dir/wait"
  reap client
  report "  a client's longest wait" "$(tail -n 1 "$(log_of client)")"
  for n in 0 1 2; do await is_snapshotting $n 0; done
}

run_expiring() {
  keys=$1
  start_cluster
  observe "writing $keys expiring keys" 1 write_sessions
  report_memory
  report_checksums # which takes a snapshot on each node
  first=$(leader)
  observe "restart of the leader after kill -9" $(((first + 1) % 3)) restart_nodes "$first"
  observe "restart of all nodes after kill -9" 0 restart_nodes 0 1 2
  first=$(leader)
  observe "replacement of a follower, until it votes" "$first" replace_quietly $(((first + 1) % 3)) "$first"
  observe "backup" "$first" back_up "$first"
  report_memory
  report_checksums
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
    cli "node$asked" bgsave >/dev/null
    # A sample counts only if the snapshot outlasted it.
    while latency=$(sample "$asked" "$@") && is_snapshotting "$asked" 1; do echo "$latency" >>"$work_dir/busy"; done
    await is_snapshotting "$asked" 0
  done
  [ -s "$work_dir/busy" ] || fail "$label: no snapshot lasted long enough to be measured"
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
  await serves_reads node0
  write_keys $port 0 "$keys" 16 >/dev/null
  await is_snapshotting 0 0
  compare_latencies "one node" 0
  grow_cluster
  for n in 0 1 2; do await is_snapshotting $n 0; done
  first=$(leader)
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

# add_node NUMBER LABEL
add_node() {
  began=$(now)
  run_node "$1" "$members,node$1=127.0.0.1:$((port + 10010 + $1))"
  await has_info "node$1" db0 'keys=400,.*'
  report_time "$2, until the new node has the data" "$began"
  await serves_reads "node$1"
  report_time "$2, until it serves reads" "$began"
}

run_transfer() {
  # Each node listens on its usual peer port, but is listed with the proxy's.
  # shellcheck disable=SC2046  # word splitting is intended
  spawn proxy "$bin/delay_proxy" "$1" $(for n in 0 1 2 3 4; do echo $((port + 10010 + n)):$((port + 10000 + n)); done)
  members=$(member_list $((port + 10010)) node0 node1 node2)
  run_node 0 ""
  await serves_reads node0
  write_random_bytes
  grow_cluster
  add_node 3 "from the log"
  ! has_snapshot "$work_dir/node3" || fail "node3 was sent a snapshot"
  for n in 0 1 2; do cli node$n bgsave >/dev/null; done
  for n in 0 1 2; do await has_snapshot "$work_dir/node$n"; done
  add_node 4 "from a snapshot"
  has_snapshot "$work_dir/node4" || fail "node4 was not sent a snapshot"
}

case ${2:-} in
  limit) run_limit "${3:-300}" ;;
  keys) run_keys "${3:-20000000}" ;;
  expiring) run_expiring "${3:-10000000}" ;;
  snapshot) run_snapshot "${3:-4000000}" ;;
  transfer) run_transfer "${3:-200}" ;;
  *) echo "usage: server/scripts/bench capacity limit [SECONDS] | keys [COUNT] | expiring [COUNT] | snapshot [COUNT] | transfer [MILLISECONDS]" >&2 && exit 2 ;;
esac
