#include "testkit/cluster/node/node_cluster.hpp"

#include "actors/node/applier.hpp"
#include "protocol/node_entries.hpp"
#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/cluster/node/node_cluster_options.hpp"
#include "testkit/cluster/node/simulated_application.hpp"
#include "testkit/cluster/node/simulated_node.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t session_rng_stream = 105; ///< distinct from those of the simulation and the clients

} // namespace

node_cluster::node_cluster(cluster_setup options)
    : sim_(take_simulation_options(complete_for_nodes(options), {.can_hold = false, .has_clients = false}),
           *this),
      checker_(sim_, requests_, options, options.description,
               [this](replica_id id) -> state_machine& { return state(id).inner(); }),
      snapshots_{options.router.snapshot_after_bytes, options.router.snapshot_chunk_bytes},
      is_restored_(options.restored != nullptr), request_timeout_(options.timeout),
      max_call_time_(options.max_call_time), client_rng_(options.seed, client_rng_stream),
      session_rng_(options.seed, session_rng_stream), max_actor_delay_(options.max_actor_delay) {
  if (const auto& previous = options.previous)
    add_program(previous->make_state, previous->version, "option make_previous_state");
  add_program(checked_factory(options.make_state, "option make_state"), options.version, "option version");
  first_version_ = is_restored_ ? options.restored->version : programs_.front().version;
  for (const auto id : ids()) {
    machines_.push_back({to_string(id)});
    empty_directory(sim_.at(id));
  }
  if (options.on_start)
    application_ = std::make_unique<simulated_application>(*this, options.on_start, max_actor_delay_);
  found(options);
}

node_cluster::~node_cluster() {
  if (application_) // first, so that no handler sees the nodes end
    application_->stop();
  sim_.tear_down();
}

simulated_application& node_cluster::own_actors() {
  if (!application_) {
    application_ = std::make_unique<simulated_application>(*this, start_function(), max_actor_delay_);
    for (const auto id : ids())
      if (sim_.is_alive(id))
        application_->on_start(sim_.at(id));
  }
  return *application_;
}

/// It takes no time, because the links have no delay yet, and the nodes need not wait for unlisted members.
void node_cluster::found(const cluster_setup& options) try {
  if (is_restored_)
    restore_first_node(std::move(*options.restored));
  network().set_quality({.delay = {}, .jitter = {}});
  start_all();
  run_until(now());
  founding_delay_ = actors::default_founding_delay;
  connect_and_start(options);
} catch (...) { // from the user's `make_state`. The destructor will not run
  sim_.tear_down();
  throw;
}

// ---- processes

std::unique_ptr<simulated_process> node_cluster::make_process(machine& host) {
  machines_[host.id.value].stop_reason.clear();
  return std::make_unique<simulated_node>(*this, host);
}

node_cluster::simulated_node* node_cluster::node_at(replica_id id) const {
  return sim_.is_alive(id) ? sim_.at(id).process<simulated_node>() : nullptr;
}

/// A node gets its id, and creates its log, by itself.
void node_cluster::empty_directory(machine& host) {
  host.change_member(no_replica);
  host.create_disk();
  machines_[host.id.value].cluster_name.clear();
}

void node_cluster::wipe_disk(machine& host) {
  host.trace_fault("its disk is wiped");
  empty_directory(host);
}

/// One that cannot reach the leader would never be ready.
void node_cluster::await_followers(replica_id elected, instant deadline) {
  const auto is_starting = [&](replica_id id) {
    return running(id) && !sim_.at(id).is_suspended(node_thread::raft) &&
           core(id).known_leader() == elected && status(id).phase == node_phase::waiting;
  };
  run_until([&] { return std::ranges::none_of(ids(), is_starting); },
            std::min(deadline, now() + std::chrono::seconds(1)));
}

actors::wrapped_state& node_cluster::state(replica_id id, call_name call) const {
  return sim_.at(id, call).running_actors(call).inspect<actors::applier>(actors::actor_kind::applier).state();
}

node_status node_cluster::status(replica_id id) const {
  sim_.at(id);
  if (const auto* const node = node_at(id))
    return node->status();
  const auto& reason = machines_[id.value].stop_reason;
  return {node_phase::stopped, "", {}, reason.empty() ? "it is down" : reason};
}

node_metrics node_cluster::metrics(replica_id id) const {
  node_metrics stopped;
  stopped.status = status(id);
  return node_at(id) ? node_at(id)->metrics() : stopped;
}

void node_cluster::reset_connections(replica_id id) {
  if (auto& host = sim_.controlled(id); host.is_alive()) {
    host.trace_fault("its connections are reset");
    node_at(id)->reset_connections();
  }
}

