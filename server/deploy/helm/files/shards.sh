# Makes the groups in STAYING the shards of one cluster, and moves all slots off the other groups. PHASE is `pre` before
# Helm deletes pods, and `post` after it has created them. Each round looks at all shards and then takes one step, so the
# script can be repeated at any point.
# shellcheck shell=sh
set -euf
REDISCLI_AUTH=$(head -n 1 /run/troupe/password/password)
export REDISCLI_AUTH
tls=""
[ ! -e /run/troupe/tls/ca.crt ] || tls="--tls --cacert /run/troupe/tls/ca.crt"
slot_count=16384
shard_count=$(echo "$STAYING" | wc -w)
first=${STAYING%% *}
has_replicated_password=false
: "${PREVIOUS:=}" # the groups before this upgrade, if they are known

# cli POD ARGUMENT...
cli() {
  host=$1.$POD_DOMAIN
  shift
  # shellcheck disable=SC2086  # word splitting is intended
  timeout 15 redis-cli -e -h "$host" $tls "$@"
}

fail() {
  echo "Cannot scale to $shard_count shards: $1" >&2
  exit 1
}

# wait_or_fail REASON
wait_or_fail() {
  [ "$(date +%s)" -lt $((progress_at + PATIENCE_SECONDS)) ] || fail "$1"
  echo "Waiting: $1"
  sleep 2
}

stays() { case " $STAYING " in *" $1 "*) ;; *) false ;; esac }

# ---- the survey. Its lines are `shard GROUP POD NAME STATE SLOTS KEYS RANGES`, and `knows GROUP OTHER_GROUP ITS_NAME`.

