# Network namespaces for real server processes. Sourced by scripts/faults, after build.sh.
#
# The functions keep their state in $work_dir, so that they also work in the commands that troupe-check starts.
# TROUPE_BIN names a directory with troupe-server, troupe-check and troupe-server-tools, and skips the build.

bin=${TROUPE_BIN:-$root/build/release/bin}

# prepare [PACKAGE...]
prepare() {
  [ "$(id -u)" -eq 0 ] || {
    echo "$0 requires root" >&2
    exit 2
  }
  ensure_packages iproute2 "$@"
  [ -n "${TROUPE_BIN:-}" ] || build release troupe-server troupe-check troupe-server-tools
}

# $isolated COMMAND...: runs it with a private network, mounts and processes, which all end with it. Several clusters can
# therefore use the same names and addresses.
isolated="unshare --net --mount --pid --kill-child --mount-proc"

# create_network ADDRESS: creates the bridge and an empty /etc/hosts. Only for use under $isolated.
create_network() {
  trap 'exit 130' HUP INT TERM # process 1 ignores signals that it does not handle
  mkdir -p /run/netns
  mount -t tmpfs netns /run/netns
  echo "127.0.0.1 localhost" >"$work_dir/hosts"
  chmod 644 "$work_dir/hosts"
  mount --bind "$work_dir/hosts" /etc/hosts
  ip link set lo up
  ip link add switch type bridge
  ip address add "$1/24" dev switch
  ip link set switch up
}

in_netns() { ip netns exec "$@"; }

# create_netns NAME ADDRESS
create_netns() {
  ip netns add "$1"
  ip link add "v-$1" type veth peer name eth0 netns "$1"
  ip link set "v-$1" master switch up
  ip -netns "$1" address add "$2/24" dev eth0
  ip -netns "$1" link set eth0 up
  ip -netns "$1" link set lo up
}

# The peers receive no FIN or RST.
delete_netns() {
  ip link delete "v-$1"
  ip netns delete "$1"
}

# set_host NAME [ADDRESS]: without an address, the name no longer resolves. Writes in place, to keep the bind mounts.
set_host() {
  hosts=$(awk -v name="$1" -v address="${2:-}" '$2 != name; END { if (address) print address, name }' "$work_dir/hosts")
  echo "$hosts" >"$work_dir/hosts"
}

# signal SIGNAL NAME
signal() { kill -s "$1" "$(cat "$work_dir/$2.pid")" 2>/dev/null || true; }

# The main thread can be a zombie while the other threads still hold the process's ports.
has_exited() { ! grep -Eqs '^State:.[^Z]|^Threads:.([2-9]|1[0-9])' "/proc/$(cat "$work_dir/$1.pid")/status"; }

# cli HOST COMMAND...
cli() { REDISCLI_AUTH=$(cat "$work_dir/password") timeout 10 redis-cli -h "$@" 2>&1; }

# wait_until COMMAND...: fails after $wait_seconds, by default a minute.
wait_until() {
  deadline=$(($(date +%s) + ${wait_seconds:-60}))
  until "$@"; do
    [ "$(date +%s)" -lt $deadline ] || {
      echo "Timed out: $*" >&2
      return 1
    }
    sleep 0.2
  done
}

accepts_writes() { [ "$(cli "$1" set troupe-probe 1)" = OK ]; }

# has_voters HOST COUNT: the cluster consists of that many reachable voters.
has_voters() {
  members=$(cli "$1" info raft | grep '^raft_member[0-9]') &&
    [ "$(echo "$members" | wc -l) $(echo "$members" | grep -c role=voter,state=online)" = "$2 $2" ]
}

has_matching_checksums() { [ "$(cli "$1" troupe members | grep -c "checksum ok")" = "$2" ]; }

# compare_checksums HOST COUNT
compare_checksums() {
  wait_until accepts_writes "$1" && cli "$1" troupe checksum >/dev/null && wait_until has_matching_checksums "$@" || {
    cli "$1" troupe members
    return 1
  }
}

# live OPTION... ADDRESS...
live() { TROUPE_PASSWORD=$(cat "$work_dir/password") "$bin/troupe-check" live "$@"; }
