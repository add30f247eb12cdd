#!/bin/bash
# Measures how long a client of a follower waits when the leader fails: server/scripts/bench server-failover [ROUNDS]
# Each sample starts three durable nodes, sends SIGKILL or SIGSTOP to the leader, and then one command on an open
# connection. Prints milliseconds from the signal to the reply, over 11 rounds.
# Direct usage: server-failover.sh TROUPE_SERVER [ROUNDS]
set -eu
server=$1
rounds=${2:-11}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# request COMMAND REPLY: uses only builtins, because starting redis-cli would take milliseconds
request() {
  printf '%s\r\n' "$1" >&3
  read -r -t 30 reply <&3 || reply="no reply"
  [ "$reply" = "$2"$'\r' ] || fail "$1: $reply"
}

# measure SIGNAL FOLLOWER COMMAND REPLY: appends a row of command,signal,microseconds
measure() {
  start cluster
  leader_pid=$(pid_of node0)
  exec 3<>"/dev/tcp/127.0.0.1/$((port + $2))"
  request "SET k 1" +OK
  sleep "0.$((500 + RANDOM % 250))" # a random point between two heartbeats
  [ "$1" != KILL ] || disown "$leader_pid" # or the shell reports its death
  began=${EPOCHREALTIME//[!0-9]/}
  if [ "$1" = KILL ]; then kill -KILL "$leader_pid"; else pause_process node0; fi
  request "$3" "$4"
  echo "${3%% *},$1,$((${EPOCHREALTIME//[!0-9]/} - began))" >>"$work_dir/all"
  exec 3>&-
}

for round in $(seq "$rounds"); do
  for signal in KILL STOP; do
    measure $signal $((1 + round % 2)) "SET k 2" +OK
    measure $signal $((1 + round % 2)) "EXISTS k" :1
  done
done

sort -t, -k1,1r -k2,2 -k3,3n "$work_dir/all" | awk -F, -v rounds="$rounds" '
  BEGIN { printf "%-8s %-8s %8s %8s %8s\n", "command", "signal", "min", "median", "max" }
  { ms[++n] = $3 / 1000 }
  n == rounds {
    median[$2] = ms[int((n + 1) / 2)]
    printf "%-8s %-8s %8.1f %8.1f %8.1f\n", $1, "SIG" $2, ms[1], median[$2], ms[n]
    if ($2 == "STOP") printf "%-8s %-8s %17.3f\n", $1, "ratio", median["KILL"] / median["STOP"]
    n = 0
  }'
