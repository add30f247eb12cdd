#include "actors/node/node_runtime.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration founding_request_interval = std::chrono::milliseconds(100);
constexpr duration check_interval = std::chrono::seconds(1);

} // namespace

raft::options node_raft_options(std::chrono::milliseconds election, std::chrono::milliseconds heartbeat) {
  auto options = cluster::tcp_raft_options(election, heartbeat);
  options.startup_delay = heartbeat / 5; // founding has shown that all members run
  options.max_snapshot_bytes = SIZE_MAX;
  return options;
}

node_runtime::node_runtime(node_runtime_setup setup, disk::file_system& files, node_host& machine)
    : setup_(std::move(setup)), machine_(machine),
      initial_state_(std::make_unique<exactly_once>(setup_.make_state, setup_.router)),
      founding_(std::in_place, files, setup_.identity),
      peers_(setup_.identity, founding_->directory(), members_, machine, *this),
      admission_(setup_.identity, members_, peers_) {
  setup_.host.describe_exception = [identity = setup_.identity](const std::exception& error) {
    return describe_node_error(error, identity);
  };
}

void node_runtime::start() {
  if (founding_->is_done()) {
    start_replica();
  } else {
    const bool is_alone = setup_.identity.listed.size() == 1;
    may_found_at_ = machine_.now() + (is_alone ? duration::zero() : setup_.founding_delay);
    update_peers();
    advance_founding();
    repeat_founding_requests();
  }
  update_status();
  machine_.schedule(check_interval, [this] { check_every_second(); });
}

void node_runtime::stop(std::string reason) {
  if (is_stopped())
    return;
  peers_.close();
  founding_.reset();
  if (replica_)
    replica_->stop();
  for (const auto& request : std::exchange(early_requests_, {}))
    machine_.on_reply(request.ticket, {outcome::no_effect, "the node has stopped: " + reason});
  status_.phase = node_phase::stopped;
  status_.leader.clear();
  status_.problem = std::move(reason);
  machine_.on_status(status_);
}

void node_runtime::submit(std::vector<submission> requests) {
  for (auto& request : requests) {
    request.id = id_of(request.ticket);
    if (request.is_admin.value && request.command[0] == remove_member_command)
      request.command = {remove_member_command, request.command[1], to_string(members_.last_id())};
    if (request.is_admin.value)
      admin_requests_.add(request);
  }
  if (replica_)
    tell(replica_->handles().network, submitted{std::move(requests)});
  else
    std::ranges::move(requests, std::back_inserter(early_requests_));
}

bool node_runtime::can_hand_over() const {
  return !is_stopped() && leader_ == self_ &&
         std::ranges::any_of(members_.members(), [this](const node_member& member) {
           return members_.configuration().is_voter(member.id) && peers_.reached_at(member.endpoint());
         });
}

// ---- from the network actor

void node_runtime::send(replica_id to, peer_message message) {
  machine_.on_sending(to, message);
  peers_.send(to, frames::for_raft{std::move(message)});
}

void node_runtime::send_to_node(replica_id to, node_message message) {
  if (const auto* const hash = std::get_if<state_hash>(&message))
    last_hash_ = {to, *hash};
  peers_.send(to, frames::for_node{std::move(message)});
}

void node_runtime::on_reply(request_ticket ticket, reply result) {
  if (admin_requests_.on_reply(ticket, result))
    poll_admin_requests();
  else
    machine_.on_reply(ticket, std::move(result));
}

void node_runtime::on_forwarder_changed(replica_id leader, bool is_session_open) {
  if (std::exchange(leader_, leader) != leader && leader != no_replica && leader != self_)
    setup_.host.log(log_level::info, "the leader is " + name_of(leader));
  is_session_open_ = is_session_open;
  update_status();
}

void node_runtime::on_router_progress() { silent_checks_ = 0; }

void node_runtime::on_state_hash(replica_id from, const state_hash& hash) {
  if (members_.was_removed(from) && from != self_)
    return;
  admin_requests_.on_hash(name_of(from), hash);
  poll_admin_requests();
}

void node_runtime::on_entries_lost(replica_id from) {
  if (from == leader_)
    use_directory([this] { founding_->on_entries_lost(); });
}

// ---- members

void node_runtime::on_members(node_members applied) {
  members_ = std::move(applied);
  if (members_.has_left(self_))
    return on_removed();
  update_peers();
  update_status();
  poll_admin_requests();
}

void node_runtime::on_removed() {
  if (std::exchange(has_left_, true))
    return;
  admin_requests_.on_own_removal(setup_.identity.name);
  poll_admin_requests();
  setup_.host.fatal(fmt::format("{}. To join again, start it with an empty directory, and with an "
                                "initial_cluster that lists the current members",
                                node_has_left));
}

