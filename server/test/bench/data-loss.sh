#!/bin/bash
# Counts lost writes and stale reads while the leader fails, in Redis and in Troupe:
# server/scripts/bench data-loss [SECONDS]
#
#   Redis, default  a primary, two replicas and three sentinels, with appendonly yes and appendfsync everysec
#   Redis, safest   also appendfsync always, min-replicas-to-write 1, min-replicas-max-lag 1, and WAIT 1 after each write
#   Troupe          three durable nodes
#
# Each row is one run of troupe-server-tools live, for 40 seconds by default. Its clients ask Sentinel for the leader at the
# start and after any error, and pause for a millisecond between operations. Writes are its appends and increments.
# The leader is killed and restarted 4 seconds later, or paused for 4 seconds. Each fault is followed by 12 seconds
# without one, because the sentinels take about 10 seconds to turn a former primary into a replica.
# The clients do not subscribe to +switch-master, and wait 10 seconds for a reply, so they stay with a paused leader.
# A read is stale if it lacks a write that was acknowledged or read earlier: one lost write makes many reads stale.
# Direct usage: data-loss.sh TROUPE_SERVER [SECONDS]; troupe-server-tools must be in the same directory
set -eu
server=$1
seconds=${2:-40}
warm_up=4 outage=4 recovery=12
faults=$(((seconds - warm_up) / (outage + recovery)))
[ $faults -ge 1 ] || { echo "server/scripts/bench: a fault needs $((warm_up + outage + recovery)) seconds" >&2 && exit 2; }
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
sentinel_port=$((port + 3))

# start_replicated_redis SETTING...: starts a primary on $port and two replicas, all with an append-only file.
# The settings are in files, because Sentinel records each server's role there.
start_replicated_redis() {
  for n in 0 1 2; do
    mkdir "$work_dir/node$n"
    printf '%s\n' "dir \"$work_dir/node$n\"" 'bind 127.0.0.1' 'save ""' 'appendonly yes' \
      'repl-diskless-sync-delay 0' "$@" >"$work_dir/node$n/redis.conf"
    [ $n = 0 ] || echo "replicaof 127.0.0.1 $port" >>"$work_dir/node$n/redis.conf"
    run_node Redis $n
    await serves_reads node$n
  done
  await has_lines 2 state=online node0 info replication
}

# A sentinel suspects the primary after a second; Troupe's default election timeout is 0.9 to 1.3 seconds.
start_sentinels() {
  for n in 0 1 2; do
    printf '%s\n' 'bind 127.0.0.1' "sentinel monitor mymaster 127.0.0.1 $port 2" \
      'sentinel down-after-milliseconds mymaster 1000' 'sentinel failover-timeout mymaster 3000' \
      >"$work_dir/node$n/sentinel.conf"
    start_server sentinel$n $((sentinel_port + n)) "$redis_server" "$work_dir/node$n/sentinel.conf" --sentinel
  done
  for n in 0 1 2; do await has_lines 1 'slaves=2,sentinels=3' sentinel$n info sentinel; done
}

start_system() {
  discard_servers
  for n in 0 1 2; do require_free_port $((port + n)); done
  case $1 in
    *default) start_replicated_redis 'appendfsync everysec' ;;
    *safest) start_replicated_redis 'appendfsync always' 'min-replicas-to-write 1' 'min-replicas-max-lag 1' ;;
    Troupe) for n in 0 1 2; do run_node Troupe $n; done ;;
  esac
  if [ "$1" = Troupe ]; then await_group node0 node1 node2; else start_sentinels; fi
}

# run_node SYSTEM NUMBER: does not wait for the node, so that all systems have the same schedule
run_node() {
  case $1 in
    Troupe) start_node "node$2" $((port + $2)) --sentinel-port $((sentinel_port + $2)) --initial-cluster "$members" ;;
    *) start_server "node$2" $((port + $2)) "$redis_server" "$work_dir/node$2/redis.conf" ;;
  esac
}

# inject SYSTEM FAULT
inject() {
  local leader_port leader
  leader_port=$(redis-cli -p "$sentinel_port" sentinel get-master-addr-by-name mymaster | tail -n 1)
  [[ $leader_port =~ ^[0-9]+$ ]] || fail "$1 has no leader"
  leader=$((leader_port - port))
  if [ "$2" = pause ]; then
    signal STOP node$leader
    sleep $outage
    signal CONT node$leader
  else
    kill_process node$leader
    sleep $outage
    run_node "$1" $leader
  fi
}

# print_row SYSTEM FAULT: summarises the report of troupe-server-tools
print_row() {
  awk -v format="$format" -v name="$1" -v fault="$2" -v faults=$faults '
    / increments acknowledged, .* reads completed/ { sub(/.*: /, ""); acknowledged = $1 + $4 }
    /^lost (write|increment) \(/ { lost += substr($3, 2) }
    /^stale read \(/ { stale = substr($3, 2) }
    END { printf format, name, fault, faults, acknowledged, lost + 0, stale + 0 }' "$(log_of checker)"
}

# measure SYSTEM FAULT [OPTION...]: takes options of troupe-server-tools live
measure() {
  local status=0
  start_system "$1"
  : >"$(log_of checker)"
  spawn checker "$bin/troupe-server-tools" live --sentinel mymaster --for "$seconds" --think-time 1 "${@:3}" \
    127.0.0.1:{"$sentinel_port",$((sentinel_port + 1)),$((sentinel_port + 2))}
  sleep $warm_up
  for _ in $(seq $faults); do
    inject "$1" "$2"
    sleep $recovery
  done
  reap checker || status=$?
  [ $status -le 1 ] || fail "$1, $2: troupe-server-tools could not complete the check"
  print_row "$1" "$2"
  # The table does not show every kind of anomaly.
  [ $status = 0 ] || [ "$1" != Troupe ] || fail "$(cat "$(log_of checker)")"
}

format='%-15s %-6s %7s %20s %8s %12s\n'
# shellcheck disable=SC2059  # the rows use the same format
printf "$format" system fault faults "writes acknowledged" lost "stale reads"
for fault in kill pause; do
  measure "Redis, default" $fault
  measure "Redis, safest" $fault --wait 1
  measure Troupe $fault
done
