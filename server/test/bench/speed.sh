#!/bin/sh
# Measures throughput, latency and CPU time per request beside Valkey: server/scripts/bench speed [keys] [OPTION...]
#
# Every server syncs a write before it replies. All of them run from start to end, and take turns under load.
# Prints a Markdown table of medians. `keys` chooses the defaults that show how speed changes with the number of keys.
#
#   --systems PATTERN     an extended regular expression for the whole names of the systems to run:
#                           valkey         one Valkey with appendfsync always
#                           valkey-3       the same with two replicas, for which it does not wait
#                           troupe-1       one node
#                           troupe-3       three nodes
#                           troupe-3-1ms   three nodes with a round trip of 1 ms between them, added by a proxy
#                         Default: all; with `keys`, valkey|.*-1
#   --rows PATTERN        the same for set-1, set-50, set-200, set-50x16, get-1 and get-50x16: the command, the clients
#                         and the pipeline. Three Troupe nodes also have each get with -lease, -follower,
#                         -follower-lease and -follower-stale. Default: all; with `keys`, set-50|...-50x16|get-1
#   --server NAME=PATH    also runs another troupe-server, as NAME-1, NAME-3 and NAME-3-1ms
#   --other NAME=PORT:PID,PID...
#                         also measures a system that is running on 127.0.0.1, and overwrites its keys named key:*.
#                         The PIDs are those of all its processes. The table gets a column of ratios to it
#   --keys COUNT,...      ascending numbers of keys. Default: 100000; with `keys`, 100000,1000000,5000000,20000000
#   --value-bytes SIZE    default: 256; with `keys`, 16
#   --rounds COUNT        default: 5; with `keys`, 3
#   --seconds SECONDS     the length of a turn. Default: 1. The kernel reports CPU time in steps of 10 ms
#
# VALKEY_SERVER names the program to compare with. Otherwise micromamba, if present, installs Valkey from conda-forge
# into build/valkey. The last resort is redis-server. Allow `keys` 8 GB of memory and 10 GB of disk.
# Direct usage: speed.sh TROUPE_SERVER [ARGUMENTS]
set -eu
here=$(dirname "$0")
server=$1
shift

usage_error() {
  echo "server/scripts/bench: $*; see server/scripts/bench speed --help" >&2
  exit 2
}
matches() { printf '%s\n' "$2" | grep -Eqx -- "$1"; }

systems_pattern='.*' rows_pattern='.*' key_counts=100000 value_bytes=256 rounds=5 seconds=1
binaries=troupe=$server others=''
if [ "${1:-}" = keys ]; then
  systems_pattern='valkey|.*-1' rows_pattern='set-50|...-50x16|get-1'
  key_counts=100000,1000000,5000000,20000000 value_bytes=16 rounds=3
  shift
fi
count='[1-9][0-9]*' name='[a-z][a-z0-9_]*'
while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) exec sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0" ;;
    --systems) format='.+' systems_pattern=${2:-} ;;
    --rows) format='.+' rows_pattern=${2:-} ;;
    --server) format="$name=[^ ]+" binaries="$binaries ${2:-}" ;;
    --other) format="$name=$count:$count(,$count)*" others="$others ${2:-}" ;;
    --keys) format="$count(,$count)*" key_counts=${2:-} ;;
    --value-bytes) format=$count value_bytes=${2:-} ;;
    --rounds) format=$count rounds=${2:-} ;;
    --seconds) format='[0-9]*\.?[0-9]+' seconds=${2:-} ;;
    *) usage_error "unknown option \"$1\"" ;;
  esac
  matches "$format" "${2:-}" || usage_error "invalid value \"${2:-}\" for $1"
  shift 2
done
echo "$key_counts" | tr , '\n' | sort -Cnu || usage_error "the numbers of --keys must ascend"

# shellcheck source=server/test/bench/servers.sh
. "$here/servers.sh"
note() { echo "$*" >>"$work_dir/notes"; }

# ---- Systems. Each has a directory, with its client ports and its process ids in the files `ports` and `pids`.
# Its nodes are named after their ports.

systems='' references=''

# add_system NAME: the system gets the next ten ports, from $port
add_system() {
  [ ! -e "$work_dir/$1" ] || usage_error "two systems are named $1"
  systems="$systems $1" directory=$work_dir/$1 port=$((port + 10))
  mkdir "$directory"
}
# add_node NAME
add_node() {
  port_of "$1" >>"$directory/ports"
  pid_of "$1" >>"$directory/pids"
}

