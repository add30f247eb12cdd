# Removes the members of GROUP whose ordinal is REPLICAS or more. PHASE is `pre` before Helm deletes their pods, and
# `post` afterwards. It can be repeated at any point.
# shellcheck shell=sh
set -eu
REDISCLI_AUTH=$(head -n 1 /run/troupe/password/password)
export REDISCLI_AUTH
tls=""
[ ! -e /run/troupe/tls/ca.crt ] || tls="--tls --cacert /run/troupe/tls/ca.crt"
patience_seconds=90 # longer than DNS caches keep an answer
deadline=$(($(date +%s) + patience_seconds))
drained=""

# cli POD COMMAND...
cli() {
  host=$1.$POD_DOMAIN
  shift
  # shellcheck disable=SC2086  # word splitting is intended
  timeout 5 redis-cli -e -h "$host" $tls "$@"
}

# Sets `members` to a node's list, or to nothing. Sets `contact` to that node if it has a quorum, which makes the list
# current.
read_members() {
  members="" contact=""
  for pod in "$GROUP-0" "$GROUP-1" "$GROUP-2"; do
    cli "$pod" troupe members >/dev/null || continue
    ! cli "$pod" dbsize >/dev/null || contact=$pod
    members=$(cli "$pod" troupe members) || members="" contact=""
    [ -z "$contact" ] || break
  done
}

# select_members AWK_CONDITION: prints names. A line of the list is `NAME ADDRESS ROLE[, STATE...]`.
select_members() {
  echo "$members" | awk -v prefix="$GROUP-" -v replicas="$REPLICAS" '
    { ordinal = substr($1, length(prefix) + 1) }
    index($1, prefix) != 1 || ordinal !~ /^[0-9]+$/ { next }
    { stays = ordinal + 0 < replicas + 0; is_healthy = $0 !~ /, (unreachable|stalled|halted|loading|reloading)| joining/ }
    '"$1"' { print $1 }' | sort -r | xargs
}

has_leaving_pod() {
  for ordinal in $(seq "$REPLICAS" 6); do
    ! getent hosts "$GROUP-$ordinal.$POD_DOMAIN" >/dev/null || return 0
  done
  return 1
}

# wait_or_fail REASON
wait_or_fail() {
  if [ "$(date +%s)" -ge $deadline ]; then
    echo "Cannot scale $GROUP to $REPLICAS: $1" >&2
    exit 1
  fi
  echo "Waiting: $1"
  sleep 2
}

# A cached DNS answer may be missing, or lead to another pod.
answers() { cli "$1" info server 2>/dev/null | tr -d '\r' | grep -qxF "node_name:$1"; }

# Takes the pods out of the Service while they still serve.
drain() {
  for pod; do
    drained="$drained $pod" # before the request, so that a signal during it undoes it too
    until answers "$pod" && cli "$pod" config set draining yes >/dev/null; do
      wait_or_fail "$pod is running, but this Job cannot reach it"
    done
  done
  sleep "$DRAIN_SECONDS"
  deadline=$(($(date +%s) + patience_seconds))
}

undo_drain() {
  for pod in $drained; do
    cli "$pod" config set draining no >/dev/null 2>&1 || true
  done
}

# A removed node is no longer listed, but votes until the others can do without it. Only then does it close its ports.
# An earlier Job may have removed it.
find_remaining_voter() {
  for ordinal in $(seq "$REPLICAS" 6); do
    if answers "$GROUP-$ordinal" && cli "$GROUP-$ordinal" info raft | grep -q '^raft_leader:[[:graph:]]'; then
      echo "$GROUP-$ordinal"
      return
    fi
  done
}

remove() {
  if ! cli "$contact" troupe remove "$1" >/dev/null; then
    wait_or_fail "the removal of $1 failed"
    return
  fi
  # A node that has not caught up joins again at once, so this may be repeated.
  wait_or_fail "$1 is leaving"
}

# An upgrade that deletes no pod must go ahead, because it may be what repairs the cluster.
may_skip_without_quorum() {
  if [ "$PHASE" = pre ]; then
    ! has_leaving_pod || return 1
  elif [ -n "$members" ]; then
    [ -z "$leaving" ]
  else
    [ "$(date +%s)" -ge $deadline ]
  fi
}

trap '[ $? -eq 0 ] || undo_drain' EXIT
trap 'exit 143' TERM
while :; do
  read_members
  leaving=$(select_members '!stays')
  serving=$(select_members '!stays && is_healthy')
  unhealthy=$(select_members 'stays && !is_healthy')
  staying=$(select_members stays)
  if [ -z "$contact" ]; then
    ! may_skip_without_quorum || break
    wait_or_fail "no node has a quorum and accepts the login. Restore the former number of replicas first"
  elif [ -z "$leaving" ]; then
    voter=$(find_remaining_voter)
    [ -n "$voter" ] || break
    wait_or_fail "$voter is not listed as a member, but still takes part in a cluster, which may need its vote"
  elif [ "$(echo "$staying" | wc -w)" -lt 3 ]; then
    wait_or_fail "fewer than three members would stay: $staying. Delete the pods that are not members, so that they join"
  elif [ -n "$unhealthy" ]; then
    wait_or_fail "these members would stay, but are not healthy: $unhealthy"
  elif [ -z "$drained" ] && [ -n "$serving" ]; then
    # shellcheck disable=SC2086  # word splitting is intended
    drain $serving
  else
    remove "${leaving%% *}"
  fi
done
