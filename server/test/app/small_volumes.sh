#!/bin/sh
# Three real nodes on volumes of 200 MB: whatever fills them, deleting data brings writes back
# (server/docs/design/exhaustion.md).
#
#   small_volumes.sh SERVER
#
# Exits with 77 if the machine does not allow a mount namespace, or lacks redis-cli or ip.
set -eu
if [ -z "${TROUPE_HAS_NAMESPACE:-}" ]; then
  for isolate in "unshare --mount --net" "unshare --mount --net --map-root-user"; do
    # shellcheck disable=SC2086  # word splitting is intended
    if command -v redis-cli >/dev/null && $isolate ip link set lo up 2>/dev/null; then
      TROUPE_HAS_NAMESPACE=1 exec $isolate "$0" "$@"
    fi
  done
  echo "Skipped: this test needs redis-cli, ip, and the right to create mount and network namespaces." >&2
  exit 77
fi
ip link set lo up
# shellcheck source=server/scripts/nodes.sh
. "$(dirname "$0")/../../scripts/nodes.sh"
create_work_dir
trap 'status=$?; kill_all; umount "$work_dir/a" "$work_dir/b" "$work_dir/c"; clean_up $status' EXIT

server=$1
export TROUPE_ELECTION_TIMEOUT=2000 TROUPE_MAXMEMORY=500mb
start() {
  start_group "a b c" 7001
  await_group a b c
}
# In a user namespace, the kernel would reject the owner among the old options.
resize() { mount --options-mode ignore -o remount,size="$2" "$work_dir/$1"; }

# flood COMMAND COUNT [FIRST_KEY]: pipelines that many commands with 100 KB that hardly compress, and prints the errors.
flood() {
  head -c 300000 /dev/urandom | base64 -w 100000 |
    awk -v name="$1" -v count="$2" -v first="${3:-1}" '{ values[NR % 4] = $0 } END { for (n = first; n < first + count; n++) {
      printf "*3\r\n$%d\r\n%s\r\n$%d\r\nkey%d\r\n$100000\r\n", length(name), name, length(n) + 3, n
      print values[n % 4] "\r" } }' |
    cli a --pipe --pipe-timeout 0 | grep '^[A-Z]* ' | sort | uniq -c
}
# Whether a refusal outlasts any snapshot. It does once two snapshots and four segments exceed the volume. The reserve is
# one snapshot and three segments, and the directory's small files take less than 128 KiB.
is_full() {
  [ $((2 * $(info a disk_reserve))) -gt $(((232 << 20) - (128 << 10))) ] && cli a set probe 1 | grep -q ^NOSPACE
}
# Each burst has new keys. Overwriting would spend the room of the log before the data has grown.
burst_fills() {
  flood SET 800 "$next_key" >/dev/null
  next_key=$((next_key + 800))
  is_full
}
fill() { next_key=1 && await burst_fills; }
# delete PERCENT
delete() {
  cli a keys 'key*' >"$work_dir/keys"
  head -n $(($(wc -l <"$work_dir/keys") * $1 / 100)) "$work_dir/keys" | sed 's/^/del /' | cli a | { ! grep -v '^1$'; } ||
    fail "a deletion has failed"
}
accepts_writes() { for name; do replies OK "$name" set probe "$name" || return; done; }
# A node that lags may skip to a snapshot, which is smaller than the log. Deletions still make its log grow.
flood_fills() { has_info "$1" disk_available 0 || { flood ZREM 50 >/dev/null && false; }; }
is_not_stalled() { ! has_info "$1" disk_available 0; }
await_writes() { await accepts_writes a b c && for name in a b c; do await is_not_stalled $name; done; }

for name in a b c; do
  mkdir "$work_dir/$name"
  mount -t tmpfs -o size=200m,mode=700 troupe "$work_dir/$name"
done

echo "Neither PUBLISH nor useless deletions take the room for the snapshot."
start
fill
echo "$(cli a dbsize) keys fit."
flood PUBLISH 1000
errors=$(flood ZREM 1000 | grep -v WRONGTYPE) || true
[ -z "$errors" ] || fail "deletions have failed: $errors"
delete 50
await_writes

echo "A node whose volume is too small catches up after FLUSHALL."
kill_process a b c
find "$work_dir/a" "$work_dir/b" "$work_dir/c" -mindepth 1 -delete
resize c 60m
start
fill
await flood_fills c
expect_ok a flushall
await_writes

echo "The advice for a node that stays full works."
fill
await flood_fills c
await has_lines 1 'c has a full disk: .* delete data, .* restart it with an empty directory' a info raft
delete 90
await accepts_writes a b
kill_process c
find "$work_dir/c" -mindepth 1 -delete
start_node c 7003 --initial-cluster "$(member_list 17001 a b c)"
await_group c b a
await_writes

echo "If another program fills all volumes, the cluster goes on once there is room."
resize c 200m
flood SET 300
for name in a b c; do cat /dev/zero >"$work_dir/$name/filler" 2>/dev/null || true; done
flood ZREM 300 >/dev/null
for name in a b c; do rm "$work_dir/$name/filler"; done
await_writes
compare_checksums a 3
