#include "actors/node/node_runtime.hpp"

#include "actors/node/problems.hpp"
#include "protocol/quote.hpp"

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

node_runtime::node_runtime(node_runtime_setup setup, disk::file_system& files, node_host& environment)
    : setup_(std::move(setup)), host_(environment),
      initial_state_(std::make_unique<node_state>(setup_.make_state)),
      founding_(std::in_place, files, setup_.identity),
      peers_(setup_.identity, founding_->directory(), setup_.session, members_, environment, *this),
      admission_(setup_.identity, members_, peers_) {
  setup_.host.describe_exception = [identity = setup_.identity](const std::exception& error) {
    return describe_node_error(error, identity);
  };
}

void node_runtime::start() {
  if (founding_->is_done()) {
    start_actors();
  } else {
    const bool is_alone = setup_.identity.listed.size() == 1;
    may_found_at_ = host_.now() + (is_alone ? duration::zero() : setup_.founding_delay);
    update_peers();
    advance_founding();
    repeat_founding_requests();
  }
  update_status();
  host_.schedule(check_interval, [this] { check_every_second(); });
}

void node_runtime::stop(std::string reason) {
  if (is_stopped())
    return;
  peers_.close();
  founding_.reset();
  if (actors_)
    actors_->stop();
  for (const auto& request : std::exchange(early_requests_, {}))
    host_.on_reply(request.ticket, {outcome::no_effect, "the node has stopped: " + reason});
  status_.phase = node_phase::stopped;
  status_.leader.clear();
  for (auto& [name, member] : status_.members)
    member.is_reachable = false;
  status_.problem = std::move(reason);
  host_.on_status(status_);
}

void node_runtime::submit(std::vector<submission> requests) {
  for (auto& request : requests) {
    request.id = id_of(request.ticket);
    if (request.transferee)
      transfers_.add(request);
    if (!request.admin)
      continue;
    if (auto* const removal = std::get_if<remove_member>(&*request.admin))
      removal->last_id = members_.last_id();
    admin_requests_.add(request);
  }
  std::erase_if(requests, [](const submission& request) { return request.transferee.has_value(); });
  poll_transfers();
  if (actors_)
    tell(actors_->handles().network, submitted{std::move(requests)});
  else
    std::ranges::move(requests, std::back_inserter(early_requests_));
}

void node_runtime::begin_shutdown() {
  is_shutting_down_ = true;
  if (actors_ && !is_stopped())
    tell(actors_->handles().raft, progress_request{}); // leads to a report at once
}

bool node_runtime::has_transferee() const {
  return !is_stopped() && leader_ == self_ &&
         std::ranges::any_of(members_.members(), [this](const node_member& member) {
           return members_.configuration().is_voter(member.id) && peers_.reached_at(member.endpoint());
         });
}

// ---- from the network actor

void node_runtime::send(replica_id to, peer_message message) {
  host_.on_sending(to, message);
  peers_.send(to, frames::for_raft{std::move(message)});
}

bool node_runtime::send_to_node(replica_id to, node_message message) {
  if (const auto* const hash = std::get_if<state_hash>(&message))
    last_hash_ = {to, *hash};
  return peers_.send(to, frames::for_node{std::move(message)});
}

void node_runtime::on_reply(request_ticket ticket, reply result) {
  if (result.outcome != outcome::ok && !conflict_.empty()) // that has held the request back
    result.value = "timed out: " + conflict_;
  if (admin_requests_.on_failure(ticket, result))
    poll_admin_requests();
  else
    host_.on_reply(ticket, std::move(result));
}

void node_runtime::on_admin_result(request_ticket ticket, admin_result result) {
  admin_requests_.on_result(ticket, std::move(result));
  poll_admin_requests();
}

void node_runtime::on_forwarder_changed(const raft::soft_state& raft, bool is_session_open) {
  if (std::exchange(leader_, raft.leader) != leader_ && leader_ != no_replica && leader_ != self_)
    setup_.host.log(log_level::info, "the leader is " + name_of(leader_));
  term_ = raft.term;
  is_session_open_ = is_session_open;
  update_status();
  poll_transfers();
}

