#include "testkit/cluster/node/node_cluster.hpp"

#include "actors/node/applier.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/cluster/node/node_cluster_options.hpp"
#include "testkit/cluster/node/simulated_node.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t session_rng_stream = 105; ///< distinct from those of the base classes

} // namespace

// A connection delivers its frames itself, so the network has nothing to deliver.
node_cluster::node_cluster(cluster_setup options)
    : networked_cluster(complete_for_nodes(options), virtual_network::traffic::streams_of_nodes,
                        [](replica_id, replica_id, const std::string&, instant) {}),
      restored_(std::move(options.restored)), is_restored_(restored_ != nullptr),
      request_timeout_(options.timeout), max_call_time_(options.max_call_time),
      session_rng_(options.seed, session_rng_stream) {
  if (const auto& previous = options.previous)
    add_program(previous->make_state, previous->version, "option make_previous_state");
  add_program(settings().make_state, options.version, "option version");
  first_version_ = restored_ ? restored_->version : programs_.front().version;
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
  connect_and_start(options);
}

/// It takes no time, because the links have no delay yet, and the nodes need not wait for unlisted members.
void node_cluster::found() {
  if (const auto state = std::exchange(restored_, nullptr))
    restore_first_node(std::move(*state));
  network_.set_quality({.delay = {}, .jitter = {}});
  start_all();
  run_until(now());
  founding_delay_ = actors::default_founding_delay;
}

// ---- processes

std::unique_ptr<node_process> node_cluster::make_process(virtual_node& node) {
  machines_[node.id.value].stop_reason.clear();
  return std::make_unique<simulated_node>(*this, node);
}

node_cluster::simulated_node* node_cluster::node_at(replica_id id) const {
  return is_alive(id) ? static_cast<simulated_node*>(find(id).process.get()) : nullptr;
}

/// A node gets its id, and creates its log, by itself.
void node_cluster::empty_directory(virtual_node& node) {
  change_member(node, no_replica);
  create_disk(node);
  machines_[node.id.value].cluster_name.clear();
}

void node_cluster::wipe(replica_id id) {
  auto& node = stopped_node(id);
  trace_note("fault", traced_name(id) + ": its disk is wiped");
  empty_directory(node);
}

replica_id node_cluster::elect(duration timeout) {
  const auto deadline = deadline_after(timeout);
  const auto elected = replica_cluster::elect(timeout);
  const auto is_starting = [&](replica_id id) {
    return running(id) && !find(id).is_suspended(node_thread::raft) && core(id).known_leader() == elected &&
           status(id).phase == node_phase::waiting;
  };
  if (elected != no_replica) // one that cannot reach the leader would never be ready
    run_until([&] { return std::ranges::none_of(ids(), is_starting); },
              std::min(deadline, now() + std::chrono::seconds(1)));
  return elected;
}

actors::wrapped_state& node_cluster::state_of(const actors::actor_group& node) const {
  return node.inspect<actors::applier>(actors::actor_kind::applier).state();
}

node_status node_cluster::status(replica_id id) const {
  find(id);
  if (const auto* const node = node_at(id))
    return node->status();
  const auto& reason = machines_[id.value].stop_reason;
  return {node_phase::stopped, "", {}, reason.empty() ? "it is down" : reason};
}

void node_cluster::reset_connections(replica_id id) {
  controlled_node(id);
  if (auto* const node = node_at(id)) {
    trace_note("fault", traced_name(id) + ": its connections are reset");
    node->reset_connections();
  }
}

void node_cluster::set_call_times(replica_id id, call_times times) {
  controlled_node(id);
  for (const auto time : {times.apply, times.read, times.load, times.save_part, times.load_part})
    check_duration("a time", time, {}, max_delay);
  if (std::exchange(machines_[id.value].times, times) == times)
    return;
  let_routers_take_time();
  trace_note("fault",
             fmt::format("{}: an apply takes {:g} s, a read {:g} s and a load {:g} s", traced_name(id),
                         in_seconds(times.apply), in_seconds(times.read), in_seconds(times.load)));
}

void node_cluster::silence_connections(replica_id id, bool inbound) {
  controlled_node(id);
  if (auto* const node = node_at(id)) {
    trace_note("fault", fmt::format("{}: its connections discard what it {}", traced_name(id),
                                    inbound ? "is sent" : "sends"));
    node->silence_connections(inbound);
  }
}

