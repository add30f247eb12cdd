#!/bin/sh
# Measures how long small clients wait beside a bulk job, and how long the job takes, beside Valkey:
# server/scripts/bench bulk [--rounds N] [--round-trip MILLISECONDS] [--previous] [JOB...]
#
#   sessions      redis-cli --pipe with 1.5 million SETs of 100 bytes with TTLs
#   documents     the same with 40,000 SETs of 10 KB
#   members       with 1,500 ZADDs of 1,000 random members to one key
#   scripts       with 300,000 EVALs
#   publish       with a million PUBLISHes
#   loaders       20 of them at once, with 50,000 sessions each
#   batches       500,000 sessions in pipelines of 1,000, each of which is awaited
#   transactions  200,000 sessions with redis-py's default pipeline(), in batches of 1,000
#
# Each job (default: all) runs on empty servers with default settings: on one Valkey, and through the leader and a
# follower of three nodes. --previous adds the previous release. Each node has a client that sends GET every 20 ms, and
# one that sends INCR. Another one multiplexes: it sends 20 INCRs at a time to the job's node. A request that becomes
# due while its client waits counts with the rest of that wait. The table has the figures of the client that is worst in
# each, as medians of N rounds (default: 3). delay_proxy adds the round trip between the nodes, and Valkey is then left out.
# Direct usage: bulk.sh TROUPE_SERVER [ARGUMENT...]
set -eu
server=$1
shift
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"
find_valkey
echo "$valkey_note"
TROUPE_BIN=$bin TROUPE_FIRST_PORT=$port PYTHONPATH=$(dirname "$0")/../harness \
  /usr/bin/python3 -B "$(dirname "$0")/bulk.py" "$work_dir" "$valkey" "$@"
