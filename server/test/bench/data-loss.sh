#!/bin/bash
# Counts lost writes and stale reads while the leader fails, in Redis and in Troupe: scripts/bench data-loss [SECONDS]
#
#   Redis, default  a primary, two replicas and three sentinels, with appendonly yes and appendfsync everysec
#   Redis, safest   also appendfsync always, min-replicas-to-write 1, min-replicas-max-lag 1, and WAIT 1 after each write
#   Troupe          three durable nodes
#
# Each row is one run of troupe-check live, for 40 seconds by default. Its clients ask Sentinel for the leader at the
# start and after any error, and pause for a millisecond between operations. Writes are its appends and increments.
# The leader is killed and restarted 4 seconds later, or paused for 4 seconds. Each fault is followed by 12 seconds
# without one, because the sentinels take about 10 seconds to turn a former primary into a replica.
# The clients do not subscribe to +switch-master, and wait 10 seconds for a reply, so they stay with a paused leader.
# A read is stale if it lacks a write that was acknowledged or read earlier: one lost write makes many reads stale.
# Direct usage: data-loss.sh TROUPE_SERVER [SECONDS]; troupe-check must be in the same directory
set -eu
server=$1
seconds=${2:-40}
warm_up=4 outage=4 recovery=12
faults=$(((seconds - warm_up) / (outage + recovery)))
[ $faults -ge 1 ] || { echo "scripts/bench: a fault needs $((warm_up + outage + recovery)) seconds" >&2 && exit 2; }
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
sentinel_port=$((port + 3))

fail() {
  echo "scripts/bench: $*" >&2
  exit 1
}

# A sentinel suspects the primary after a second; Troupe's default election timeout is 0.9 to 1.3 seconds.
start_sentinels() {
  for n in 0 1 2; do
    printf '%s\n' 'bind 127.0.0.1' "sentinel monitor mymaster 127.0.0.1 $port 2" \
      'sentinel down-after-milliseconds mymaster 1000' 'sentinel failover-timeout mymaster 3000' \
      >"$work_dir/data/$n/sentinel.conf"
    "$redis_server" "$work_dir/data/$n/sentinel.conf" --sentinel --port $((sentinel_port + n)) >>"$work_dir/log" 2>&1 &
    server_pids="$server_pids $!"
  done
  for n in 0 1 2; do
    retry has_lines 1 'slaves=2,sentinels=3' $((sentinel_port + n)) info sentinel
  done
}

start_troupe() {
  clear_data
  for n in 0 1 2; do
    restart Troupe $n
    server_pids="$server_pids $!"
  done
  retry has_lines 3 voter $port troupe members
  for n in 0 1 2; do retry has_lines 1 leader $((port + n)) troupe members; done
}

start_system() {
  case $1 in
    *default) start_replicated_redis 'appendfsync everysec' ;;
    *safest) start_replicated_redis 'appendfsync always' 'min-replicas-to-write 1' 'min-replicas-max-lag 1' ;;
    Troupe) start_troupe ;;
  esac
  [ "$1" = Troupe ] || start_sentinels
}

# restart SYSTEM NODE: does not wait for the node, so that all systems have the same schedule
restart() {
  local data=$work_dir/data/$2
  case $1 in
    Troupe)
      "$server" --name "node$2" --data "$data" --port $((port + $2)) --sentinel-port $((sentinel_port + $2)) \
        --initial-cluster "$members" &
      ;;
    *) "$redis_server" "$data/redis.conf" --port $((port + $2)) & ;;
  esac >>"$work_dir/log" 2>&1
}

# inject SYSTEM FAULT: `server_pids` starts with the three nodes, in the order of their ports
inject() {
  local leader_port leader pids
  leader_port=$(redis-cli -p "$sentinel_port" sentinel get-master-addr-by-name mymaster | tail -n 1)
  [[ $leader_port =~ ^[0-9]+$ ]] || fail "$1 has no leader"
  leader=$((leader_port - port))
  read -r -a pids <<<"$server_pids"
  if [ "$2" = pause ]; then
    kill -STOP "${pids[leader]}"
    sleep $outage
    kill -CONT "${pids[leader]}"
  else
    disown "${pids[leader]}" # or the shell reports its death
    kill -KILL "${pids[leader]}"
    sleep $outage
    restart "$1" $leader
    pids[leader]=$!
    server_pids=${pids[*]}
  fi
}

# print_row SYSTEM FAULT: summarises the report of troupe-check
print_row() {
  awk -v format="$format" -v name="$1" -v fault="$2" -v faults=$faults '
    / increments acknowledged, .* reads completed/ { sub(/.*: /, ""); acknowledged = $1 + $4 }
    /^lost (write|increment) \(/ { lost += substr($3, 2) }
    /^stale read \(/ { stale = substr($3, 2) }
    END { printf format, name, fault, faults, acknowledged, lost + 0, stale + 0 }' "$work_dir/report"
}

# measure SYSTEM FAULT [OPTION...]: takes options of troupe-check live
measure() {
  local checker status=0
  start_system "$1"
  "$(dirname "$server")/troupe-check" live --sentinel mymaster --for "$seconds" --think-time 1 "${@:3}" \
    127.0.0.1:{"$sentinel_port",$((sentinel_port + 1)),$((sentinel_port + 2))} >"$work_dir/report" &
  checker=$!
  server_pids="$server_pids $checker"
  sleep $warm_up
  for _ in $(seq $faults); do
    inject "$1" "$2"
    sleep $recovery
  done
  wait $checker || status=$?
  server_pids=${server_pids% *}
  [ $status -le 1 ] || fail "$1, $2: troupe-check could not complete the check"
  print_row "$1" "$2"
  # The table does not show every kind of anomaly.
  [ $status = 0 ] || [ "$1" != Troupe ] || fail "$(cat "$work_dir/report")"
  stop
  jobs >/dev/null 2>&1 # discards the shell's reports of killed servers
}

format='%-15s %-6s %7s %20s %8s %12s\n'
# shellcheck disable=SC2059  # the rows use the same format
printf "$format" system fault faults "writes acknowledged" lost "stale reads"
for fault in kill pause; do
  measure "Redis, default" $fault
  measure "Redis, safest" $fault --wait 1
  measure Troupe $fault
done
