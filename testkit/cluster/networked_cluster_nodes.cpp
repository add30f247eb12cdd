// What a networked_cluster does if it runs nodes.

#include "protocol/node_entries.hpp"
#include "protocol/quote.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/cluster/simulated_node.hpp"
#include "testkit/cluster/throwing_store.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

void require_course(bool is_needed, std::string_view what, call_name call) {
  if (is_needed)
    throw_usage_error(call, fmt::format("{}; that needs the option wire = wire_format::course_json", what));
}

/// An exception counts as an empty reply here. `check_machine` reports it, and says more.
actors::node_sessions::verdict replayed_verdict(actors::node_state& state, const node_request& write,
                                                const raft::entry& entry) try {
  return state.apply_write(write, entry);
} catch (...) {
  state.sessions().record(*write.sequence, "");
  return actors::node_sessions::verdict::execute;
}

} // namespace

/// The options of a real node, except for the fields that differ from their defaults.
raft::options networked_cluster::raft_options_of_nodes(const raft::options& given) {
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

/// Checks and completes the options of a cluster of nodes.
cluster_setup networked_cluster::for_nodes(cluster_setup options) {
  if (options.wire != wire_format::node)
    return options;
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
  options.durable = true;
  if (options.restored)
    prepare_restore(options);
  return options;
}

void networked_cluster::require_course_json(std::string_view what, call_name call) const {
  require_course(runs_nodes(), what, call);
}

void networked_cluster::require_nodes(std::string_view what, call_name call) const {
  if (!runs_nodes())
    throw_usage_error(
        call, fmt::format("only nodes have {}, but the option wire is wire_format::course_json", what));
}

// ---- processes

std::unique_ptr<node_process> networked_cluster::make_process(virtual_node& node) {
  if (!runs_nodes())
    return replica_cluster::make_process(node);
  machines_[node.id.value].stop_reason.clear();
  return std::make_unique<simulated_node>(*this, node);
}

networked_cluster::simulated_node* networked_cluster::node_at(replica_id id) const {
  return is_alive(id) ? static_cast<simulated_node*>(find(id).process.get()) : nullptr;
}

void networked_cluster::prepare_nodes() {
  medium_ = std::make_shared<connection_medium>(connection_medium{
      *this, network_,
      [this](replica_id from, replica_id to, std::string_view type, std::size_t bytes,
             std::string_view status, instant arrival) {
        if (recorder() && !type.empty())
          recorder()->record_event({traced_name(from), traced_name(to), status, type, "", bytes, "", arrival},
                                   now());
      }});
  for (const auto id : ids()) {
    machines_.push_back({to_string(id)});
    empty_directory(find(id));
  }
}

/// A node gets its id, and creates its log, by itself.
void networked_cluster::empty_directory(virtual_node& node) {
  change_member(node, no_replica);
  create_disk(node);
  machines_[node.id.value].cluster_name.clear();
}

void networked_cluster::wipe(replica_id id) {
  if (!runs_nodes())
    return replica_cluster::wipe(id);
  auto& node = stopped_node(id);
  trace_note("fault", traced_name(id) + ": its disk is wiped");
  empty_directory(node);
}

/// It takes no time, because the links have no delay yet, and the nodes need not wait for unlisted members.
void networked_cluster::found_cluster() try {
  network_.set_quality({.delay = {}, .jitter = {}});
  start_all();
  run_until(now());
  founding_delay_ = actors::default_founding_delay;
} catch (...) { // from the user's `make_state`. The destructor of this class will not run
  tear_down();
  throw;
}

replica_id networked_cluster::elect(duration timeout) {
  const auto deadline = deadline_after(timeout);
  const auto elected = replica_cluster::elect(timeout);
  const auto is_starting = [&](replica_id id) {
    return running(id) && !find(id).is_suspended(node_thread::raft) && core(id).known_leader() == elected &&
           status(id).phase == node_phase::waiting;
  };
  if (runs_nodes() && elected != no_replica) // one that cannot reach the leader would never be ready
    run_until([&] { return std::ranges::none_of(ids(), is_starting); },
              std::min(deadline, now() + std::chrono::seconds(1)));
  return elected;
}

node_status networked_cluster::status(replica_id id) const {
  require_nodes("a status");
  find(id);
  if (const auto* const node = node_at(id))
    return node->status();
  const auto& reason = machines_[id.value].stop_reason;
  return {node_phase::stopped, "", {}, reason.empty() ? "it is down" : reason};
}

void networked_cluster::reset_connections(replica_id id) {
  require_nodes("connections");
  controlled_node(id);
  if (auto* const node = node_at(id)) {
    trace_note("fault", traced_name(id) + ": its connections are reset");
    node->reset_connections();
  }
}

void networked_cluster::set_call_times(replica_id id, call_times times) {
  require_nodes("state machines that take time");
  controlled_node(id);
  for (const auto time : {times.apply, times.read, times.load, times.save_part})
    check_duration("a time", time, {}, max_delay);
  if (std::exchange(machines_[id.value].times, times) == times)
    return;
  let_routers_take_time();
  trace_note("fault",
             fmt::format("{}: an apply takes {:g} s, a read {:g} s and a load {:g} s", traced_name(id),
                         in_seconds(times.apply), in_seconds(times.read), in_seconds(times.load)));
}

void networked_cluster::silence_connections(replica_id id, bool inbound) {
  require_nodes("connections");
  controlled_node(id);
  if (auto* const node = node_at(id)) {
    trace_note("fault", fmt::format("{}: its connections discard what it {}", traced_name(id),
                                    inbound ? "is sent" : "sends"));
    node->silence_connections(inbound);
  }
}

std::size_t networked_cluster::requests_queued_twice() const { return medium_->requests_queued_twice; }

// ---- requests

/// Chooses as an application would that knows which of its nodes work. A client stays at its node while it
/// can, so that its writes keep their order.
replica_id networked_cluster::choose_node(replica_id client) {
  const auto is_up = [this](replica_id id) { return running(id) && is_alive(id) && !paused(id); };
  const auto reaches = [&](replica_id from, replica_id to) {
    return is_up(to) && !network_.is_cut(from, to) && !network_.is_cut(to, from);
  };
  const auto has_majority = [&](replica_id from) {
    const auto& voters = committed_members().configuration().voters;
    const auto is_reached = [&](replica_id voter) {
      return node_of(voter) != no_replica && reaches(from, node_of(voter));
    };
    return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, is_reached)) > voters.size();
  };
  const auto current = leader();
  const bool has_leader = current && is_up(*current) && has_majority(*current);
  const auto rank = [&](replica_id id) {
    return !is_alive(id)                                             ? 0
           : !is_up(id) || !is_member(id)                            ? 1
           : (has_leader ? reaches(id, *current) : has_majority(id)) ? 3
                                                                     : 2;
  };
  const auto best = rank(*std::ranges::max_element(ids(), {}, rank));
  if (const auto previous = leader_hints_.find(client);
      previous != leader_hints_.end() && rank(previous->second) == best)
    return previous->second;
  std::vector<replica_id> candidates;
  std::ranges::copy_if(ids(), std::back_inserter(candidates),
                       [&](replica_id id) { return rank(id) == best; });
  return leader_hints_[client] = rng_.pick(candidates);
}