std::vector<replica_id> node_runtime::reachable_members() { return admission_.reachable_members(self_); }

/// A listed node that is no member may be empty. It must hear of this cluster, or it could found another.
void node_runtime::update_peers() {
  if (!founding_)
    return;
  auto wanted = is_founding() ? founding_->contacts() : setup_.identity.listed;
  for (const auto* const list : {&members_.members(), &members_.leaving()})
    for (const auto& member : *list)
      if (member.id != self_)
        wanted.push_back(member.endpoint());
  peers_.set_peers(wanted);
}

void node_runtime::poll_admin_requests() {
  if (admin_requests_.empty())
    return;
  auto due = admin_requests_.poll(machine_.now(), members_, setup_.identity.name);
  for (auto& [ticket, result] : due.removals)
    machine_.on_reply(ticket, std::move(result));
  for (auto& [ticket, result] : due.comparisons)
    machine_.on_comparison(ticket, std::move(result));
}

std::string node_runtime::name_of(replica_id id) const {
  if (id == self_)
    return setup_.identity.name;
  if (const auto* const member = members_.find_any(id))
    return member->name;
  const auto* const peer = peers_.endpoint_of(id);
  return peer ? peer->name : to_string(id);
}

// ---- from the connections

void node_runtime::on_events(peer_events events) {
  machine_.on_receiving(events);
  replica_->receive(std::move(events));
}

void node_runtime::on_rejected(const std::string& line) {
  if (rejection_limiter_.admit(line, net::log_limiter::time_point(machine_.now().since_start)))
    setup_.host.log(log_level::warning, line);
}

void node_runtime::on_peer_changed(const endpoint& peer) {
  const auto failure = peers_.failure(peer);
  if (const auto* const reached = peers_.reached_at(peer);
      reached && last_hash_ && last_hash_->first == reached->id)
    peers_.send(reached->id, frames::for_node{last_hash_->second});
  if (is_founding())
    failure.empty() ? send_founding_requests() : founding_->on_unreachable(peer, failure);
  else if (const auto* const member = members_.find(peer.name);
           !failure.empty() && member && member->endpoint() == peer)
    log_rarely(log_level::warning,
               fmt::format("cannot reach {} at {}: {}", peer.name, peer.address, failure));
  update_status();
}

// ---- founding and joining

void node_runtime::on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) {
  if (!founding_)
    return;
  if (is_founding())
    return peers_.answer(from, {founding_->respond(request)});
  auto [answer, proposal] = admission_.answer(from, request, founding_->outcome(), leader_);
  peers_.answer(from, answer);
  if (proposal)
    tell(replica_->handles().router, std::move(*proposal));
}

void node_runtime::on_bootstrap_answer(const endpoint& from, frames::bootstrap_answer answer) {
  if (!is_founding())
    return;
  founding_->on_answer(from, std::move(answer));
  update_peers();
  use_directory([this] { advance_founding(); });
  update_status();
}

void node_runtime::on_member_seen(const endpoint& member) {
  if (is_founding())
    founding_->on_member_seen(member);
  update_peers();
}

void node_runtime::repeat_founding_requests() {
  if (!is_founding())
    return;
  send_founding_requests();
  for (; !early_requests_.empty() && early_requests_.front().deadline <= machine_.now();
       early_requests_.pop_front())
    on_reply(early_requests_.front().ticket, {outcome::no_effect, "timed out: " + status_.problem});
  machine_.schedule(founding_request_interval, [this] { repeat_founding_requests(); });
}

void node_runtime::send_founding_requests() {
  for (const auto& contact : founding_->contacts())
    if (auto failure = peers_.failure(contact); failure.empty())
      peers_.ask(contact, founding_->request_for(contact));
    else
      founding_->on_unreachable(contact, std::move(failure));
}

void node_runtime::advance_founding() {
  while (founding_->advance(machine_.now() >= may_found_at_))
    if (!founding_->is_done())
      send_founding_requests();
  if (!founding_->is_done())
    return;
  const auto& outcome = founding_->outcome();
  setup_.host.log(log_level::info, fmt::format("{} the cluster {}, with the id {}",
                                               founding_->has_joined() ? "joined" : "founded",
                                               outcome.cluster_name, to_string(outcome.self)));
  start_replica();
}

void node_runtime::use_directory(const std::function<void()>& action) {
  try {
    if (founding_)
      action();
  } catch (const std::exception& error) {
    founding_.reset();
    setup_.host.fatal(setup_.host.describe_exception(error));
  }
}