# start_valkey NAME NODES
start_valkey() {
  add_system "$1"
  redis_server=$valkey replica_of=
  for node_port in $(seq $port $((port + $2 - 1))); do
    # shellcheck disable=SC2086  # word splitting is intended
    start_redis "node$node_port" "$node_port" --bind 127.0.0.1 --appendonly yes --appendfsync always \
      --repl-diskless-sync-delay 0 $replica_of
    add_node "node$node_port"
    replica_of="--replicaof 127.0.0.1 $port"
  done
  await has_lines $(($2 - 1)) state=online node$port info replication
}

# start_lone_node NAME
start_lone_node() {
  add_system "$1"
  require_free_port $port
  start_node node$port $port
  await serves_reads node$port
  add_node node$port
}

# start_cluster NAME [ROUND_TRIP_MS]
start_cluster() {
  add_system "$1"
  peer_port=$((port + 10000))
  dialed_port=$peer_port
  if [ -n "${2:-}" ]; then
    dialed_port=$((peer_port + 5))
    # The last route leads to a client port, to measure the delay.
    # shellcheck disable=SC2046  # word splitting is intended
    spawn "$1-proxy" "$bin/delay_proxy" "$2" \
      $(for n in 0 1 2; do echo $((dialed_port + n)):$((peer_port + n)); done) $((port + 5)):$port
  fi
  names="node$port node$((port + 1)) node$((port + 2))"
  # shellcheck disable=SC2086  # word splitting is intended
  members=$(member_list $dialed_port $names)
  for n in 0 1 2; do
    require_free_port $((port + n))
    start_node node$((port + n)) $((port + n)) --peer-port $((peer_port + n)) --initial-cluster "$members"
    add_node node$((port + n))
  done
  # shellcheck disable=SC2086
  await_group $names
  touch "$directory/is-cluster"
  [ -z "${2:-}" ] || note "$1: a proxy in user space, not netem, delays the traffic between the nodes." \
    "It added $(added_delay $((port + 5)) $port) ms to a round trip. Its CPU time is not counted."
}

# added_delay PROXY_PORT PORT
added_delay() {
  for pinged in "$@"; do "$bin/load_generator" "$pinged" ping 1 1 0 0 1 0.2; done |
    awk -F, '{ p50[NR] = $3 } END { printf "%.2f", p50[1] - p50[2] }'
}

# add_other NAME=PORT:PID,PID...
add_other() {
  add_system "${1%%=*}"
  references="$references ${1%%=*}"
  address=${1#*=}
  echo "${address%:*}" >"$directory/ports"
  echo "${address#*:}" | tr , '\n' >"$directory/pids"
  while read -r pid; do
    [ -e "/proc/$pid" ] || usage_error "no process has the id $pid"
  done <"$directory/pids"
}

start_systems() {
  is_wanted() { matches "$systems_pattern" "$1"; }
  if is_wanted valkey || is_wanted valkey-3; then
    find_valkey
    note "$valkey_note"
  fi
  if is_wanted valkey; then
    start_valkey valkey 1
    references=valkey
  fi
  if is_wanted valkey-3; then start_valkey valkey-3 3; fi
  for other in $others; do add_other "$other"; done
  for binary in $binaries; do
    label=${binary%%=*} server=${binary#*=}
    if is_wanted "$label-1"; then start_lone_node "$label-1"; fi
    if is_wanted "$label-3"; then start_cluster "$label-3"; fi
    if is_wanted "$label-3-1ms"; then start_cluster "$label-3-1ms" 1; fi
  done
}

# target_port SYSTEM READ_MODE: the leader's port, unless the mode asks for a follower's. The leader may have changed.
target_port() {
  first=$(head -n 1 "$work_dir/$1/ports")
  [ -e "$work_dir/$1/is-cluster" ] || { echo "$first" && return; }
  leader=$(info "node$first" raft_leader)
  [ -n "$leader" ] || return 1
  case $2 in
    follower*) echo $((first + (${leader#node} - first + 1) % 3)) ;;
    *) echo "${leader#node}" ;;
  esac
}

# cpu_ticks SYSTEM: user and kernel time of all its threads, and of child processes that have ended
cpu_ticks() {
  sed 's|.*|/proc/&/stat|' "$work_dir/$1/pids" | xargs cat |
    awk '{ sub(/.*\) /, ""); sum += $12 + $13 + $14 + $15 } END { print sum }'
}

is_saving() {
  while read -r node_port; do
    redis-cli -p "$node_port" info
  done <"$work_dir/$1/ports" | grep -E '(_in_progress|_scheduled):(1|yes)' >/dev/null
}

# settle SYSTEM: waits for the snapshots and rewrites that its writes have caused, for at most ten minutes
settle() {
  for _ in $(seq 6000); do
    sleep 0.1 # Valkey decides ten times a second whether to rewrite.
    is_saving "$1" || return 0
  done
  return 1
}

# ---- Turns. A turn is one line: WORK SYSTEM READ_MODE.

# configure PORT READ_MODE on|off
configure() {
  case $2-$3 in
    *lease-on) set -- "$1" read-consistency lease ;;
    *lease-off) set -- "$1" read-consistency quorum ;;
    *stale-on) set -- "$1" stale-reads yes ;;
    *stale-off) set -- "$1" stale-reads no ;;
    *) return 0 ;;
  esac
  [ "$(redis-cli -p "$1" config set "$2" "$3")" = OK ]
}