void node_runtime::on_snapshot_outcome(snapshot_outcome outcome) {
  last_snapshot_ = std::move(outcome);
  if (auto& problem = last_snapshot_.problem; problem.empty())
    setup_.host.log(log_level::info, "a snapshot has succeeded again");
  else
    log_rarely(log_level::warning, problem += ", so the log keeps growing");
  update_status();
}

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
  if (has_applied_own_start()) // a replay is no news
    for (const auto& line : describe_changes(members_, applied)) {
      setup_.host.log(log_level::info, line);
      host_.trace_change(line);
    }
  members_ = std::move(applied);
  host_.on_members(members_);
  std::erase_if(applied_by_peer_, [this](const auto& peer) { return members_.has_left(peer.first); });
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
  auto due = admin_requests_.poll(host_.now(), members_, setup_.identity.name);
  for (auto& [ticket, result] : due.removals)
    host_.on_reply(ticket, std::move(result));
  for (auto& [ticket, result] : due.comparisons)
    host_.on_comparison(ticket, std::move(result));
}

std::string node_runtime::name_of(replica_id id) const {
  if (id == self_)
    return setup_.identity.name;
  if (const auto* const member = members_.find_any(id))
    return member->name;
  const auto* const peer = peers_.endpoint_of(id);
  return peer ? peer->name : to_string(id);
}

// ---- leadership transfers

void node_runtime::poll_transfers() {
  if (transfers_.empty() || is_stopped())
    return;
  auto due = transfers_.poll(status_.leader, term_, host_.now());
  for (auto& [ticket, result] : due.replies)
    host_.on_reply(ticket, std::move(result));
  for (auto& request : due.requests)
    if (leader_ == self_)
      on_transfer_message(self_, request);
    else
      send_to_node(leader_, std::move(request));
}

/// A node that no longer leads stays silent, because the sender asks the next leader anyway.
void node_runtime::on_transfer_message(replica_id from, const transfer_request& request) {
  if (leader_ != self_ || request.term != term_ || is_stopped())
    return;
  auto response = judge_transfer(request.to);
  if (response.reason.empty() && request.to != setup_.identity.name) {
    log_rarely(log_level::info, fmt::format("{} has asked to transfer the leadership", name_of(from)));
    return actors_->transfer_leadership(request.to.empty() ? no_replica : members_.find(request.to)->id);
  }
  response.number = request.number;
  response.term = term_;
  if (from == self_)
    on_transfer_message(self_, response);
  else
    send_to_node(from, std::move(response));
}

void node_runtime::on_transfer_message(replica_id, const transfer_declined& response) {
  transfers_.on_declined(response, host_.now());
  poll_transfers();
}

/// The reason is empty if the member may lead. Without a name, Raft chooses among those that may.
transfer_declined node_runtime::judge_transfer(const std::string& name) const {
  transfer_declined result;
  if (name.empty()) {
    for (const auto& member : members_.members()) {
      const auto problem = member.id == self_ ? "" : transferee_problem(member);
      if (member.id != self_ && problem.empty())
        return {};
      add_problem(result.reason, problem);
    }
    result.is_permanent = result.reason.empty();
    result.reason = "no other member can lead: " + (result.is_permanent ? "there is none" : result.reason);
  } else if (const auto* const member = members_.find(name); !member) {
    result.is_permanent = has_applied_own_start(); // until then, the table may be outdated
    result.reason = fmt::format("no member is named {}", quote(name));
  } else if (member->id != self_) {
    result.reason = transferee_problem(*member);
  }
  return result;
}

std::string node_runtime::transferee_problem(const node_member& member) const {
  const auto report = health_.reports.find(member.id);
  if (!members_.configuration().is_voter(member.id))
    return member.name + " is a learner";
  if (!admission_.is_responsive(member) || report == health_.reports.end())
    return "the leader cannot reach " + member.name;
  if (!report->second.is_fit)
    return member.name + " is not fit to lead, because it starts, lags, hangs, has a full disk or shuts down";
  return {};
}

// ---- from the connections

void node_runtime::on_events(peer_events events) {
  host_.on_receiving(events);
  for (const auto& event : events.list)
    if (const auto* const connection = std::get_if<peer_connected>(&event);
        connection && connection->peer == leader_)
      transfers_.on_loss();
  actors_->receive(std::move(events));
}

void node_runtime::on_rejected(const std::string& line) {
  if (rejection_limiter_.admit(line, net::log_limiter::time_point(host_.now().since_start)))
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
           !failure.empty() && member && member->endpoint() == peer &&
           log_rarely(log_level::warning,
                      fmt::format("cannot reach {} at {}: {}", peer.name, peer.address, failure)))
    absent_.insert(peer.name);
  update_status();
}

// ---- founding and joining