void node_cluster::set_call_times(replica_id id, call_times times) {
  auto& host = sim_.controlled(id);
  for (const auto time : {times.apply, times.read, times.load, times.save_part, times.load_part})
    check_duration("a time", time, {}, max_delay);
  if (std::exchange(machines_[id.value].times, times) == times)
    return;
  sim_.loop().allow_suspension();
  host.trace_fault(fmt::format("an apply takes {:g} s, a read {:g} s and a load {:g} s",
                               in_seconds(times.apply), in_seconds(times.read), in_seconds(times.load)));
}

void node_cluster::silence_connections(replica_id id, bool inbound) {
  if (auto& host = sim_.controlled(id); host.is_alive()) {
    host.trace_fault(inbound ? "its connections discard what it is sent"
                             : "its connections discard what it sends");
    node_at(id)->silence_connections(inbound);
  }
}

// ---- requests

/// Chooses as an application would that knows which of its nodes work. A client stays at its node while it
/// can, so that its writes keep their order.
replica_id node_cluster::choose_node(replica_id client) {
  const auto is_up = [this](replica_id id) { return running(id) && sim_.is_alive(id) && !paused(id); };
  const auto reaches = [&](replica_id from, replica_id to) {
    return is_up(to) && !network().is_cut(from, to) && !network().is_cut(to, from);
  };
  const auto has_majority = [&](replica_id from) {
    const auto& voters = committed_members().configuration().voters;
    const auto is_reached = [&](replica_id voter) {
      return sim_.node_of(voter) != no_replica && reaches(from, sim_.node_of(voter));
    };
    return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, is_reached)) > voters.size();
  };
  const auto current = leader();
  const bool has_leader = current && is_up(*current) && has_majority(*current);
  const auto rank = [&](replica_id id) {
    return !sim_.is_alive(id)                                        ? 0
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
  return client_nodes_[client] = client_rng_.pick(candidates);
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
  if (to != no_replica && !sim_.is_alive(to))
    throw_usage_error(call, fmt::format("{} is down, so nothing can be submitted there", to_string(to)));
  const auto number = track(std::move(cmd), client, retry, call);
  auto& tracked = requests_.all[number];
  tracked.last_target = to == no_replica ? choose_node(client) : to;
  tracked.attempts = 1;
  request_programs_.push_back(machines_[tracked.last_target.value].program);
  if (auto* const node = node_at(tracked.last_target))
    tracked.mid = node->submit(number);
  else
    complete(number, {outcome::no_effect, "all nodes are down"});
  requests_.by_mid.emplace(tracked.mid, number);
  return number;
}

bool node_cluster::is_read_for_its_node(request_number number) const {
  return initial_states_[request_programs_[number]]->is_read(requests_.all[number].command);
}

void node_cluster::trace_submission(request_number number, const std::string& mid) {
  if (!sim_.trace().recorder())
    return;
  const auto& tracked = requests_.all[number];
  const auto& cmd = tracked.command;
  const auto key = cmd.size() > 1 ? cmd[1] : "";
  const auto fields = typed::print(key);
  sim_.trace().recorder()->record_event({to_string(tracked.client), sim_.traced_name(tracked.last_target),
                                         "sent", "command", mid, cmd.total_bytes(),
                                         fields ? std::string_view(*fields) : key, now()},
                                        now());
  requests_.records[mid] = trace::current;
}

void node_cluster::complete(request_number number, reply result) {
  auto& tracked = requests_.all[number];
  submitters_[number] = sim_.member_of(tracked.last_target); // it may have had no id at the submission
  tracked.outcome = result.outcome;
  if (result.outcome != outcome::ok) {
    tracked.problem = std::move(result.value);
    report_if_read_has_thrown(tracked.command, tracked.problem);
    return announce(number);
  }
  if (sim_.trace().recorder()) {
    const trace::context_scope trace_scope(trace::current);
    sim_.trace().recorder()->record_event({sim_.traced_name(tracked.last_target), to_string(tracked.client),
                                           "sent", "ok", tracked.mid, result.value.size(), "", now()},
                                          now());
    requests_.records[tracked.mid] = trace::current;
  }
  ++tracked.ok_replies;
  tracked.replied_at = requests_.next_timestamp(now());
  tracked.reply = {tracked.last_target, std::move(result.value), result.index};
  announce(number);
}

void node_cluster::report_if_read_has_thrown(const command& cmd, std::string_view problem) {
  if (problem.starts_with(read_has_thrown) && !checker_.throws_on_purpose())
    sim_.add_violation(fmt::format("state machine does not throw: {}: {}", typed::describe_command(cmd),
                                   problem.substr(read_has_thrown.size())));
}

void node_cluster::abandon(request_number number) {
  complete(number, {outcome::unknown, std::string(node_has_crashed)});
}

std::optional<std::string> node_cluster::execute_until(command cmd, instant deadline, call_name call) {
  constexpr duration pause = std::chrono::milliseconds(100);
  do {
    const auto number = submit(cmd, first_client, no_replica, {}, call);
    const auto& tracked = requests_.all[number];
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
