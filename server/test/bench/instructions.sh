#!/bin/sh
# Counts the user-space instructions of a request beside Valkey, with callgrind:
# server/scripts/bench instructions [DIRECTORY]
#
# Each server is one node that syncs a write before it replies. One client uses 1,000 keys with values of 256 bytes.
# The counts cover all threads. So that they hardly depend on the machine's speed, they leave out the start of a server
# and the allocator's statistics, which both servers read on a timer, and the data is in /dev/shm, where syncs are quick.
# DIRECTORY keeps the profiles, for callgrind_annotate. Valkey is found as by `server/scripts/bench speed`.
# Direct usage: instructions.sh TROUPE_SERVER [DIRECTORY]
set -eu
server=$1 work_parent=/dev/shm
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
profiles=${2:-$work_dir}
mkdir -p "$profiles"
rows='set-1 get-1 set-1x16 get-1x16' keys=1000

# send COMMAND PIPELINE: uses each key once
send() { "$bin/load_generator" $port "$1" 1 "$2" 256 0 $keys >/dev/null; }
tell_callgrind() { vgdb --pid="$(pid_of "$system")" "$@" >>"$(log_of vgdb)" 2>&1; }

# profile SYSTEM COMMAND...: writes the file SYSTEM-ROW for each row
profile() {
  system=$1
  shift
  require_free_port $port
  start_server "$system" $port valgrind --tool=callgrind --callgrind-out-file="$work_dir/dump" --instr-atstart=no \
    --toggle-collect=mallctl --toggle-collect=cronUpdateMemoryStats --collect-atstart=yes "$@"
  await serves_reads "$system"
  send set 16
  tell_callgrind instrumentation on
  for row in $rows; do
    case $row in *x16) pipeline=16 ;; *) pipeline=1 ;; esac
    send "${row%-*}" $pipeline # warms up: valgrind translates the code, and buffers grow
    tell_callgrind zero
    send "${row%-*}" $pipeline
    tell_callgrind dump
    mv "$work_dir"/dump.* "$profiles/$system-$row"
  done
  kill_process "$system"
}

count() { awk -v requests=$keys '/^summary:/ { printf "%.0f", $2 / requests }' "$profiles/$1"; }

find_valkey
profile troupe "$server" --data "$work_dir/troupe"
profile valkey "$valkey" --dir "$work_dir" --save "" --bind 127.0.0.1 --appendonly yes --appendfsync always

echo "$valkey_note"
printf '\n| work     | troupe | valkey | ratio |\n|----------|-------:|-------:|------:|\n'
for row in $rows; do
  echo "$row $(count "troupe-$row") $(count "valkey-$row")"
done | awk '{ printf "| %-8s | %6d | %6d | %5.2f |\n", $1, $2, $3, $2 / $3 }'
