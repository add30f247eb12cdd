#include "actors/node/node_runtime.hpp"

#include <fmt/format.h>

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
    : setup_(std::move(setup)), self_(setup_.identity.id()), machine_(machine),
      initial_state_(std::make_unique<exactly_once>(setup_.make_state, setup_.router)),
      founding_(std::in_place, files, setup_.identity),
      peers_(
          setup_.identity, machine,
          {.on_events =
               [this](peer_events events) {
                 machine_.on_receiving(events);
                 replica_->receive(std::move(events));
               },
           .on_messages = [this](from_node messages) { replica_->receive(std::move(messages)); },
           .on_founding = [this](replica_id peer,
                                 frames::frame message) { on_founding_frame(peer, std::move(message)); },
           .on_change = [this](replica_id peer) { on_peer_changed(peer); },
           .on_intruder =
               [this](const std::string& line) {
                 if (intruder_limiter_.admit(line, net::log_limiter::time_point(machine_.now().since_start)))
                   setup_.host.log(log_level::warning, line);
               }}) {
  setup_.host.self = self_;
  setup_.host.describe_exception = [identity = setup_.identity](const std::exception& error) {
    return describe_node_error(error, identity);
  };
  for (const auto& [name, address] : setup_.identity.members)
    status_.members.emplace(name, address);
}

void node_runtime::start() {
  if (founding_->is_done()) {
    start_replica();
  } else {
    peers_.connect({});
    advance_founding(); // a node that lists only itself is done at once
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
  for (auto& request : requests)
    request.id = id_of(request.ticket);
  if (replica_)
    tell(replica_->handles().network, submitted{std::move(requests)});
  else
    std::ranges::move(requests, std::back_inserter(early_requests_));
}

bool node_runtime::can_hand_over() const {
  return !is_stopped() && leader_ == self_ &&
         std::ranges::any_of(setup_.identity.ids(),
                             [this](replica_id id) { return id != self_ && peers_.failure(id).empty(); });
}

// ---- from the network actor

void node_runtime::send(replica_id to, peer_message message) {
  machine_.on_sending(to, message);
  peers_.send(to, frames::for_raft{std::move(message)});
}

void node_runtime::send_to_node(replica_id to, node_message message) {
  peers_.send(to, frames::for_node{std::move(message)});
}

void node_runtime::on_forwarder_changed(replica_id leader, bool is_session_open) {
  const auto& members = setup_.identity.members;
  if (leader.value >= members.size())
    leader = no_replica;
  if (std::exchange(leader_, leader) != leader && leader != no_replica && leader != self_)
    setup_.host.log(log_level::info, "the leader is " + members[leader.value].name);
  is_session_open_ = is_session_open;
  update_status();
}

void node_runtime::on_router_progress() { silent_checks_ = 0; }

// ---- founding

void node_runtime::on_founding_frame(replica_id peer, frames::frame message) {
  if (!founding_)
    return;
  if (const auto* const asked = std::get_if<frames::for_founding>(&message))
    return peers_.send(peer, founding_->respond(asked->request));
  if (founding_->is_done())
    return;
  founding_->on_response(peer, std::get<cluster::bootstrap_response>(std::move(message)));
  try_advance_founding();
}

void node_runtime::on_peer_changed(replica_id peer) {
  const auto& failure = peers_.failure(peer);
  const auto& [name, address] = setup_.identity.members[peer.value];
  if (founding_ && !founding_->is_done())
    failure.empty() ? send_founding_requests() : founding_->on_unreachable(peer, failure);
  else if (!failure.empty())
    log_rarely(log_level::warning, fmt::format("cannot reach {} at {}: {}", name, address, failure));
  update_status();
}

void node_runtime::repeat_founding_requests() {
  if (!founding_ || founding_->is_done())
    return;
  send_founding_requests();
  for (; !early_requests_.empty() && early_requests_.front().deadline <= machine_.now();
       early_requests_.pop_front())
    machine_.on_reply(early_requests_.front().ticket, {outcome::no_effect, "timed out: " + status_.problem});
  machine_.schedule(founding_request_interval, [this] { repeat_founding_requests(); });
}

void node_runtime::send_founding_requests() {
  for (const auto peer : setup_.identity.ids())
    if (peer != self_ && peers_.failure(peer).empty())
      peers_.send(peer, frames::for_founding{founding_->request_for(peer)});
    else if (peer != self_)
      founding_->on_unreachable(peer, peers_.failure(peer));
}

void node_runtime::advance_founding() {
  while (founding_->advance())
    if (!founding_->is_done())
      send_founding_requests();
  if (!founding_->is_done())
    return;
  setup_.host.log(log_level::info, "founded the cluster " + founding_->cluster_name());
  start_replica();
}

void node_runtime::try_advance_founding() {
  try {
    advance_founding();
    update_status();
  } catch (const std::exception& error) {
    founding_.reset();
    setup_.host.fatal(setup_.host.describe_exception(error));
  }
}

void node_runtime::start_replica() {
  log_ = &machine_.open_log(founding_->log_identity());
  founding_->on_log_created();
  replica_.emplace(setup_.raft_thread,
                   replica_setup{.self = self_,
                                 .members = {setup_.identity.ids(), {}},
                                 .transports = {static_cast<node_port&>(*this), setup_.session},
                                 .disk = log_,
                                 .host = setup_.host,
                                 .raft = setup_.raft,
                                 .router = setup_.router,
                                 .after_step = setup_.after_step},
                   node_setup{setup_.router_thread, std::move(initial_state_), setup_.max_call_time});
  peers_.connect(founding_->cluster_name());
  if (!early_requests_.empty())
    submit({early_requests_.begin(), early_requests_.end()});
  early_requests_.clear();
}

// ---- status

void node_runtime::check_every_second() {
  if (is_stopped())
    return;
  peers_.check();
  trouble_ = describe_trouble();
  update_status();
  if (status_.phase == node_phase::founding)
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
  if (leader_ != no_replica)
    return is_session_open_ ? "" : "waiting for the leader to commit this node's start";
  std::string text = "this node knows no leader";
  for (const auto peer : setup_.identity.ids())
    if (const auto& [name, address] = setup_.identity.members[peer.value]; !peers_.failure(peer).empty())
      text += fmt::format("; it cannot reach {} at {} ({})", name, address, peers_.failure(peer));
  return text;
}

void node_runtime::update_status() {
  if (is_stopped())
    return;
  const auto wait = describe_wait();
  const auto phase = !replica_      ? node_phase::founding
                     : wait.empty() ? node_phase::ready
                                    : node_phase::waiting;
  auto leader = leader_ == no_replica ? "" : setup_.identity.members[leader_.value].name;
  auto problem = wait + (wait.empty() || trouble_.empty() ? "" : "; ") + trouble_;
  if (phase == status_.phase && leader == status_.leader && problem == status_.problem)
    return;
  status_.phase = phase;
  status_.leader = std::move(leader);
  status_.problem = std::move(problem);
  machine_.on_status(status_);
}

void node_runtime::log_rarely(log_level level, const std::string& line) {
  if (log_limiter_.admit(line, net::log_limiter::time_point(machine_.now().since_start)))
    setup_.host.log(level, line);
}

} // namespace troupe::actors
