#!/bin/sh
# Three real nodes on volumes of 200 MB: whatever fills them, deleting data brings writes back
# (server/docs/design/exhaustion.md).
#
#   small_volumes.sh SERVER [EARLIER_SERVER]
#
# With EARLIER_SERVER, such as release 0.3.0, that one fills the volumes, and only the way out is tested.
# Exits with 77 if the machine does not allow a mount namespace, or has no redis-cli.
set -eu
if [ -z "${TROUPE_HAS_NAMESPACE:-}" ]; then
  for isolate in "unshare --mount --net" "unshare --mount --net --map-root-user"; do
    # shellcheck disable=SC2086  # word splitting is intended
    if command -v redis-cli >/dev/null && $isolate ip link set lo up 2>/dev/null; then
      TROUPE_HAS_NAMESPACE=1 exec $isolate "$0" "$@"
    fi
  done
  exit 77
fi
ip link set lo up
# shellcheck source=server/scripts/nodes.sh
. "$(dirname "$0")/../../scripts/nodes.sh"
create_work_dir
trap 'status=$?; kill_all; umount "$work_dir/a" "$work_dir/b" "$work_dir/c"; clean_up $status' EXIT

start() {
  server=$1
  start_group "a b c" 7001 --election-timeout 2000 --maxmemory 500mb
  await_group a b c
}
resize() { mount -o remount,size="$2" "$work_dir/$1"; }

# flood COMMAND COUNT: pipelines that many commands with 100 KB that hardly compress, and prints the errors.
flood() {
  head -c 300000 /dev/urandom | base64 -w 100000 |
    awk -v name="$1" -v count="$2" '{ values[NR % 4] = $0 } END { for (n = 1; n <= count; n++) {
      printf "*3\r\n$%d\r\n%s\r\n$%d\r\nkey%d\r\n$100000\r\n", length(name), name, length(n) + 3, n
      print values[n % 4] "\r" } }' |
    cli a --pipe --pipe-timeout 0 | grep '^[A-Z]* ' | sort | uniq -c
}
# Writes keys until a refusal outlasts any snapshot.
fill() {
  for _ in 1 2 3 4 5 6; do
    flood SET 1200 >/dev/null
    sleep 1
    if cli a set probe 1 | grep -q ^NOSPACE; then sleep 2 && cli a set probe 1 | grep -q ^NOSPACE && return; fi
  done
  fail "the volumes have not filled up"
}
# delete PERCENT
delete() {
  cli a keys 'key*' >"$work_dir/keys"
  head -n $(($(wc -l <"$work_dir/keys") * $1 / 100)) "$work_dir/keys" | sed 's/^/del /' | cli a | { ! grep -v '^1$'; } ||
    fail "a deletion has failed"
}
accepts_writes() { for name; do replies OK "$name" set probe "$name" || return; done; }
is_not_stalled() { ! has_info "$1" disk_available 0; }
await_writes() { await accepts_writes a b c && for name in a b c; do await is_not_stalled $name; done; }

for name in a b c; do
  mkdir "$work_dir/$name"
  mount -t tmpfs -o size=200m,mode=700 troupe "$work_dir/$name"
done

if [ $# = 2 ]; then
  echo "Volumes that an earlier release has filled need more space."
  start "$2"
  flood SET 1200
  flood SET 1200
  flood PUBLISH 1500
  kill_process a b c
  df -m "$work_dir/a" "$work_dir/b" "$work_dir/c"
  for name in a b c; do resize $name 400m; done
  start "$1"
  delete 90
  await_writes
  exit
fi

echo "Neither PUBLISH nor useless deletions take the room for the snapshot."
start "$1"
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
start "$1"
await has_become_leader a # a leader could hold more unstored entries than it keeps room for
# The node keeps room to catch up once it knows that its snapshot will not fit. A burst can overrun it before that.
flood SET 150
sleep 3
fill
await has_info c disk_available 0
expect_ok a flushall
await_writes

echo "If another program fills all volumes, the cluster goes on once there is room."
resize c 200m
flood SET 300
for name in a b c; do cat /dev/zero >"$work_dir/$name/filler" 2>/dev/null || true; done
flood ZREM 300 >/dev/null
for name in a b c; do rm "$work_dir/$name/filler"; done
await_writes
compare_checksums a 3
