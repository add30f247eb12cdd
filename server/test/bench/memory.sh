#!/bin/sh
# Measures the memory of a key on one durable node, beside Valkey: server/scripts/bench memory [shapes [COUNT] | sweep]
#
#   shapes  COUNT keys (a million) of six shapes: the resident bytes per key before and after a restart from a snapshot,
#           and the CPU seconds to write and to reload them
#   sweep   keys and values from 1 byte to 16 KB: the resident bytes per key after a restart
#
# The default is both. The memory and the CPU time of an empty server are subtracted. Writing includes the snapshots and
# rewrites that a server starts by itself. It finds Valkey as `server/scripts/bench speed` does.
# Direct usage: memory.sh TROUPE_SERVER [ARGUMENTS]
set -eu
server=$1
shift
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

find_valkey
require_free_port $port
echo "$valkey_note"
python3 -B "$(dirname "$0")/memory.py" "$work_dir" $port "$server" "$valkey" "$@"
