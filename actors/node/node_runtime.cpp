#include "actors/node/node_runtime.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration founding_request_interval = std::chrono::milliseconds(100);
constexpr duration check_interval = std::chrono::seconds(1);

bool bypasses_router(const submission& request) {
  return request.as<transfer_call>() || request.as<snapshot_call>();
}

} // namespace

raft::options node_raft_options(std::chrono::milliseconds election, std::chrono::milliseconds heartbeat) {
  auto options = cluster::tcp_raft_options(election, heartbeat);
  options.startup_delay = heartbeat / 5; // founding has shown that all members run
  options.max_snapshot_bytes = SIZE_MAX;
  // The write window aims at a backlog of 2 s, so a much longer one means that the leader's link is too slow.
  options.max_commit_delay = options.max_commit_delay * 2 / 3;
  return options;
}

node_runtime::node_runtime(node_runtime_setup setup, disk::file_system& files, node_host& environment)
    : setup_(std::move(setup)), host_(environment),
      initial_state_(std::make_unique<node_state>(setup_.make_state, setup_.identity.version)),
      founding_(files, setup_.identity),
      peers_(setup_.identity, founding_.directory(), setup_.session, environment, *this) {
  for (auto** const own : {&setup_.applier_files, &setup_.witness_files})
    *own = *own ? *own : &files;
  setup_.host.describe_exception = [identity = setup_.identity](const std::exception& error) {
    return describe_node_error(error, identity);
  };
}

void node_runtime::start() {
  if (founding_.is_done()) {
    start_actors(open_log());
  } else {
    const bool is_alone = setup_.identity.listed.size() == 1;
    may_found_at_ = host_.now() + (is_alone ? duration::zero() : setup_.founding_delay);
    peers_.set_peers(founding_.contacts());
    advance_founding();
    repeat_founding_requests();
    publish_founding_status();
  }
  host_.schedule(check_interval, [this] { check_every_second(); });
}

void node_runtime::stop(const std::string& reason) {
  if (std::exchange(is_stopped_, true))
    return;
  peers_.close();
  if (actors_)
    actors_->stop();
  const auto text = "the node has stopped: " + reason;
  for (const auto& request : std::exchange(early_requests_, {}))
    request.caller->answer({outcome::no_effect, text});
  for (const auto& [waiting, is_read] : std::exchange(calls_, {}))
    waiting->answer({is_read ? outcome::no_effect : outcome::unknown, text});
}

void node_runtime::store_checkpoint() {
  if (!actors_)
    return;
  notes_file_->write(actors_->handles().notes);
  notes_file_->sync();
  witness_->sync_now();
}

void node_runtime::begin_shutdown() {
  if (actors_ && !is_stopped_)
    tell(actors_->handles().supervisor, actors::begin_shutdown{});
}

void node_runtime::check_every_second() {
  if (is_stopped_)
    return;
  peers_.check();
  if (actors_)
    witness_->sync_soon();
  publish_founding_status();
  if (is_founding() && host_.now() >= may_found_at_ + check_interval &&
      log_limiter_.admit(founding_status_.problem, net::log_limiter::time_point(host_.now().since_start)))
    setup_.host.log(log_level::warning, founding_status_.problem);
  host_.schedule(check_interval, [this] { check_every_second(); });
}

// ---- from the application

void node_runtime::accept(submission& request) {
  request.ticket = ++last_ticket_;
  request.id = make_request_id(self_, setup_.session, request.ticket);
  request.caller->mid = request.id.mid;
  request.deadline = request.submitted_at + setup_.timeout;
  if (calls_.size() >= prune_at_) {
    std::erase_if(calls_, [](const accepted_call& call) { return call.caller->is_claimed(); });
    prune_at_ = 2 * calls_.size() + 16;
  }
  calls_.push_back({request.caller, request.is_read()});
}

/// An administrative operation is numbered like a write, but the supervisor answers its caller.
void node_runtime::submit(std::vector<submission> requests) {
  if (!actors_) {
    std::ranges::move(requests, std::back_inserter(early_requests_));
    return;
  }
  admin_calls calls;
  for (auto& request : requests) {
    if (request.ticket <= last_ticket_without_id_)
      request.id = make_request_id(self_, setup_.session, request.ticket);
    if (auto* const removal = request.removal())
      removal->last_id = peers_.members().last_id();
    if (request.as<admin_operation>() || bypasses_router(request)) {
      calls.list.push_back(request);
      request.caller = nullptr;
    }
  }
  std::erase_if(requests, bypasses_router);
  if (!calls.list.empty())
    tell(actors_->handles().supervisor, std::move(calls));
  if (!requests.empty())
    tell(actors_->handles().router, submitted{std::move(requests)});
}

void node_runtime::expire_early_requests(const std::string& disk_problem) {
  const auto& reason = disk_problem.empty() ? founding_status_.problem : disk_problem;
  for (; !early_requests_.empty() && early_requests_.front().deadline <= host_.now();
       early_requests_.pop_front()) {
    early_requests_.front().end_stream();
    early_requests_.front().caller->answer({outcome::no_effect, "timed out: " + reason});
  }
}

// ---- from the connections

void node_runtime::on_events(peer_events events) {
  host_.on_receiving(events);
  node_actors::send_from_transport(actors_->handles().network, std::move(events));
}

void node_runtime::on_messages(from_node messages) {
  node_actors::send_from_transport(actors_->handles().network, std::move(messages));
}