# read_modes WORK SYSTEM
read_modes() {
  echo default
  [ "${1%%-*}" = set ] || [ ! -e "$work_dir/$2/is-cluster" ] || echo lease follower follower-lease follower-stale
}

list_turns() {
  for work in set-1 set-50 set-200 set-50x16 get-1 get-50x16; do
    for system in $systems; do
      for mode in $(read_modes $work "$system"); do
        row=$work-$mode
        matches "$rows_pattern" "${row%-default}" || continue
        if configure "$(target_port "$system" default)" "$mode" off; then
          echo "$work $system $mode"
        else
          note "$system does not support ${mode#follower-} reads."
        fi
      done
    done
  done
}

# measure WORK SYSTEM READ_MODE COMMAND...: runs a load generator, and records its result and the servers' CPU time
measure() {
  sample=$keys,$1,$2,$3 measured=$2 operation=${1%%-*}
  shift 3
  ticks=$(cpu_ticks "$measured")
  result=$("$@") || return 1
  [ "$operation" = get ] || settle "$measured" || return 1
  echo "$sample,$result,$(($(cpu_ticks "$measured") - ticks))" >>"$work_dir/samples"
}

# take_turn WORK SYSTEM READ_MODE
take_turn() {
  command=${1%-*} clients=${1#*-} pipeline=1
  case $clients in *x*) pipeline=${clients#*x} clients=${clients%x*} ;; esac
  case $3 in *stale) command=readonly-get ;; esac
  target=$(target_port "$2" "$3") && configure "$target" "$3" on || return 1
  outcome=0
  measure "$@" "$bin/load_generator" "$target" "$command" "$clients" "$pipeline" "$value_bytes" 0 "$keys" "$seconds" ||
    outcome=1
  configure "$target" "$3" off && return $outcome
}

# Every other round runs backwards, so that a machine that speeds up or slows down favours no system.
run_rounds() {
  for round in $(seq "$rounds"); do
    progress "$keys keys, round $round of $rounds"
    if [ $((round % 2)) = 1 ]; then cat "$work_dir/turns"; else tac "$work_dir/turns"; fi >"$work_dir/round"
    while read -r work system mode <&3; do
      take_turn "$work" "$system" "$mode" && continue
      note "FAILED, and missing from the medians: $work on $system, $mode reads, $keys keys, round $round."
      exit_code=1
    done 3<"$work_dir/round"
  done
}

report() {
  grep -v ',fill,' "$work_dir/samples" >"$work_dir/reported" || true
  case $key_counts in *,*) cp "$work_dir/samples" "$work_dir/reported" ;; esac
  awk -v ticks_per_second="$(getconf CLK_TCK)" -f "$here/speed-medians.awk" "$work_dir/reported" >"$work_dir/medians"
  echo "Medians of $rounds rounds of $seconds s on $(nproc) cores. Keys: $key_counts. Values: $value_bytes bytes."
  awk '!seen[$0]++' "$work_dir/notes"
  echo
  awk -v references="$references" -f "$here/speed-table.awk" "$work_dir/medians"
}

# give_up EXIT_CODE REASON: reports what has been measured
give_up() {
  note "$2"
  report
  exit "$1"
}

touch "$work_dir/notes" "$work_dir/samples"
start_systems
list_turns >"$work_dir/turns"
[ -s "$work_dir/turns" ] || usage_error "no row of any system matches"
trap 'give_up 130 "Interrupted: some rounds are missing."' INT TERM
exit_code=0 written=0
for keys in $(echo "$key_counts" | tr , ' '); do
  for system in $systems; do
    progress "filling $system to $keys keys"
    measure fill "$system" default write_keys "$(target_port "$system" default)" "$written" "$keys" "$value_bytes" ||
      give_up 1 "FAILED: filling $system to $keys keys."
  done
  written=$keys
  run_rounds
done
report
exit $exit_code