request_number networked_cluster::submit_to_node(command cmd, replica_id client, replica_id to,
                                                 retry_policy retry, call_name call) {
  require_course(retry != retry_policy{}, "a node retries by itself, and has no retry_policy", call);
  if (to != no_replica && !is_alive(to))
    throw_usage_error(call, fmt::format("{} is down, so nothing can be submitted there", to_string(to)));
  const auto number = register_request(std::move(cmd), client, retry, call);
  auto& tracked = requests_[number];
  tracked.last_target = to == no_replica ? choose_node(client) : to;
  tracked.attempts = 1;
  if (auto* const node = node_at(tracked.last_target))
    tracked.mid = node->submit(number);
  else
    complete(number, {outcome::no_effect, "all nodes are down"});
  by_mid_.emplace(tracked.mid, number);
  return number;
}

void networked_cluster::trace_submission(request_number number, const std::string& mid) {
  if (!recorder())
    return;
  const auto& tracked = requests_[number];
  const auto& cmd = tracked.command;
  recorder()->record_event({to_string(tracked.client), traced_name(tracked.last_target), "sent", "command",
                            mid, cmd.total_bytes(), cmd.size() > 1 ? cmd[1] : "", now()},
                           now());
  request_records_[mid] = trace::current;
}

bool networked_cluster::throws_on_purpose() const {
  return dynamic_cast<throwing_store*>(initial_state_.get()) != nullptr;
}