# Adds a group, as one of its nodes sees it. DBSIZE needs a quorum, which makes the rest current. A cached DNS answer may
# lead to another pod.
read_group() {
  for pod in "$1-0" "$1-1" "$1-2"; do
    lines=$(printf 'dbsize\ninfo server\ninfo shards\n' | cli "$pod" | tr -d '\r' | awk -F '[:,=]' -v group="$1" -v pod="$pod" '
      NR == 1 { keys = $0 }
      { info[$1] = $2 }
      /^shard[0-9]+:/ { name = $3 }
      /^shard0:/ { ranges = $7; gsub(" ", ",", ranges) }
      /^shard[1-9][0-9]*_node0:/ && info["shard_state"] != "left" { sub(/-[0-9]+$/, "", $3); print "knows", group, $3, name }
      END {
        if (keys !~ /^[0-9]+$/ || info["node_name"] != pod || info["shard_name"] == "") exit 1
        print "shard", group, pod, info["shard_name"], info["shard_state"], info["shard_slots"], keys, ranges
      }') || continue
    survey=$(printf '%s\n%s' "$survey" "$lines")
    return
  done
  return 1
}

# select_shards AWK_CONDITION [AWK_EXPRESSION]: prints the expression, by default the group, for each shard that matches.
select_shards() {
  echo "$survey" | awk '$1 != "shard" { next }
    { group = $2; pod = $3; name = $4; state = $5; slots = $6; keys = $7; ranges = $8 }
    '"$1"' { print '"${2:-group}"' }' | xargs
}

# value_of GROUP AWK_EXPRESSION
value_of() { select_shards "group == \"$1\"" "$2"; }
known_groups() { echo "$survey" | awk '$1 == "knows" { print $3 }' | sort -u; }
knows() { echo "$survey" | grep -q "^knows $1 $2 "; }

# Sets `leaving` to the shards of the cluster that do not stay, and `silent` to a group that must answer but does not.
take_survey() {
  survey="" leaving="" silent=""
  for group in $STAYING; do
    read_group "$group" || silent=$group
  done
  # One that has never joined, perhaps because its pods could not start, need not answer.
  for group in $PREVIOUS; do
    stays "$group" || read_group "$group" || true
  done
  for group in $(known_groups); do
    stays "$group" || leaving="$leaving $group"
    [ -n "$silent" ] || [ -n "$(value_of "$group" name)" ] || read_group "$group" || silent=$group
  done
}

# count_slots GROUP...
count_slots() {
  sum=0
  for group; do sum=$((sum + $(value_of "$group" slots))); done
  echo $sum
}

# Prints the groups that the others know as another shard.
find_refounded() {
  echo "$survey" | awk '$1 == "shard" { name[$2] = $4 } $1 == "knows" { known[$3, $4] }
    END { for (key in known) { split(key, k, SUBSEP); if (name[k[1]] != k[2]) print k[1] " (formerly shard " k[2] ")" } }' | xargs
}

# ---- founding

# Prints the range of slots that a group claims.
initial_range() {
  index=${1##*-s}
  echo "$((index * slot_count / shard_count))-$(((index + 1) * slot_count / shard_count - 1))"
}

# Whether no shard has ever served. An earlier Job may have claimed some of the ranges.
is_new() {
  [ -z "$(known_groups)$(select_shards 'state != "unassigned" || keys > 0')" ] || return 1
  for group in $(select_shards 'slots > 0'); do
    stays "$group" && [ "$(value_of "$group" ranges)" = "$(initial_range "$group")" ] || return 1
  done
}

claim_slots() {
  for group in $(select_shards 'slots == 0'); do
    range=$(initial_range "$group")
    cli "$(value_of "$group" pod)" cluster addslotsrange "${range%-*}" "${range#*-}" >/dev/null || return 1
    echo "$group has claimed the slots $range"
  done
}

find_stranger() {
  for group in $STAYING; do
    if [ "$group" != "$first" ] && { ! knows "$first" "$group" || [ "$(value_of "$group" state)" = left ]; }; then
      echo "$group"
      return
    fi
  done
}

is_linked() {
  for group in $STAYING; do
    [ "$(value_of "$group" state)" = ok ] || return 1
    [ "$(echo "$survey" | grep -c "^knows $group ")" -ge $((shard_count - 1)) ] || return 1
  done
}

# ---- moving slots

# copy_users FROM_POD TO_POD. No hash of a password may be an argument of a program, where others could see it.
copy_users() {
  users=$(cli "$1" acl list) && old_users=$(cli "$2" acl users) || return 1
  if ! $has_replicated_password; then
    # ACL LIST shows the password file as a password. Replicating it would keep the Secret from being rotated.
    hash=$(printf %s "$REDISCLI_AUTH" | sha256sum)
    users=$(printf '%s\n' "s/^\(user default [a-z -]*\)#${hash%% *} \([^#]\)/\1nopass \2/" |
      { printf '%s\n' "$users" | sed -f /dev/fd/3; } 3<&0)
  fi
  for user in $old_users; do
    printf '%s\n' "$users" | cut -d ' ' -f 2 | grep -qxFe "$user" || cli "$2" acl deluser "$user" >/dev/null || return 1
  done
  # redis-cli splits its input like a shell, so each word gets quotes.
  printf '%s\n' "$users" | sed 's/^user \([^ ]*\)/acl setuser \1 reset/; s/[\\"]/\\&/g; s/[^ ][^ ]*/"&"/g' |
    while read -r command; do
      reply=$(printf '%s\n' "$command" | cli "$2" 2>&1) || true
      [ "$reply" = OK ] || { echo "$reply" >&2 && exit 1; }
    done
}

# A slot moves only to a shard with the same users and functions. Those of a shard that has slots are never replaced.
prepare_empty_shards() {
  source=$(select_shards 'slots > 0' pod)
  source=${source%% *}
  for group in $STAYING; do
    target=$(value_of "$group" pod)
    [ "$(value_of "$group" slots)" = 0 ] || continue
    cli "$source" function dump | head -c -1 | cli "$target" -X dump function restore dump flush >/dev/null &&
      copy_users "$source" "$target" || return 1
  done
}

# The users come first, because some clients log in to every shard that they hear of.
meet() { prepare_empty_shards && cli "$(value_of "$1" pod)" cluster meet "$contact.$POD_DOMAIN" 6379 >/dev/null; }

# Looser than the threshold of `rebalance`, so that redis-cli never thinks that there is nothing to do.
is_balanced() {
  [ -z "$(select_shards "slots * $shard_count < $slot_count * 0.98 || slots * $shard_count > $slot_count * 1.02")" ]
}

# A move that is open when redis-cli is stopped ends by itself. The limit also ends a connection to an old address.
rebalance() {
  weights=""
  for group in $leaving; do
    id=$(cli "$contact" cluster nodes | awk -v name="$(value_of "$group" name)" 'index($1, name) == 1 && $3 ~ /master/ { print $1 }')
    [ -n "$id" ] || { wait_or_fail "$group has no leader" && return; }
    weights="${weights:---cluster-weight} $id=0"
  done
  # shellcheck disable=SC2086  # word splitting is intended
  output=$(timeout 60 redis-cli $tls --cluster rebalance "$contact.$POD_DOMAIN:6379" $weights \
    --cluster-use-empty-masters --cluster-threshold 1 2>&1) || true
  # No command tells whether the password of `default` is replicated, so both are tried.
  case $output in *"ACL users differ"*)
    if $has_replicated_password; then has_replicated_password=false; else has_replicated_password=true; fi ;;
  esac
  problem=$(printf '%s\n' "$output" | grep -E 'ERR|rror|TIMEOUT|CLUSTERDOWN|Could not|WARNING' | tail -n 2 | tr -d '#' | xargs -d '\n')
}

# ---- the rounds

# An upgrade that deletes no shard must go ahead, because it may be what repairs the cluster.
deletes_shards() {
  [ -n "$PREVIOUS" ] || getent hosts "$POD_DOMAIN" >/dev/null || return 1
  for group in ${PREVIOUS:-unknown}; do
    stays "$group" || return 0
  done
  return 1
}

first_empty() {
  for group; do
    [ "$(value_of "$group" slots)" != 0 ] || { echo "$group" && return; }
  done
}

# shellcheck disable=SC2086  # word splitting is intended
take_step() {
  contact=$(value_of "$first" pod)
  refounded=$(find_refounded)
  stranger=$(find_stranger)
  empty=$(first_empty $leaving)
  if [ -n "$refounded" ]; then
    fail "$refounded has been founded anew, without its data. See \"A shard is lost\" in server/docs/kubernetes.md"
  elif is_new && [ "$(count_slots $STAYING)" -lt $slot_count ]; then
    [ "$PHASE" = post ] || exit 0
    claim_slots || wait_or_fail "the shards could not claim their slots"
  elif [ "$(count_slots $STAYING $leaving)" -lt $slot_count ]; then
    # A slot that has moved during the survey may be missing from it.
    ! $is_unchanged || fail "some slots are on none of these shards. Raise \`shards\`, or restore a backup"
  elif [ -n "$stranger" ]; then
    meet "$stranger" || wait_or_fail "$stranger could not meet $first"
  elif [ -n "$empty" ]; then
    # Only the shard itself knows that no slot is on its way there, and refuses otherwise.
    cli "$contact" cluster forget "$(value_of "$empty" name)" >/dev/null || wait_or_fail "$empty could not leave"
  elif ! is_linked; then
    wait_or_fail "the shards do not all know each other yet"
  elif [ -z "$leaving" ] && { [ "$PHASE" = pre ] || [ "$REBALANCE" = false ] || is_balanced; }; then
    echo "The cluster has $shard_count shards"
    exit 0
  elif $is_unchanged && [ -n "$problem" ]; then
    wait_or_fail "no slot has moved: $problem"
    problem=""
  elif prepare_empty_shards; then
    rebalance
    problem=${problem:-redis-cli has given no reason}
  else
    wait_or_fail "the users and functions could not be copied"
  fi
}

trap 'exit 143' TERM
[ "$PHASE" = post ] || deletes_shards || exit 0
progress_at=$(date +%s) last_slots="" problem=""
while :; do
  take_survey
  if [ -n "$silent" ]; then
    stays "$silent" || silent="$silent, which is still a shard,"
    wait_or_fail "no node of $silent has a quorum and accepts the login"
    continue
  fi
  slots=$(select_shards 1 'group "=" slots')
  is_unchanged=true
  if [ "$slots" != "$last_slots" ]; then
    echo "Slots: $slots"
    progress_at=$(date +%s) last_slots=$slots is_unchanged=false
  fi
  take_step
done
