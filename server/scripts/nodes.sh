# Starts, awaits and stops real servers. Sourced by server/scripts/run, the benchmarks and the client tests. Tests of
# faults use server/test/harness instead.
#
# Each process has a name. Its id and its address are files in $work_dir, so that the functions also work in subshells
# and in other scripts. Its log, NAME.log, and a node's data, NAME, are in $data_dir if that is set, and else in $work_dir.
#
#   server         the troupe-server that start_node runs
#   wait_seconds   how long to wait for a condition; default: 60
#   poll_seconds   the pause between two tests of a condition; default: 0.05
#   cli_seconds    how long to wait for a reply; default: 60
# shellcheck shell=dash disable=SC2154

script_name=server/scripts/${0##*/}

complain() { echo "$script_name: $*" >&2; }
fail() {
  complain "$@"
  exit 1
}

# create_work_dir [PARENT]: when the script exits, its processes are killed. The directory remains only after a failure.
create_work_dir() {
  work_dir=$(mktemp -d "$(realpath "${1:-${TMPDIR:-/tmp}}")/troupe-${script_name##*/}-XXXXXX")
  trap 'clean_up $?' EXIT
  trap 'exit 130' HUP INT PIPE TERM
}

clean_up() {
  kill_all
  if [ "$1" = 0 ] || [ "$1" = 130 ] || [ -z "$(names_with log)" ]; then
    rm -rf "$work_dir"
  else
    echo "Logs and data are in $work_dir." >&2
  fi
}

# ---- Processes

# spawn NAME COMMAND...
spawn() {
  local name="$1"
  shift
  "$@" >>"$(log_of "$name")" 2>&1 &
  echo $! >"$work_dir/$name.pid"
}

log_of() { echo "${data_dir:-$work_dir}/$1.log"; }
pid_of() { cat "$work_dir/$1.pid" 2>/dev/null; }
names_with() { find "$work_dir" -maxdepth 1 -name "*.$1" | sed 's,.*/,,; s,\.[a-z]*$,,' | sort; }

# signal SIGNAL NAME...
signal() {
  local name signal="$1"
  shift
  for name; do kill -s "$signal" "$(pid_of "$name")" 2>/dev/null || true; done
}

# pause_process NAME...: returns once all their threads have stopped, which the signal alone does not ensure.
pause_process() {
  local name
  signal STOP "$@"
  for name; do
    while grep -qrs --include=status '^State:.[RSD]' "/proc/$(pid_of "$name")/task"; do sleep 0.01; done
  done
}

# The main thread can be a zombie while the other threads still hold the process's ports.
has_exited() { ! grep -Eqs '^State:.[^Z]|^Threads:.([2-9]|1[0-9])' "/proc/$(pid_of "$1")/status"; }

# reap NAME: waits for the exit of a process that this shell has started, and returns its status.
reap() {
  local status=0
  wait "$(pid_of "$1")" 2>/dev/null || status=$?
  rm -f "$work_dir/$1.pid"
  return $status
}

# kill_process NAME...: returns once their ports and directories are free. Bash would report each death on stderr.
kill_process() {
  local name
  signal KILL "$@"
  for name; do
    until has_exited "$name"; do sleep 0.01; done
    reap "$name" || true
  done
} 2>/dev/null

# shellcheck disable=SC2046  # word splitting is intended
kill_all() { kill_process $(names_with pid); }

# stop_process NAME: sends SIGTERM, and requires a clean exit.
stop_process() {
  signal TERM "$1"
  wait_until has_exited "$1" || exit 1
  reap "$1" || fail "$1 has exited with status $?: $(tail -n 5 "$(log_of "$1")")"
}

# Complains about a process that has exited without having been stopped or killed by these functions.
require_running() {
  local name
  for name in $(names_with pid); do
    has_exited "$name" || continue
    complain "$name has exited by itself:"
    tail -n 5 "$(log_of "$name")" >&2
    return 1
  done
}

# ---- Waiting

# wait_until COMMAND...: complains and returns 1 if it does not succeed in time.
wait_until() {
  local deadline=$(($(date +%s) + ${wait_seconds:-60}))
  until "$@"; do pause_before $deadline "$@" || return; done
}

# await COMMAND...: like wait_until, but ends the script, and does so as soon as a process exits by itself.
await() {
  local deadline=$(($(date +%s) + ${wait_seconds:-60}))
  until "$@"; do require_running && pause_before $deadline "$@" || exit 1; done
}

pause_before() {
  [ "$(date +%s)" -lt "$1" ] || { shift && complain "timed out waiting for: $*" && return 1; }
  sleep "${poll_seconds:-0.05}"
}

# ---- Servers. These functions do not wait for a server to respond, unless they say so.

# start_server NAME [HOST:]PORT COMMAND...: any server that takes --port. HOST is where clients reach it.
start_server() {
  local name="$1" address="$2"
  shift 2
  case $address in *:*) ;; *) address=127.0.0.1:$address ;; esac
  echo "$address" >"$work_dir/$name.endpoint"
  spawn "$name" "$@" --port "${address#*:}"
}

address_of() { cat "$work_dir/$1.endpoint"; }
port_of() { address_of "$1" | cut -d : -f 2; }

