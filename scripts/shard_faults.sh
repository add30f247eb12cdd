# The part of scripts/faults that only --shards and --lose-shard need. The shards are a, b and c; c starts and ends without slots.

names="a1 a2 a3 b1 b2 b3 c1 c2 c3"
tags="0 1 2 3 4 5 6 7" # troupe-server-tools live uses these hash tags

nodes_of() { echo "${1}1 ${1}2 ${1}3"; }
any_node_of() { echo "$1$(shuf -n 1 -i 1-3)"; }

# Beside the faults, a node may be paused. So these requests give up quickly.
quickly() { cli_seconds=1 "$@"; }

# usually_leader NODE: the leader of its shard, but sometimes the node itself.
usually_leader() {
  leader=$(quickly info "$1" raft_leader)
  [ "$(shuf -n 1 -i 0-3)" != 0 ] && [ -f "$work_dir/$leader.pid" ] && echo "$leader" || echo "$1"
}

split_off() {
  others=$(for node in $names; do [ "${node%?}" = "$1" ] || cat "$work_dir/$node.address"; done | paste -s -d ,)
  for node in $(nodes_of "$1"); do
    drop "$node" input ip saddr "{ $others }"
    drop "$node" output ip daddr "{ $others }"
  done
}

# slots_of SHARD: one per line, as one of its nodes sees them. Fails if that node does not answer.
slots_of() {
  line=$(quickly info "$(any_node_of "$1")" shard0) && [ -n "$line" ] || return 1
  echo "$line" | sed 's/.*,ranges=\([^,]*\),.*/\1/' | tr ' ' '\n' |
    awk -F - 'NF { for (slot = $1; slot <= $NF; slot++) print slot }'
}

# send_moves SOURCE: performs the lines "SLOT SHARD" of its input, until a fault interrupts it.
send_moves() {
  while read -r slot target; do
    echo "cluster setslot $slot migrating $(cat "$work_dir/$target.id")"
  done | cli_seconds=4 cli "$(any_node_of "$1")" >>"$work_dir/moves" || true
}

# shuffle SOURCE TARGET TARGET: keeps giving away the slots of the load, and the first and the last.
shuffle() {
  while [ "$(date +%s)" -lt "$shuffle_end" ]; do
    for slot in $(slots_of "$1" | grep -Fx -f "$work_dir/busy-slots" | shuf -n 2); do
      echo "$slot $(shuf -n 1 -e "$2" "$3")"
    done | send_moves "$1"
    sleep 0.2
  done
}

# has_rebalanced SLOTS: gives c about that many. redis-cli stops at the first error, and continues when it is run again.
# It may succeed without having done anything while a shard has no leader.
has_rebalanced() {
  leader=$(quickly info "$(any_node_of c)" raft_leader) && [ -n "$leader" ] || return 1
  weight=$(cli "$leader" cluster myid)=$(awk -v slots="$1" 'BEGIN { print 2 * slots / (16384 - slots) }')
  timeout 60 redis-cli --cluster rebalance "$(any_node_of a):6379" \
    --cluster-use-empty-masters --cluster-weight "$weight" </dev/null >>"$work_dir/rebalance" 2>&1 &&
    owned=$(quickly info "$leader" shard_slots) && [ -n "$owned" ] &&
    [ "$owned" -ge $(($1 * 9 / 10 - 2)) ] && [ "$owned" -le $(($1 * 11 / 10 + 10)) ]
}

# know_shards COUNT SHARD...
know_shards() {
  expected=$1
  shift
  for shard; do
    quickly has_info "$(any_node_of "$shard")" shard_count "$expected" || return 1
  done
}

has_met_c() {
  cli "$(any_node_of c)" cluster meet "$(any_node_of a).peers" 6379 >>"$work_dir/moves" || true
  know_shards 3 a b c
}

# A move that was under way can still bring c a slot, in which case FORGET is refused.
has_forgotten_c() {
  slots_of c | awk '{ print $1, ($1 < 8192 ? "a" : "b") }' | send_moves c
  cli "$(any_node_of a)" cluster forget "$(cat "$work_dir/c.id")" >>"$work_dir/moves" || true
  know_shards 2 a b
}

# Runs beside the faults.
grow_and_shrink() {
  wait_seconds=180
  wait_until has_met_c
  shuffle_end=$(($(date +%s) + FAULTS_SHARD_SECONDS))
  shuffle a b c &
  shuffle b a c &
  shuffle c a b &
  wait
  if [ "$FAULTS_SHARD_SLOTS" -gt 0 ]; then
    wait_seconds=1800
    touch "$work_dir/rebalancing"
    wait_until has_rebalanced "$FAULTS_SHARD_SLOTS"
    wait_until has_rebalanced 0
    rm "$work_dir/rebalancing"
  fi
  wait_until has_forgotten_c
}

# Half of the slots of the load get enough data to be copied before they are frozen, in several chunks.
fill='for n = 1, 4000 do redis.call("SET", KEYS[1] .. n, string.rep(n % 10, 200)) end return "OK"'
count='local found = 0
  for n = 1, 4000 do found = found + (redis.call("GET", KEYS[1] .. n) == string.rep(n % 10, 200) and 1 or 0) end
  return found'
# on_ballast SCRIPT REPLY
on_ballast() {
  for tag in 0 2 4 6; do
    replies "$2" a1 -c eval "$1" 1 "ballast{$tag}" || return 1
  done
}