void node_runtime::on_table_changed() {
  if (actors_ && !is_stopped_)
    node_actors::send_from_transport(actors_->handles().supervisor, connections_changed{peers_.table()});
}

void node_runtime::on_removed() {
  node_actors::send_from_transport(actors_->handles().supervisor, node_removed{});
}

void node_runtime::on_rejected(const std::string& line) {
  if (rejection_limiter_.admit(line, net::log_limiter::time_point(host_.now().since_start)))
    setup_.host.log(log_level::warning, line);
}

void node_runtime::on_peer_changed(const endpoint& peer) {
  if (!is_founding())
    return on_table_changed();
  if (auto failure = peers_.table().at(peer).failure; failure.empty())
    send_founding_requests();
  else
    founding_.on_unreachable(peer, std::move(failure));
  publish_founding_status();
}

// ---- founding and joining

void node_runtime::on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) {
  if (is_founding())
    peers_.send_reply(from, {founding_.respond(request)});
  else if (actors_)
    node_actors::send_from_transport(actors_->handles().supervisor, join_request{from, request});
}

void node_runtime::on_bootstrap_reply(const endpoint& from, frames::bootstrap_reply reply) {
  if (!is_founding())
    return;
  try {
    founding_.on_reply(from, std::move(reply));
    peers_.set_peers(founding_.contacts());
    advance_founding();
  } catch (const std::exception& error) {
    has_failed_ = true;
    setup_.host.fatal(setup_.host.describe_exception(error));
  }
  publish_founding_status();
}

void node_runtime::on_member_seen(const endpoint& member) {
  if (!is_founding())
    return;
  founding_.on_member_seen(member);
  peers_.set_peers(founding_.contacts());
}

void node_runtime::repeat_founding_requests() {
  if (!is_founding())
    return;
  send_founding_requests();
  expire_early_requests();
  host_.schedule(founding_request_interval, [this] { repeat_founding_requests(); });
}

void node_runtime::send_founding_requests() {
  const auto table = peers_.table();
  for (const auto& contact : founding_.contacts())
    if (auto failure = table.at(contact).failure; failure.empty() || contact == setup_.identity.self())
      peers_.send_request(contact, founding_.request_for(contact));
    else
      founding_.on_unreachable(contact, std::move(failure));
}

void node_runtime::advance_founding() {
  while (founding_.advance(host_.now() >= may_found_at_)) {
    host_.await_disk([this] { founding_.store_step(); });
    if (!founding_.is_done())
      send_founding_requests();
  }
  if (!founding_.is_done())
    return;
  const auto& outcome = founding_.outcome();
  setup_.host.log(log_level::info, fmt::format("{} the cluster {}, with the id {}",
                                               founding_.has_joined() ? "joined" : "founded",
                                               outcome.cluster_name, to_string(outcome.self)));
  storage* log = nullptr;
  host_.await_disk([&] { log = &open_log(); });
  start_actors(*log);
}

void node_runtime::publish_founding_status() {
  if (!is_founding())
    return;
  const node_status next{founding_.has_found_cluster() ? node_phase::joining : node_phase::founding,
                         "",
                         {},
                         founding_.describe_wait()};
  if (std::exchange(founding_status_, next) != next)
    host_.on_status(next);
}

storage& node_runtime::open_log() {
  auto& log = host_.open_log(founding_.log_identity());
  founding_.on_log_created();
  notes_file_.emplace(*setup_.applier_files, std::string(reply_notes::type_name), reply_notes::slot_bytes);
  witness_.emplace(
      *setup_.witness_files, founding_.outcome().cluster_name,
      cluster::position_report{setup_.session.value, setup_.identity.program},
      [this](std::function<void()> job) { host_.run_beside_log(std::move(job)); }, setup_.host.fatal);
  return log;
}

void node_runtime::start_actors(storage& log) {
  const auto identity = founding_.log_identity();
  setup_.host.recorder = host_.open_trace(identity);
  setup_.host.self = self_ = identity.self;
  initial_state_->set_founders(founding_.outcome().founders);
  node_view view{setup_.identity, self_, setup_.session, initial_state_->members()};
  view.replies.version = initial_state_->version();
  host_.on_members(view.members);
  const admission reach(view.identity, view.members, view.connections);
  const host silent;
  status_keeper first(view, reach, silent, setup_.max_call_time); // the supervisor has not run yet
  first.update(host_.now());
  host_.on_status(first.status());
  actors_.emplace(node_actors_setup{
      .raft_thread = setup_.raft_thread,
      .applier_thread = setup_.applier_thread,
      .node = view,
      .state = std::move(initial_state_),
      .peers = peers_,
      .directory = founding_,
      .disk = log,
      .notes_file = *notes_file_,
      .witness = *witness_,
      .application = host_,
      .has_room_for_replies = [this] { return host_.has_room_for_replies(); },
      .host = setup_.host,
      .raft = setup_.raft,
      .snapshots = setup_.snapshots,
      .timeout = setup_.timeout,
      .max_call_time = setup_.max_call_time,
      .meters = setup_.meters,
      .after_step = setup_.after_step,
      .after_call = setup_.after_call,
      .on_sending = [this](replica_id to, const peer_message& message) { host_.on_sending(to, message); }});
  peers_.announce(identity.cluster_name, self_);
  peers_.set_members(view.members);
  on_table_changed();
  last_ticket_without_id_ = last_ticket_;
  submit({early_requests_.begin(), early_requests_.end()});
  early_requests_.clear();
}

} // namespace troupe::actors