# start_node NAME [HOST:]PORT OPTION...: a Troupe node. It reopens the data of an earlier one of this name.
start_node() {
  local name="$1" address="$2"
  shift 2
  start_server "$name" "$address" "$server" --name "$name" --data "${data_dir:-$work_dir}/$name" "$@"
}

# member_list FIRST_PEER_PORT NAME...: the value of --initial-cluster. By default, a peer port is the client port + 10000.
member_list() {
  local name port="$1"
  shift
  for name; do
    echo "$name=127.0.0.1:$port"
    port=$((port + 1))
  done | paste -s -d ,
}

# Otherwise a script could mistake that server for its own, and write to it.
require_free_port() { ! timeout 5 redis-cli -p "$1" ping >/dev/null 2>&1 || fail "port $1 is in use by another server"; }

# start_group "NAME..." FIRST_PORT OPTION...: one Raft group, on consecutive ports.
start_group() {
  local name members names="$1" port="$2"
  shift 2
  # shellcheck disable=SC2086  # word splitting is intended
  members=$(member_list $((port + 10000)) $names)
  for name in $names; do
    require_free_port "$port"
    start_node "$name" "$port" --initial-cluster "$members" "$@"
    port=$((port + 1))
  done
}

# await_group NAME...: waits until each of them knows the leader, and sees them all as voters.
await_group() {
  local name
  for name; do
    await has_voters "$name" $#
    await has_info "$name" raft_leader '..*'
  done
}

# join_shard NAME INDEX COUNT FIRST_PORT: gives a new shard its share of the slots if INDEX, which counts from 0, is below
# COUNT. Then introduces it to the first shard. One that knows others is left as it is.
join_shard() {
  await has_info "$1" shard_name '..*'
  cli "$1" dbsize >/dev/null # a read, so that the node has applied its log
  has_info "$1" shard_count 1 || return 0
  if [ "$2" -lt "$3" ] && has_info "$1" shard_slots 0; then
    expect_ok "$1" cluster addslotsrange $((16384 * $2 / $3)) $((16384 * ($2 + 1) / $3 - 1)) || return
  fi
  [ "$2" -eq 0 ] || expect_ok "$1" cluster meet 127.0.0.1 "$4"
}

# ---- Requests

# cli NAME ARGUMENT...: redis-cli, with its errors on standard output.
cli() {
  local address
  read -r address <"$work_dir/$1.endpoint"
  shift
  timeout --foreground "${cli_seconds:-60}" redis-cli -h "${address%:*}" -p "${address#*:}" "$@" 2>&1
}

# info NAME FIELD
info() { cli "$1" info | tr -d '\r' | sed -n "s/^$2://p"; }

# has_info NAME FIELD PATTERN
has_info() { info "$1" "$2" | grep -qx "$3"; }

# replies REPLY NAME COMMAND...
replies() { [ "$(shift && cli "$@")" = "$1" ]; }

# has_lines COUNT PATTERN NAME COMMAND...: whether that many lines of the reply match.
has_lines() {
  local count="$1" pattern="$2"
  shift 2
  [ "$(cli "$@" | grep -c "$pattern")" = "$count" ]
}

# expect_ok NAME COMMAND...
expect_ok() {
  local reply
  reply=$(cli "$@") || true
  [ "$reply" = OK ] || { complain "$*: $reply" && return 1; }
}

serves_reads() { replies 0 "$1" exists troupe-absent; }

# Unlike a SET, this leaves no key, and also succeeds at a limit.
accepts_deletions() { replies 0 "$1" del troupe-absent; }

# has_voters NAME COUNT: the group consists of that many reachable voters.
has_voters() {
  local members
  members=$(cli "$1" info raft | grep '^raft_member[0-9]') &&
    [ "$(echo "$members" | wc -l) $(echo "$members" | grep -c role=voter,state=online)" = "$2 $2" ]
}

# has_become_leader NAME: if it has not, asks for the leadership.
has_become_leader() {
  ! has_info "$1" raft_leader "$1" || return 0
  cli "$1" troupe transfer-leader "$1" >/dev/null
  return 1
}

# compare_checksums NAME COUNT: makes the COUNT members of its group take a snapshot, and waits for equal checksums.
compare_checksums() {
  local earlier
  earlier=$(checksum_index "$1")
  expect_ok "$1" troupe checksum && wait_until has_checksum_after "$1" "$earlier" &&
    wait_until has_lines "$2" "checksum ok" "$1" troupe members && return
  cli "$1" troupe members >&2
  return 1
}

checksum_index() { cli "$1" troupe members | sed -n 's/.*, checksum .* at index \([0-9]*\).*/\1/p' | head -n 1; }
has_checksum_after() { [ "$(checksum_index "$1")" -gt "${2:-0}" ] 2>/dev/null; }

# snapshots_in DIRECTORY: lists the complete ones. has_snapshot DIRECTORY: whether there is one.
snapshots_in() { find "$1" -maxdepth 1 -name 'snapshot-*' ! -name '*.*' 2>/dev/null; }
has_snapshot() { [ -n "$(snapshots_in "$1")" ]; }
