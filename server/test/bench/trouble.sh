#!/bin/sh
# Checks that the trouble of one member stays away from the clients of the other nodes:
# server/scripts/bench trouble [--seed N] [--voters 3|5] [--keys N] [--sample N] [--previous] [VICTIM...] [TROUBLE...] [WORK...]
#
#   victims    follower, leader, all
#   troubles   paused, flapping, little-cpu, slow-syncs, slow-disk, slow-link, full-disk, little-memory
#   work       idle, snapshot, checksum, backup, join, expiry, slot-move, bulk-job, overwrite
#
# Each pair of a trouble and a work runs once for each victim (default: all of them, or a random sample of N). It runs for at
# least eight seconds and until the victim has recovered, on new nodes with default settings. They hold 100 MB in large values,
# and N small keys (default: 200,000). The seed draws the degree of each trouble, whether the follower is a learner, and which
# node gets the work. The victim "all" gives every node the same little-cpu, slow-syncs or slow-disk.
# --previous runs the previous release instead.
#
# The table has the longest wait of each kind of client in seconds, with the number of its errors, below those of the same work
# without trouble. A pair breaks the rule if a client gets an error, or waits two seconds longer in two of three runs. If all nodes
# have the trouble, writers must wait, so only the reader's wait counts. A pair also breaks the rule if the leader changes as often
# as there are voters, or at all without a trouble. It fails if a node exits, a write is lost or doubled, or the victim does not
# recover. Either gives the exit status 1.
# Direct usage: trouble.sh TROUPE_SERVER [ARGUMENT...]
set -eu
TROUPE_BIN=$(dirname "$1") PYTHONPATH=$(dirname "$0")/../harness
export TROUPE_BIN PYTHONPATH
shift
# A full disk is a volume in a mount namespace.
exec unshare --mount --map-root-user /usr/bin/python3 -B "$(dirname "$0")/trouble.py" "$@"