void node_runtime::on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) {
  if (!founding_)
    return;
  if (is_founding())
    return peers_.send_reply(from, {founding_->respond(request)});
  auto [reply, proposal] = admission_.decide(from, request, founding_->outcome(), leader_);
  peers_.send_reply(from, reply);
  if (proposal)
    tell(actors_->handles().router, to_policy(std::move(*proposal)));
}

void node_runtime::on_bootstrap_reply(const endpoint& from, frames::bootstrap_reply reply) {
  if (!is_founding())
    return;
  founding_->on_reply(from, std::move(reply));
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
  expire_early_requests();
  host_.schedule(founding_request_interval, [this] { repeat_founding_requests(); });
}

void node_runtime::expire_early_requests() {
  for (; !early_requests_.empty() && early_requests_.front().deadline <= host_.now();
       early_requests_.pop_front())
    on_reply(early_requests_.front().ticket, {outcome::no_effect, "timed out: " + status_.problem});
}

void node_runtime::send_founding_requests() {
  for (const auto& contact : founding_->contacts())
    if (auto failure = peers_.failure(contact); failure.empty())
      peers_.send_request(contact, founding_->request_for(contact));
    else
      founding_->on_unreachable(contact, std::move(failure));
}

void node_runtime::advance_founding() {
  while (founding_->advance(host_.now() >= may_found_at_))
    if (!founding_->is_done())
      send_founding_requests();
  if (!founding_->is_done())
    return;
  const auto& outcome = founding_->outcome();
  setup_.host.log(log_level::info, fmt::format("{} the cluster {}, with the id {}",
                                               founding_->has_joined() ? "joined" : "founded",
                                               outcome.cluster_name, to_string(outcome.self)));
  start_actors();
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

void node_runtime::start_actors() {
  const auto identity = founding_->log_identity();
  log_ = &host_.open_log(identity);
  founding_->on_log_created();
  setup_.host.recorder = host_.open_trace(identity);
  setup_.host.self = self_ = identity.self;
  initial_state_->set_founders(founding_->outcome().founders);
  members_ = initial_state_->members();
  host_.on_members(members_);
  actors_.emplace(node_actors_setup{
      .raft_thread = setup_.raft_thread,
      .router_thread = setup_.router_thread,
      .own = {self_, setup_.session, setup_.max_call_time, setup_.identity.application, setup_.after_call},
      .state = std::move(initial_state_),
      .port = *this,
      .disk = *log_,
      .host = setup_.host,
      .raft = setup_.raft,
      .router = setup_.router,
      .after_step = setup_.after_step});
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
  keep_catch_up_room();
  update_status();
  poll_admin_requests();
  poll_transfers();
  if (is_founding() && host_.now() >= may_found_at_ + check_interval)
    log_rarely(log_level::warning, status_.problem);
  host_.schedule(check_interval, [this] { check_every_second(); });
}

/// A follower whose snapshot does not fit will fill its disk. If the others can do without it, it stops
/// earlier, so that it has room for the leader's snapshot once the state has shrunk.
void node_runtime::keep_catch_up_room() {
  checks_without_leader_ = leader_ == no_replica ? checks_without_leader_ + 1 : 0;
  if (log_)
    log_->keep_catch_up_room(last_snapshot_.is_out_of_space && leader_ != self_ &&
                             checks_without_leader_ < max_checks_without_leader &&
                             admission_.others_are_quorum(self_));
}

bool node_runtime::has_applied_own_start() const {
  const auto* const own = members_.find(self_);
  return own && own->session == setup_.session;
}

void node_runtime::observe(health_monitor::observation& own) {
  own.is_disk_full = log_->is_stalled();
  own.is_shutting_down = is_shutting_down_;
  own.has_started = has_applied_own_start();
  own.is_voter = members_.configuration().is_voter(self_);
}

void node_runtime::on_health(const node_health& health) {
  if (is_stopped())
    return;
  is_disk_full_ = log_->is_stalled();
  const bool hangs = health.call_time >= setup_.max_call_time;
  set_problem(hang_, hangs ? fmt::format("a call of the state machine has not returned within {:g} s",
                                         in_seconds(setup_.max_call_time))
                           : "");
  set_problem(hung_disk_, health.is_disk_hung && !is_disk_full_
                              ? fmt::format("a write to the disk has not finished within {:g} s",
                                            in_seconds(health_monitor::max_delay))
                              : "");
  set_problem(lag_, health.is_lagging ? "this node lags behind the log, so its reads wait" : "");
  set_problem(link_to_leader_, describe_link_to_leader());
  health_ = health;
  for (const auto& [id, report] : health.reports)
    applied_by_peer_[id] = report.applied;
  update_status();
  poll_transfers();
}

void node_runtime::set_problem(logged_problem& problem, std::string text) {
  if (const auto change = problem.damper.update(!text.empty(), host_.now());
      change == flap_damper::change::began)
    setup_.host.log(log_level::warning, text);
  else if (change == flap_damper::change::ended)
    setup_.host.log(log_level::info, problem.end_line);
  problem.text = std::move(text);
}

std::string node_runtime::describe_link_to_leader() const {
  const auto* const leader = leader_ == self_ ? nullptr : members_.find_any(leader_);
  const auto failure = leader ? peers_.failure(leader->endpoint()) : "";
  return failure.empty() ? ""
                         : fmt::format("this node cannot reach its leader {} at {} ({})", leader->name,
                                       leader->address, failure);
}

std::string node_runtime::describe_wait() const {
  if (!actors_)
    return founding_ ? founding_->describe_wait() : "";
  if (!conflict_.empty())
    return conflict_;
  if (auto link = describe_link_to_leader(); !link.empty())
    return link;
  if (leader_ != no_replica && !is_session_open_)
    return "waiting for the leader to commit this node's start";
  // An operator who has replaced a disk takes `ready` to mean that the cluster survives a failure again.
  if (const auto& configuration = members_.configuration();
      leader_ != no_replica && configuration.is_learner(self_) && configuration.voters.size() % 2 == 0)
    return "this node is a learner, and becomes a voter once it has caught up";
  if (leader_ != no_replica)
    return members_.was_removed(self_) || has_applied_own_start() ? ""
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
  // Of two members, only one ever votes.
  if (const auto listed = setup_.identity.listed.size(); founding_ && founding_->is_restored() &&
                                                         members_.configuration().voters.size() == 1 &&
                                                         (listed > 2 || listed > members_.members().size()))
    return "the restored data is on one disk only, until the other members have joined with empty "
           "directories";
  return {};
}

member_status node_runtime::status_of(const node_member& member, node_role role) const {
  if (member.id == self_)
    return {member.address, role, true, health_.applied.value};
  const auto applied = applied_by_peer_.find(member.id);
  return {member.address, role, admission_.is_responsive(member),
          applied == applied_by_peer_.end() ? 0 : applied->second.value};
}

void node_runtime::update_status() {
  if (is_stopped())
    return;
  conflict_ = admission_.describe_conflict();
  node_status next{node_phase::ready,
                   leader_ == no_replica ? "" : name_of(leader_),
                   {},
                   describe_wait(),
                   term_.value,
                   health_.commit.value,
                   health_.applied.value,
                   health_.snapshot.value};
  if (!actors_)
    next.phase = founding_ && founding_->has_found_cluster() ? node_phase::joining : node_phase::founding;
  else if (!next.problem.empty())
    next.phase = node_phase::waiting;
  for (const auto& problem :
       {describe_membership(), hang_.text, std::string(is_disk_full_ ? "the disk is full" : ""),
        hung_disk_.text, lag_.text, last_snapshot_.problem})
    add_problem(next.problem, problem);
  for (const auto& member : members_.members())
    next.members[member.name] = status_of(
        member, members_.configuration().is_voter(member.id) ? node_role::voter : node_role::learner);
  for (const auto& former : members_.leaving())
    next.members.try_emplace(former.name, status_of(former, node_role::leaving));
  log_reachability(next);
  if (next != std::exchange(status_, next))
    host_.on_status(status_);
}

void node_runtime::log_reachability(const node_status& next) {
  for (const auto& [name, member] : next.members) {
    const auto before = status_.members.find(name);
    if (member.is_reachable && absent_.erase(name) > 0)
      setup_.host.log(log_level::info, name + " is reachable again");
    else if (!member.is_reachable && before != status_.members.end() && before->second.is_reachable &&
             !absent_.contains(name) && peers_.heard_from({name, member.address}) &&
             !peers_.is_responsive({name, member.address}) &&
             log_rarely(log_level::warning, name + " is connected, but has fallen silent"))
      absent_.insert(name);
  }
}

bool node_runtime::log_rarely(log_level level, const std::string& line) {
  const bool is_due = log_limiter_.admit(line, net::log_limiter::time_point(host_.now().since_start));
  if (is_due)
    setup_.host.log(level, line);
  return is_due;
}

} // namespace troupe::actors
