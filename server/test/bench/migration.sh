#!/bin/sh
# Migrates a Redis under constant writes to three nodes, and back: server/scripts/bench migration [KEYS [SECONDS]]
#
# KEYS keys of all types (a million), each with a TTL, are imported with --follow. Once the import has caught up, the
# writes continue for SECONDS (20), with one leader change. After the cut-over, the export of `redis-cli --rdb` is
# loaded into a new Redis. Fails unless `troupe-admin compare` and Redis's own DEBUG DIGEST find it equal to the
# source. REDIS_SERVER selects the source's program.
# Direct usage: migration.sh TROUPE_SERVER [KEYS [SECONDS]]; troupe-admin must be in the same directory
set -eu
server=$1
keys=${2:-1000000}
seconds=${3:-20}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
source_port=$((port + 3))
copy_port=$((port + 4))
wait_seconds=3600
progress=$(log_of importer)

source_cli() { redis-cli -p $source_port "$@"; }

# Key k has the type k % 10. One key in a thousand has 300 elements.
populate() {
  awk -v keys="$keys" 'BEGIN {
    for (k = 0; k < keys; k++) {
      type = k % 10; elements = int(k / 10) % 1000 == 0 ? 300 : 3
      if (type < 3) printf "SET k:%d value-%d-%d\r\n", k, k, rand() * 1e9
      else if (type == 3) printf "SET k:%d %d\r\n", k, k
      else for (e = 0; e < elements; e++) {
        if (type == 4) printf "RPUSH k:%d e%d\r\n", k, e
        else if (type == 5) printf "SADD k:%d %s%d\r\n", k, k % 20 == 5 ? "" : "m", e
        else if (type == 6) printf "HSET k:%d f%d %d\r\n", k, e, rand() * 1e6
        else if (type == 7) printf "ZADD k:%d %f m%d\r\n", k, rand() * 100, e
        else if (type == 8) printf "XADD k:%d * f %d\r\n", k, e
        else printf "PFADD k:%d %d\r\n", k, rand() * 1e6
      }
      if (type == 8) printf "XGROUP CREATE k:%d g 0\r\nXREADGROUP GROUP g c COUNT 1 STREAMS k:%d >\r\n", k, k
      printf "EXPIRE k:%d %d\r\n", k, 100000 + k
    }
  }' | source_cli --pipe >/dev/null
}

# write_batch SEED: 100 random writes, of which some are transactions and scripts
write_batch() {
  awk -v keys="$keys" -v seed="$1" 'BEGIN {
    srand(seed)
    for (i = 0; i < 100; i++) {
      k = int(rand() * keys); type = k % 10; n = int(rand() * 1000)
      if (type == 0) printf "SET k:%d new-%d EX %d\r\n", k, n, 100000 + n
      else if (type == 1) printf "MULTI\r\nAPPEND k:%d x\r\nINCR transactions\r\nEXEC\r\n", k
      else if (type == 2 && n < 500) printf "SET brief:%d v PX %d\r\n", n, 1 + n
      else if (type == 2) printf "PERSIST brief:%d\r\nDEL k:%d\r\n", n - 500, k
      else if (type == 3) printf "EVAL \"return redis.call([[INCR]], KEYS[1])\" 1 k:%d\r\n", k
      else if (type == 4) printf "RPUSH k:%d e%d\r\nLPOP k:%d\r\n", k, n, k
      else if (type == 5) printf "SADD k:%d %d\r\nSPOP k:%d\r\n", k, n, k
      else if (type == 6) printf "HINCRBYFLOAT k:%d f%d 0.1\r\n", k, n % 5
      else if (type == 7) printf "ZINCRBY k:%d 0.1 m%d\r\n", k, n % 5
      else if (type == 8) printf "XADD k:%d MAXLEN ~ 100 * f %d\r\nXREADGROUP GROUP g c COUNT 1 STREAMS k:%d >\r\n", k, n, k
      else printf "PFADD k:%d %d\r\n", k, n
    }
  }' | source_cli --pipe >/dev/null
}
write_until_stopped() {
  batch=0
  while [ -e "$work_dir/writing" ]; do
    batch=$((batch + 1))
    write_batch $batch
    sleep 0.1
  done
}

start cluster
start_redis source $source_port --enable-debug-command yes --repl-diskless-sync-delay 0
populate
report "source" "$("$redis_server" --version | cut -d ' ' -f 1-3)"
report "its keys" "$(source_cli info keyspace | sed -n 's/^db0:\(keys=[0-9]*,expires=[0-9]*\).*/\1/p')"

touch "$work_dir/writing"
spawn writer write_until_stopped
began=$(now)
spawn importer env TMPDIR="$work_dir" "$bin/troupe-admin" import 127.0.0.1:$source_port --to 127.0.0.1:$((port + 1)) --follow
await grep -qs '^Following' "$progress"
report_time "initial load, with verification" "$began"
report "" "$(grep '^Verifi' "$progress")"
began=$(now)
await grep -q '^Following: .*, 0\.[0-9] s, [0-9]\{1,3\} key' "$progress"
report_time "catching up" "$began"
sleep $((seconds / 2))
cli node0 troupe transfer-leader node2 >/dev/null
sleep $((seconds - seconds / 2))
report "before the cut-over" "$(sed -n 's/^Following: //p' "$progress" | tail -n 1)"
report "peak RSS of the import so far, MB" "$(peak_rss_mb importer)"

began=$(now)
rm "$work_dir/writing"
reap writer
signal TERM importer
reap importer || fail "the cut-over has failed: $(tail -n 20 "$progress")"
report_time "cut-over, from stopping the writer to the exit" "$began"

# DEBUG DIGEST counts expired keys until they are reclaimed, which SCAN does.
sleep 1
source_cli --scan --pattern 'brief:*' >/dev/null
mkdir "$work_dir/copy"
began=$(now)
redis-cli -p $((port + 2)) --rdb "$work_dir/copy/dump.rdb" >/dev/null 2>&1
report_time "export of $(du -m "$work_dir/copy/dump.rdb" | cut -f 1) MB" "$began"
start_redis copy $copy_port --enable-debug-command yes
"$bin/troupe-admin" compare 127.0.0.1:$source_port 127.0.0.1:$copy_port >"$work_dir/comparison" 2>&1 ||
  fail "the export differs: $(tail -n 20 "$work_dir/comparison")"
report "the export in a new Redis" "$(tail -n 1 "$work_dir/comparison")"

digest=$(source_cli debug digest)
case $digest in *[!0-9a-f]* | "") fail "DEBUG DIGEST: $digest" ;; esac
cli_seconds=0 replies "$digest" copy debug digest || fail "DEBUG DIGEST differs"
report "DEBUG DIGEST of both" "$digest"