bool networked_cluster::has_custom_state() const {
  const auto& machine = *initial_state_;
  return typeid(machine) != typeid(actors::key_value_store) && !throws_on_purpose();
}

void networked_cluster::complete(request_number number, reply result) {
  auto& tracked = requests_[number];
  submitters_[number] = member_of(tracked.last_target); // it may have had no id at the submission
  tracked.outcome = result.outcome;
  if (result.outcome != outcome::ok) {
    tracked.problem = std::move(result.value);
    if (tracked.problem.starts_with(read_has_thrown) && !throws_on_purpose())
      add_violation(fmt::format("state machine does not throw: {}: {}", printable(to_string(tracked.command)),
                                tracked.problem.substr(read_has_thrown.size())));
    return;
  }
  if (recorder()) {
    const trace::context_scope trace_scope(trace::current);
    recorder()->record_event({traced_name(tracked.last_target), to_string(tracked.client), "sent", "ok",
                              tracked.mid, result.value.size(), "", now()},
                             now());
    request_records_[tracked.mid] = trace::current;
  }
  ++tracked.ok_replies;
  tracked.replied_at = next_timestamp();
  tracked.reply = {tracked.last_target, std::move(result.value)};
}

void networked_cluster::abandon(request_number number) {
  complete(number, {outcome::unknown, std::string(node_has_crashed)});
}

std::optional<std::string> networked_cluster::execute_at_node(const command& cmd, instant deadline,
                                                              call_name call) {
  constexpr duration pause = std::chrono::milliseconds(100);
  do {
    const auto& tracked = requests_[submit(cmd, first_client, no_replica, {}, call)];
    run_until([&] { return tracked.outcome.has_value(); }, deadline);
    if (tracked.outcome == outcome::ok)
      return tracked.reply->value;
    if (tracked.outcome == outcome::unknown && !is_read(cmd))
      break; // it would be executed twice
    run_until(std::min(now() + pause, deadline));
  } while (now() < deadline);
  return std::nullopt;
}

// ---- verification

/// It replays the sessions, and so depends on their code. `check_order_of_writes` does not.
std::vector<raft::entry_ptr> networked_cluster::executed_log() const {
  auto log = committed();
  if (!runs_nodes())
    return log;
  actors::node_state replayed(settings().make_state);
  replayed.set_founders(founders());
  for (auto& entry : log) {
    if (!entry)
      continue;
    const auto write = decode_node_request(*entry);
    if (!write)
      replayed.apply_control_entry(*entry);
    if (!write || !write->sequence)
      continue;
    if (replayed_verdict(replayed, *write, *entry) != actors::node_sessions::verdict::execute)
      entry = std::make_shared<const raft::entry>(
          raft::entry{entry->term, entry->index, raft::no_op{}, entry->time});
  }
  return log;
}

std::optional<std::string> networked_cluster::check_order_of_writes(const std::vector<raft::entry_ptr>& log,
                                                                    request_id& current) const {
  std::map<replica_id, request_number> latest;
  for (const auto& entry : log) {
    const auto write = decode_request(*entry);
    if (!write)
      continue;
    current = write->id;
    const auto found = by_mid_.find(write->id.mid);
    if (found == by_mid_.end() || requests_[found->second].command != write->command)
      return fmt::format("only submitted writes are executed: entry {} is {}", entry->index.value,
                         printable(to_string(write->command)));
    const auto [previous, is_first] = latest.try_emplace(requests_[found->second].last_target, found->second);
    if (!is_first && previous->second == found->second)
      return fmt::format("applied exactly once: {} of {} is executed again as entry {}", write->id.mid,
                         write->id.client, entry->index.value);
    if (previous->second > found->second)
      return fmt::format(
          "each node's writes keep their order: {} of {} is entry {}, but was submitted before {}",
          write->id.mid, write->id.client, entry->index.value, requests_[previous->second].mid);
    previous->second = found->second;
  }
  current = {};
  return std::nullopt;
}

} // namespace troupe::testkit
