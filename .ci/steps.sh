# What .ci/run and .ci/server share. Sourced after scripts/build.sh.
#
#   step COMMAND...           runs a check, and records its time; the script ends with a table of these times
#   start_background COMMAND  runs the steps of a function on the CPU time that the other steps leave idle
#   finish_background         waits for those steps, prints their output, and fails if one has failed
#   has_namespaces CHECKS     whether this user can run these checks of real faults; says so if not
# shellcheck shell=bash disable=SC2154

cd "$root" || exit
export CI=true
mkdir -p build
times=build/ci-$(basename "$0").times
background_log=build/ci-$(basename "$0").background.log
: >"$times"

# The subshell keeps the CPU time of the background job out of the step's.
step() (
  echo "== $*"
  TIMEFORMAT="%0R %0U %0S $*"
  { time "$@" 2>&3 3>&-; } 3>&2 2>>"$times"
)

print_times() {
  echo "== wall (s)  CPU (s)  step"
  awk '{ printf "%11d %8d ", $1, $2 + $3; cpu += $2 + $3; sub(/^[0-9 ]+/, " "); print }
       END { printf "%11d %8d  total\n", seconds, cpu }' seconds=$SECONDS "$times"
}

trap print_times EXIT

start_background() {
  set -m # gives the job a process group, so that a failure can end all of it
  {
    chrt --idle --pid 0 $BASHPID
    "$@"
  } </dev/null >"$background_log" 2>&1 &
  background=$!
  set +m
  trap 'kill -- -$background 2>/dev/null || true; print_times' EXIT
}

finish_background() {
  local status=0
  wait "$background" || status=$?
  trap print_times EXIT
  cat "$background_log"
  return $status
}

has_namespaces() {
  unshare --net --mount true 2>/dev/null && return
  echo "== $1: skipped, because this user cannot create network namespaces"
  return 1
}