form_shards() {
  for name in $names; do
    wait_until has_info "$name" shard_name '..*'
  done
  for shard in a b c; do
    cli "${shard}1" cluster myid >"$work_dir/$shard.id"
  done
  expect_ok a1 cluster addslotsrange 0 8191 && expect_ok b1 cluster addslotsrange 8192 16383 &&
    expect_ok b1 cluster meet a1.peers 6379 || return
  { echo 0 && echo 16383 && for tag in $tags; do cli a1 cluster keyslot "$tag"; done; } >"$work_dir/busy-slots"
  wait_until on_ballast "$fill" OK
}

is_consistent() { redis-cli --cluster check a1:6379 >"$work_dir/check" 2>&1; }
sum_of() { for shard in a b c; do info "${shard}1" "$1"; done | awk '{ sum += $1 } END { print sum }'; }

check_shards() {
  for shard in a b c; do
    wait_until has_voters "${shard}1" 3 && wait_until compare_checksums "${shard}1" 3 || return
  done
  wait_until on_ballast "$count" 4000 && wait_until is_consistent && wait_until has_info c1 shard_state left || return
  [ "$(cli c1 dbsize)" = 0 ] || { echo "The shard that has left still has keys." >&2 && return 1; }
  completed=$(sum_of shard_moves_completed)
  echo "Moves: $completed completed, $(sum_of shard_moves_cancelled) cancelled. Two shards have all slots again."
  [ "$completed" -gt 0 ]
}

# test_shards OPTION...: takes the options of troupe-server-tools live.
test_shards() {
  start_nodes
  # shellcheck disable=SC2046  # word splitting is intended
  form_shards &&
    live "$@" --scripts --fault "$0 --inject $work_dir" --heal "$0 --heal $work_dir" --during "$0 --reshard $work_dir" \
      $(for name in $names; do echo "$name:6379"; done) &&
    require_running && check_shards && return
  keep_data
  return 1
}

# ---- --lose-shard

lost_keys=400

# start_shard SHARD FIRST_PORT
start_shard() {
  start_group "$(nodes_of "$1")" "$2" --topology sharded
  # shellcheck disable=SC2046  # word splitting is intended
  await_group $(nodes_of "$1")
}

# each_key COMMAND: prints it for each key, with & replaced by the key.
each_key() { seq "$lost_keys" | sed "s/.*/$1/"; }
has_stored_keys() { [ "$(each_key 'set & &' | cli a1 -c | grep -cx OK)" = "$lost_keys" ]; }
count_kept_keys() { each_key 'get &' | cli "$1" -c | grep -cx '[0-9][0-9]*'; }
is_healthy() { "$bin/troupe-admin" status "$(address_of "$1")" >"$work_dir/status" 2>&1; }

# back_up_newest SHARD: backs up each directory, and prints the backup with the highest term, and then index.
back_up_newest() {
  for node in $(nodes_of "$1"); do
    "$bin/troupe-admin" backup "$work_dir/$node" "$work_dir/$node-backup" | awk -v path="$work_dir/$node-backup" '
      sub(/.* up to index /, "") { last_index = $0 + 0 }
      sub(/.*last entry has term /, "") { term = $0 + 0 }
      END { print term + 0, last_index + 0, path }'
  done | sort -k 1,1n -k 2,2n | tail -n 1 | cut -d ' ' -f 3
}

# lose_shard LOST SURVIVOR FIRST_PORT: slots move from a to b. Shard c replaces the lost one.
lose_shard() {
  server=$bin/troupe-server cli_seconds=120
  create_work_dir
  start_shard a "$3" && join_shard a1 0 2 "$3"
  start_shard b $(($3 + 3)) && join_shard b1 1 2 "$3"
  await has_stored_keys
  lost_name=$(info "${1}1" shard_name)
  each_key 'cluster keyslot &' | cli a1 | sort -un |
    awk -v target="$(info b1 shard_name)" '$1 < 8192 { print "cluster setslot", $1, "migrating", target }' |
    cli a1 >"$work_dir/moves" &
  sleep "0.$(shuf -n 1 -i 200-999)"
  # shellcheck disable=SC2046  # word splitting is intended
  kill_process $(nodes_of "$1")
  sleep 2
  open_move="$(info "${2}1" shard_move_out) $(info "${2}1" shard_move_in)"

  backup=$(back_up_newest "$1")
  await replies OK "${2}1" cluster forget "$lost_name" force
  "$bin/troupe-admin" restore "$backup" "$work_dir/c1" >/dev/null
  start_shard c $(($3 + 6))
  await replies OK c1 cluster meet 127.0.0.1 "$(port_of "${2}1")"
  wait_seconds=30 wait_until is_healthy c1 || { cat "$work_dir/status" >&2 && exit 1; }
  kept=$(count_kept_keys "${2}1")
  echo "Lost shard $1, with the moves $open_move at the other: $kept of $lost_keys keys are left."
  [ "$kept" = "$lost_keys" ]
}

# lose_shards RUNS: two at a time, because most of a run is the wait of CLUSTER FORGET FORCE.
lose_shards() {
  port=${FAULTS_PORT:-7600} failures=0
  for _ in $(seq $((($1 + 1) / 2))); do
    lose_shard a b "$port" &
    first=$!
    lose_shard b a $((port + 10)) &
    for job in $first $!; do wait "$job" || failures=$((failures + 1)); done
  done
  echo "$failures of $((($1 + 1) / 2 * 2)) runs have failed."
  [ "$failures" = 0 ]
}