void node_runtime::start_replica() {
  const auto identity = founding_->log_identity();
  log_ = &machine_.open_log(identity);
  founding_->on_log_created();
  setup_.host.recorder = machine_.open_trace(identity);
  setup_.host.self = self_ = identity.self;
  initial_state_->set_founders(founding_->outcome().founders);
  members_ = initial_state_->members();
  replica_.emplace(setup_.raft_thread,
                   replica_setup{.self = self_,
                                 .members = members_.configuration(),
                                 .transports = {static_cast<node_port&>(*this), setup_.session},
                                 .disk = log_,
                                 .host = setup_.host,
                                 .raft = setup_.raft,
                                 .router = setup_.router,
                                 .after_step = setup_.after_step},
                   node_setup{setup_.router_thread, std::move(initial_state_), setup_.max_call_time});
  peers_.announce(identity.cluster_name, self_);
  update_peers();
  if (!early_requests_.empty())
    submit({early_requests_.begin(), early_requests_.end()});
  early_requests_.clear();
}

// ---- status

void node_runtime::check_every_second() {
  if (is_stopped())
    return;
  peers_.check();
  admission_.check();
  trouble_ = describe_trouble();
  update_status();
  poll_admin_requests();
  if (is_founding() && machine_.now() >= may_found_at_ + check_interval)
    log_rarely(log_level::warning, status_.problem);
  machine_.schedule(check_interval, [this] { check_every_second(); });
}

/// It counts checks instead of time, so that a pause of the whole process is no hang.
std::string node_runtime::describe_trouble() {
  if (!replica_)
    return {};
  if (++silent_checks_ * check_interval > setup_.max_call_time + 2 * check_interval) {
    auto hang = fmt::format("a call of the state machine has not returned within {:g} s",
                            in_seconds(setup_.max_call_time));
    log_rarely(log_level::warning, hang);
    return hang;
  }
  return log_->space().available == 0 ? "the disk is full" : "";
}

std::string node_runtime::describe_wait() const {
  if (!replica_)
    return founding_ ? founding_->describe_wait() : "";
  if (!conflict_.empty())
    return conflict_;
  if (leader_ != no_replica && !is_session_open_)
    return "waiting for the leader to commit this node's start";
  // An operator who has replaced a disk takes `ready` to mean that the cluster survives a failure again.
  if (const auto& configuration = members_.configuration();
      leader_ != no_replica && configuration.is_learner(self_) && configuration.voters.size() % 2 == 0)
    return "this node is a learner, and becomes a voter once it has caught up";
  if (const auto* const own = members_.find(self_); leader_ != no_replica)
    return members_.was_removed(self_) || (own && own->session == setup_.session)
               ? ""
               : "this node is catching up with the log";
  std::string text = "this node knows no leader";
  for (const auto* const list : {&members_.members(), &members_.leaving()})
    for (const auto& member : *list)
      if (const auto failure = peers_.failure(member.endpoint()); !failure.empty())
        text += fmt::format("; it cannot reach {} at {} ({})", member.name, member.address, failure);
      else if (const auto* const reached = peers_.reached_at(member.endpoint());
               reached && reached->id != member.id)
        text += fmt::format("; {} at {} runs without its data", member.name, member.address);
  return text;
}

std::string node_runtime::describe_membership() const {
  if (members_.empty())
    return {};
  if (members_.was_removed(self_))
    return "this node has been removed, and stops once the quorum no longer needs it";
  if (setup_.identity.listed.size() == 1 && members_.members().size() > 1)
    return "initial_cluster lists only this node, which would found a second cluster if it lost its "
           "directory. "
           "Restart it with a list of all members";
  return {};
}

void node_runtime::update_status() {
  if (is_stopped())
    return;
  conflict_ = admission_.describe_conflict();
  node_status next{node_phase::ready, leader_ == no_replica ? "" : name_of(leader_), {}, describe_wait()};
  if (!replica_)
    next.phase = founding_ && founding_->has_found_cluster() ? node_phase::joining : node_phase::founding;
  else if (!next.problem.empty())
    next.phase = node_phase::waiting;
  for (const auto& problem : {describe_membership(), trouble_})
    next.problem += (next.problem.empty() || problem.empty() ? "" : "; ") + problem;
  for (const auto& member : members_.members())
    next.members[member.name] = {
        member.address, members_.configuration().is_voter(member.id) ? node_role::voter : node_role::learner};
  for (const auto& former : members_.leaving())
    next.members.try_emplace(former.name, member_status{former.address, node_role::leaving});
  if (next != std::exchange(status_, next))
    machine_.on_status(status_);
}

void node_runtime::log_rarely(log_level level, const std::string& line) {
  if (log_limiter_.admit(line, net::log_limiter::time_point(machine_.now().since_start)))
    setup_.host.log(level, line);
}

} // namespace troupe::actors
