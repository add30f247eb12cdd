#!/bin/sh
# Compares the CPU time of every data command with Valkey's: server/scripts/bench commands [OPTION...] [PATTERN]
#
# One node and one Valkey sync every write before they reply. Each row runs on small and on large values, in several rounds.
# Prints a Markdown table of medians, the worst ratio first. Fails if a data command has no row, or a row gets an error.
#
#   PATTERN            a regular expression: runs only the rows that it matches. The rows are in commands.txt
#   --elements COUNT   of a large collection. A large string has 50 times as many bytes. Default: 20000.
#                      Each value must fit into one request
#   --pipeline COUNT   the requests that the one client sends at a time. Default: 100
#   --rounds COUNT     default: 3
#   --worst COUNT      prints only this many rows
#
# It finds Valkey as `server/scripts/bench speed` does. Direct usage: commands.sh TROUPE_SERVER [ARGUMENTS]
set -eu
server=$1
shift
# shellcheck source=server/test/bench/servers.sh
. "$(dirname "$0")/servers.sh"

find_valkey
redis_server=$valkey
start_redis valkey $((port + 1)) --appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0
require_free_port $port
start_node troupe $port
await serves_reads troupe
echo "$valkey_note"
python3 "$(dirname "$0")/commands.py" "$port:$(pid_of troupe)" "$((port + 1)):$(pid_of valkey)" "$@"
