#include "testkit/cluster/node/node_cluster_options.hpp"

#include "actors/node/directory/stored_state.hpp"
#include "actors/node/node_runtime.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

void require_course(bool is_needed, std::string_view what, call_name call) {
  if (is_needed)
    throw_needs_course(what, call);
}

/// The options of a real node, except for the fields that differ from their defaults.
raft::options raft_options_of_nodes(const raft::options& given) {
  using std::chrono::milliseconds;
  const raft::options defaults;
  const auto chosen = [&](duration raft::options::*field, milliseconds usual) {
    return given.*field == defaults.*field
               ? usual
               : std::clamp<milliseconds>(std::chrono::floor<milliseconds>(given.*field), milliseconds(1),
                                          std::chrono::floor<milliseconds>(max_delay));
  };
  auto merged = actors::node_raft_options(
      chosen(&raft::options::election_timeout_min, cluster::default_election_timeout),
      chosen(&raft::options::heartbeat_interval, cluster::default_heartbeat_interval));
  const auto take = [&](auto... fields) {
    ((merged.*fields = given.*fields == defaults.*fields ? merged.*fields : given.*fields), ...);
  };
  using raft::options;
  take(&options::election_timeout_min, &options::election_timeout_max, &options::heartbeat_interval,
       &options::startup_delay, &options::lease, &options::on_demand_lease, &options::promise_time,
       &options::max_timeout_scale, &options::failover_stagger, &options::stall_margin,
       &options::max_commit_delay, &options::retry_min, &options::entry_size, &options::max_append_bytes,
       &options::max_entry_bytes, &options::max_inflight_messages, &options::max_inflight_bytes,
       &options::max_uncommitted_entries, &options::max_uncommitted_bytes, &options::max_cached_bytes,
       &options::max_pending_reads, &options::max_chunk_bytes, &options::max_snapshot_bytes,
       &options::snapshot_rate);
  return merged;
}

/// To the checks, the restored state is the initial one, and the entries that have led to it are no-ops.
void prepare_restore(cluster_setup& options) {
  auto& loaded = *options.restored;
  check_usage(loaded.state && loaded.index < 1'000'000 && options.make_state,
              "needs a state, and an index below a million", "option restored");
  loaded = actors::check_restorable(std::move(loaded), options.version);
  options.make_state = [make = replay::with_loaded_snapshot(options.make_state, serialize(*loaded.state))] {
    try {
      return make();
    } catch (const std::invalid_argument&) {
      throw_usage_error("option restored", "a state machine from make_state cannot load this state");
    }
  };
  options.members = raft::configuration{{replica_id{0}}, {}};
  for (log_index index{1}; index.value <= loaded.index; ++index.value)
    options.committed.push_back(
        std::make_shared<const raft::entry>(raft::entry{{loaded.term}, index, raft::no_op{}, loaded.time}));
}

} // namespace

cluster_setup& complete_for_nodes(cluster_setup& options) {
  require_course(options.raft.commit_notice_delay != raft::options{}.commit_notice_delay,
                 "a node tells all followers of each commit at once, and has no commit_notice_delay",
                 "option raft");
  const auto given = std::exchange(options.raft, raft_options_of_nodes(options.raft));
  auto& merged = options.raft;
  require_course(merged.lease != duration::zero() || merged.on_demand_lease != duration::zero(),
                 "a node has no lease", "option raft");
  if (given.max_entry_bytes == 0)
    merged.max_entry_bytes = std::min(merged.max_entry_bytes, merged.max_uncommitted_bytes);
  if (given.max_append_bytes == raft::options{}.max_append_bytes)
    merged.max_append_bytes =
        std::min({merged.max_append_bytes, merged.max_entry_bytes, merged.max_inflight_bytes});
  require_course(options.members.has_value(), "all nodes are voters", "option members");
  require_course(!options.stored.empty() || !options.committed.empty(),
                 "a node begins with an empty directory", "option stored");
  require_course(options.client_network != link_quality{}, "a node's clients are in its own process",
                 "option client_network");
  const actors::router_options usual;
  require_course(options.router.reply_overflow_bytes != usual.reply_overflow_bytes ||
                     options.router.max_cached_reply_bytes != usual.max_cached_reply_bytes,
                 "a node keeps each reply until it has arrived, and has no other limits on them",
                 "option router");
  check_duration("the timeout", options.timeout, std::chrono::milliseconds(1), max_delay, "option timeout");
  check_duration("the time", options.max_call_time, std::chrono::milliseconds(1), max_delay,
                 "option max_call_time");
  check_router_options(options.router);
  options.durable = options.syncs_in_background = true;
  if (options.restored)
    prepare_restore(options);
  return options;
}

} // namespace troupe::testkit