std::size_t node_cluster::requests_queued_twice() const { return medium_->requests_queued_twice; }

// ---- requests

/// Chooses as an application would that knows which of its nodes work. A client stays at its node while it
/// can, so that its writes keep their order.
replica_id node_cluster::choose_node(replica_id client) {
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
  if (const auto previous = client_nodes_.find(client);
      previous != client_nodes_.end() && rank(previous->second) == best)
    return previous->second;
  std::vector<replica_id> candidates;
  std::ranges::copy_if(ids(), std::back_inserter(candidates),
                       [&](replica_id id) { return rank(id) == best; });
  return client_nodes_[client] = rng_.pick(candidates);
}

void node_cluster::check_request_size(const client_request& request, call_name call) const {
  const auto& cmd = request.command;
  if (const auto payload = cmd.total_bytes() + cmd.size() * sizeof(std::uint32_t);
      payload > max_node_payload_bytes)
    throw_usage_error(call, fmt::format("the command {} takes {} bytes, but a node's limit is {}",
                                        quote(cmd[0]), payload, max_node_payload_bytes));
  const auto longest_id = actors::make_request_id({0}, {UINT64_MAX}, UINT64_MAX);
  check_entry_size(cmd, raft::encoded_bytes(encode_node_request({longest_id, cmd, write_sequence{}})), call);
}

request_number node_cluster::send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                                          call_name call) {
  if (retry != retry_policy{})
    throw_needs_course("a node retries by itself, and has no retry_policy", call);
  if (to != no_replica && !is_alive(to))
    throw_usage_error(call, fmt::format("{} is down, so nothing can be submitted there", to_string(to)));
  const auto number = track(std::move(cmd), client, retry, call);
  auto& tracked = requests_[number];
  tracked.last_target = to == no_replica ? choose_node(client) : to;
  tracked.attempts = 1;
  request_programs_.push_back(machines_[tracked.last_target.value].program);
  if (auto* const node = node_at(tracked.last_target))
    tracked.mid = node->submit(number);
  else
    complete(number, {outcome::no_effect, "all nodes are down"});
  by_mid_.emplace(tracked.mid, number);
  return number;
}

bool node_cluster::is_read_for_its_node(request_number number) const {
  return programs_[request_programs_[number]].initial_state->is_read(requests_[number].command);
}

void node_cluster::trace_submission(request_number number, const std::string& mid) {
  if (!recorder())
    return;
  const auto& tracked = requests_[number];
  const auto& cmd = tracked.command;
  const auto key = cmd.size() > 1 ? cmd[1] : "";
  const auto fields = typed::print(key);
  recorder()->record_event({to_string(tracked.client), traced_name(tracked.last_target), "sent", "command",
                            mid, cmd.total_bytes(), fields ? std::string_view(*fields) : key, now()},
                           now());
  request_records_[mid] = trace::current;
}

void node_cluster::complete(request_number number, reply result) {
  auto& tracked = requests_[number];
  submitters_[number] = member_of(tracked.last_target); // it may have had no id at the submission
  tracked.outcome = result.outcome;
  if (result.outcome != outcome::ok) {
    tracked.problem = std::move(result.value);
    return report_if_read_has_thrown(tracked.command, tracked.problem);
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

void node_cluster::report_if_read_has_thrown(const command& cmd, std::string_view problem) {
  if (problem.starts_with(read_has_thrown) && !throws_on_purpose())
    add_violation(fmt::format("state machine does not throw: {}: {}", typed::describe_command(cmd),
                              problem.substr(read_has_thrown.size())));
}

void node_cluster::abandon(request_number number) {
  complete(number, {outcome::unknown, std::string(node_has_crashed)});
}

std::optional<std::string> node_cluster::execute_until(command cmd, instant deadline, call_name call) {
  constexpr duration pause = std::chrono::milliseconds(100);
  do {
    const auto number = submit(cmd, first_client, no_replica, {}, call);
    const auto& tracked = requests_[number];
    run_until([&] { return tracked.outcome.has_value(); }, deadline);
    if (tracked.outcome == outcome::ok)
      return tracked.reply->value;
    if (tracked.outcome == outcome::unknown && !is_read_for_its_node(number))
      break; // it would be executed twice
    run_until(std::min(now() + pause, deadline));
  } while (now() < deadline);
  return std::nullopt;
}

} // namespace troupe::testkit
