# Network namespaces for real server processes. Sourced by scripts/faults.
#
# The functions keep their state in $work_dir, so that they also work in the commands that `live` starts.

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

# set_host NAME [ADDRESS]: without an address, the name no longer resolves. Writes in place, to keep the bind mounts.
set_host() {
  hosts=$(awk -v name="$1" -v address="${2:-}" '$2 != name; END { if (address) print address, name }' "$work_dir/hosts")
  echo "$hosts" >"$work_dir/hosts"
}
