#!/bin/sh
# Measures what `redeliver-pops` costs: server/scripts/bench pops [ROUNDS] [JOBS]
# 50 workers wait in BRPOP and 50 producers push, on the leader of three nodes and on a follower. Runs with and without
# the setting alternate. Prints medians of 5 rounds of 20,000 jobs: the rate, and the CPU time of all nodes per job.
# With BASELINE_SERVER, the path of another build's troupe-server, it compares that build with this one instead, both
# without the setting.
# Direct usage: pops.sh TROUPE_SERVER [ROUNDS] [JOBS]
set -eu
server=$1
rounds=${2:-5}
count=${3:-20000}
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

cpu_ticks() { for node in node0 node1 node2; do cat "/proc/$(pid_of $node)/stat"; done | awk '{ n += $14 + $15 } END { print n }'; }

# measure NODE PATTERNS: prints the jobs per second and the microseconds per job
measure() {
  expect_ok node0 config set redeliver-pops "$2"
  began=$(now) ticks=$(cpu_ticks)
  redis-benchmark -p "$(port_of "$1")" -c 50 -n "$count" -q lpush jobs "$(printf '%0200d' 0)" >/dev/null &
  redis-benchmark -p "$(port_of "$1")" -c 50 -n "$count" -q brpop jobs 0 >/dev/null
  wait $!
  echo "$(now) $began $(($(cpu_ticks) - ticks)) $(getconf CLK_TCK)" |
    awk -v jobs="$count" '{ print jobs / ($1 - $2), $3 / $4 * 1e6 / jobs }'
}

# median FILE COLUMN
median() { cut -d ' ' -f "$2" "$work_dir/$1" | sort -n | sed -n "$(((rounds + 1) / 2))p"; }

this_server=$server
# measure_build TROUPE_SERVER NODE
measure_build() {
  server=$1
  start cluster >&2
  measure "$2" ""
}

if [ -n "${BASELINE_SERVER:-}" ]; then
  printf '%-10s %-12s %8s %8s %6s\n' workers "" baseline this ratio
else
  start cluster
  printf '%-10s %-12s %8s %8s %6s\n' workers "" without with ratio
fi
for place in leader:node0 follower:node1; do
  for _ in $(seq "$rounds"); do
    if [ -n "${BASELINE_SERVER:-}" ]; then
      measure_build "$BASELINE_SERVER" "${place#*:}" >>"$work_dir/$place.without"
      measure_build "$this_server" "${place#*:}" >>"$work_dir/$place.with"
    else
      measure "${place#*:}" "" >>"$work_dir/$place.without"
      measure "${place#*:}" jobs >>"$work_dir/$place.with"
    fi
  done
  for column in 1:jobs/s 2:CPU-us/job; do
    echo "${place%:*} ${column#*:} $(median "$place.without" "${column%:*}") $(median "$place.with" "${column%:*}")" |
      awk '{ printf "%-10s %-12s %8.0f %8.0f %6.2f\n", $1, $2, $3, $4, $4 / $3 }'
  done
done
