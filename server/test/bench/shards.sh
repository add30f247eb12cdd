#!/bin/sh
# Compares one group of three nodes with three shards of three nodes: server/scripts/bench shards [KEYS] [ROUNDS]
# Both hold KEYS keys of 100 bytes (default: 1000000), and take turns under load. Prints the resident memory of a node, and
# the CPU time of all servers per request, as medians of ROUNDS (default: 3). The shards either share the group's 48
# clients, or have 48 each. Then a slot of 16 MB in small keys moves under writes, and a client measures its longest wait.
# Direct usage: shards.sh TROUPE_SERVER [KEYS] [ROUNDS]
set -eu
server=$1
keys=${2:-1000000}
rounds=${3:-3}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

# add_group SYSTEM FIRST_PORT OPTION...: its nodes are named after their ports. Sets `leader` to the leader's name.
add_group() {
  system=$1 names=$(seq -f node%g "$2" $(($2 + 2)))
  shift
  start_group "$names" "$@"
  # shellcheck disable=SC2086  # word splitting is intended
  await_group $names
  for name in $names; do pid_of "$name"; done >>"$work_dir/$system.pids"
  leader=$(info "node$1" raft_leader)
}

# read_proc SYSTEM FILE
read_proc() { sed "s|.*|/proc/&/$2|" "$work_dir/$1.pids" | xargs cat; }
cpu_ticks() { read_proc "$1" stat | awk '{ sub(/.*\) /, ""); sum += $12 + $13 } END { print sum }'; }
resident_mb() { read_proc "$1" status | awk '/^VmRSS/ { sum += $2; n++ } END { print sum / n / 1024 }'; }
await_snapshots() {
  for n in $(seq $port $((port + 11))); do await has_lines 0 '_in_progress:1' "node$n" info persistence; done
}

# load SYSTEM ARGUMENT...: runs a load generator at each leader, and prints the number of requests
load() {
  targets=$(cat "$work_dir/$1.targets")
  shift
  for target in $targets; do
    "$bin/load_generator" "$target" "$@" || touch "$work_dir/failed" &
  done | awk -F, '{ sum += $1 } END { print sum }'
  [ ! -e "$work_dir/failed" ]
}

# measure COLUMN SYSTEM COMMAND CLIENTS PIPELINE: appends a row of workload,column,microseconds per request
measure() {
  await_snapshots
  ticks=$(cpu_ticks "$2")
  requests=$(load "$2" "$3" "$4" "$5" 100 0 "$keys" 1)
  echo "$(cpu_ticks "$2") $ticks $(getconf CLK_TCK) $requests" |
    awk -v row="$3 x $5,$1" '{ print row "," ($1 - $2) * 1e6 / $3 / $4 }' >>"$work_dir/all"
}

add_group group $port
port_of "$leader" >"$work_dir/group.targets"
for shard in 0 1 2; do
  first=$((16384 * shard / 3)) last=$((16384 * (shard + 1) / 3 - 1))
  add_group shards $((port + 3 + 3 * shard)) --topology sharded
  join_shard "$leader" $shard 3 $((port + 3))
  echo "$(port_of "$leader")/$first-$last" >>"$work_dir/shards.targets"
done
for n in $(seq $((port + 3)) $((port + 11))); do await has_info "node$n" shard_state ok; done

for system in group shards; do load $system set 16 256 100 0 "$keys" >/dev/null; done
await_snapshots
printf '%-28s %10s %10s %6s\n' "memory per node, MB" "1 group" "3 shards" ratio
# shellcheck disable=SC2016  # awk expands them
row='{ printf "%-28s %10.1f %10.1f %6.2f\n", name, $1, $2, $2 / $1 }'
echo "$(resident_mb group) $(resident_mb shards)" | awk -v name=resident "$row"
echo "$(info node$port used_memory) $(info node$((port + 3)) used_memory)" | awk '{ print $1 / 2^20, $2 / 2^20 }' |
  awk -v name=used_memory "$row"

for _ in $(seq "$rounds"); do
  for command in set get; do
    for pipeline in 1 16; do
      measure 1 group $command 48 $pipeline
      measure 2 shards $command 48 $pipeline
      measure 3 shards $command 16 $pipeline
    done
  done
done
sort -t, -k1,2 -k3,3n "$work_dir/all" | awk -F, -v middle=$(((rounds + 1) / 2)) '
  BEGIN {
    printf "\n%-28s %10s %17s %17s\n", "CPU time per request, us", "1 group", "3 shards", "3 shards"
    printf "%-28s %10s %10s %6s %10s %6s\n", "command x pipeline; clients:", 48, "48 each", "ratio", "48 in all", "ratio"
  }
  ++seen[$1, $2] == middle { time[$2] = $3 }
  $2 == 3 && seen[$1, $2] == middle {
    printf "%-28s %10.2f %10.2f %6.2f %10.2f %6.2f\n", $1, time[1], time[2], time[2] / time[1], $3, $3 / time[1]
  }'

echo
# shellcheck disable=SC2046  # word splitting is intended
python3 "$(dirname "$0")/slot_pause.py" "$rounds" $(cut -d / -f 1 "$work_dir/shards.targets")
