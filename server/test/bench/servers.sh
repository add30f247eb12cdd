# The servers that several benchmarks compare. The caller sets `server` to the path of troupe-server,
# and may set `work_parent` to a directory for their data.
# shellcheck shell=bash source=server/scripts/nodes.sh
. "$(dirname "$0")/../../scripts/nodes.sh"
script_name=server/scripts/bench
bin=$(dirname "$server") # also holds load_generator and delay_proxy
port=$((${BENCH_PORT:-17379})) # the peer ports, 10000 higher, stay below the ephemeral range
redis_server=${REDIS_SERVER:-redis-server}
members=$(member_list $((port + 10000)) node0 node1 node2)
create_work_dir "${work_parent:-build}"

progress() { echo "server/scripts/bench: $*" >&2; }
now() { date +%s.%N; }
report() { printf '%-58s %s\n' "$1" "$2"; }
report_time() { report "$1" "$(echo "$(now) $2" | awk '{ printf "%.1f s", $1 - $2 }')"; }
peak_rss_mb() { awk '/^VmHWM/ { printf "%.0f", $2 / 1024 }' "/proc/$(pid_of "$1")/status"; }

# write_keys PORT FIRST END VALUE_BYTES: writes the keys that redis-benchmark uses, from number FIRST to before END
write_keys() { "$bin/load_generator" "$1" set 16 256 "$4" "$2" "$3"; }

# Sets `valkey` to the program to compare with, and `valkey_note` to a sentence that names its version.
# shellcheck disable=SC2034
find_valkey() {
  valkey=${VALKEY_SERVER:-$PWD/build/valkey/bin/valkey-server}
  if [ -z "${VALKEY_SERVER:-}" ] && [ ! -x "$valkey" ]; then
    progress "looking for Valkey"
    micromamba create -q -y -p "$PWD/build/valkey" -c conda-forge valkey-server >"$(log_of micromamba)" 2>&1 ||
      valkey=$(command -v valkey-server || echo "$redis_server")
  fi
  version=$("$valkey" --version)
  version=$(echo "$version" | sed 's/ server v=/ /; s/ sha=.*//')
  case $version in
    Valkey*) valkey_note="valkey is $version, with appendfsync always." ;;
    *) valkey_note="Valkey is not available: the figures named valkey are of $version, with appendfsync always." ;;
  esac
}

# start_redis NAME PORT OPTION...: returns once it has loaded its data. Its directory is named like a node's.
start_redis() {
  redis_name=$1 redis_port=$2
  shift 2
  require_free_port "$redis_port"
  mkdir -p "$work_dir/$redis_name"
  start_server "$redis_name" "$redis_port" "$redis_server" --dir "$work_dir/$redis_name" --save "" "$@"
  await serves_reads "$redis_name"
}

# Kills all processes, and deletes the data of node0, node1 and node2.
discard_servers() {
  kill_all
  rm -rf "$work_dir"/node?
}

# start NAME: starts redis, troupe or a cluster of three, durable and without data. The leader is node0, on $port.
start() {
  discard_servers
  if [ "$1" = redis ]; then
    start_redis node0 $port --appendonly yes --appendfsync always
    return
  fi
  require_free_port $port
  start_node node0 $port
  await serves_reads node0
  [ "$1" = cluster ] || return 0
  kill_process node0 # the lone node grows, and stays the leader
  start_group "node0 node1 node2" $port
  await_group node0 node1 node2
}
