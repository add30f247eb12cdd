#include "testkit/cluster/node/simulated_node.hpp"

#include "actors/clock_lag.hpp"
#include "actors/disk/metadata_file.hpp"
#include "actors/node/problems.hpp"
#include "testkit/cluster/node/simulated_application.hpp"

#include <utility>

namespace troupe::testkit {

/// A tracked request, or any other call. A node that has crashed answers nobody.
class node_cluster::simulated_node::call final : public actors::caller {
 public:
  call(simulated_node& node, request_number number) : node_(node), number_(number) {}
  call(simulated_node& node, const actors::submission& request, std::shared_ptr<admin_call> result,
       reply_callback on_reply)
      : node_(node), command_(request.command() ? *request.command() : command()), result_(std::move(result)),
        on_reply_(std::move(on_reply)),
        is_backup_(request.as<actors::task_call>() && request.as<actors::task_call>()->task->backup) {}

  void deliver(reply result) override {
    if (!node_.host_.is_alive() || (is_backup_ && result.outcome == outcome::ok))
      return;
    node_.meters_->on_answer(kind, result, node_.now() - submitted_at);
    if (result_) {
      finish(std::move(result));
    } else if (node_.pending_.erase(number_) > 0) {
      node_.cluster_.complete(number_, std::move(result));
    } else {
      node_.sim_.add_violation(fmt::format("one reply per request: {} has answered {} again",
                                           to_string(node_.host_.id),
                                           node_.cluster_.requests_.all[number_].mid));
    }
  }
  void deliver_comparison(state_comparison result) override {
    result_->comparison = std::move(result);
    finish({outcome::ok, {}});
  }
  bool has_result() const { return result_->reply.has_value(); }
  void finish(reply result) {
    if (!command_.empty() && result.outcome != outcome::ok)
      node_.cluster_.report_if_read_has_thrown(command_, result.value);
    result.mid = mid;
    result_->reply = result;
    node_.cluster_.call_soon(std::exchange(on_reply_, nullptr), std::move(result));
  }

  request_metrics node_metrics::*kind = nullptr; ///< see `node_meters::on_answer`
  instant submitted_at;

 private:
  simulated_node& node_;
  request_number number_{};
  command command_; ///< of a stale read
  std::shared_ptr<admin_call> result_;
  reply_callback on_reply_;
  bool is_backup_ = false;
};

node_cluster::simulated_node::simulated_node(node_cluster& cluster, machine& host)
    : cluster_(cluster), host_(host), runtime_(make_setup(), *host.storage.disk, *this) {
  runtime_.start();
  if (cluster_.application_)
    cluster_.application_->on_start(host_);
}

node_cluster::simulated_node::~simulated_node() {
  if (cluster_.application_)
    cluster_.application_->on_crash(host_.id);
  const bool has_power = !host_.storage.disk->is_interrupted();
  if (cluster_.expects_mistake_)
    host_.storage.disk->write_back(std::string(actors::reply_notes::type_name));
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->close(has_power);
  for (const auto number : pending_)
    cluster_.abandon(number);
  for (const auto& open : admin_calls_)
    if (!open->has_result())
      open->finish({outcome::unknown, std::string(node_has_crashed)});
}

actors::node_runtime_setup node_cluster::simulated_node::make_setup() {
  return {.identity = cluster_.identity_of(host_.id),
          .session = {cluster_.session_rng_.below(UINT64_MAX) + 1},
          .raft_thread = sim_.loop().scheduler(),
          .applier_thread = sim_.loop().scheduler(),
          .make_state = cluster_.live_factories_[cluster_.installed(host_.id)],
          .host = actors::with_clock_lag(make_host(), *host_.storage.disk),
          .raft = sim_.next_raft_options(),
          .meters = meters_,
          .snapshots = cluster_.snapshots_,
          .timeout = cluster_.request_timeout_,
          .max_call_time = cluster_.max_call_time_,
          .founding_delay = cluster_.founding_delay_,
          .after_step = std::bind_front(&machine::after_step, &host_),
          .after_call = [this](actors::state_call kind) { take_time(kind); }};
} // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the result owns the host's clock

/// To a node, a step of the log clocks looks as if all machines had been suspended.
actors::host node_cluster::simulated_node::make_host() {
  auto services = host_.make_host();
  services.wall_clock = [this, unstepped = services.wall_clock] {
    return wall_time{unstepped().ms + cluster_.log_clock_steps_.count()};
  };
  services.boot_clock = [this] { return now() + cluster_.log_clock_steps_; };
  return services;
}

void node_cluster::simulated_node::take_time(actors::state_call kind) {
  const auto& times = cluster_.machines_[host_.id.value].times;
  const auto time = kind == actors::state_call::apply       ? times.apply
                    : kind == actors::state_call::read      ? times.read
                    : kind == actors::state_call::save_part ? times.save_part
                    : kind == actors::state_call::load_part ? times.load_part
                                                            : times.load;
  if (time > duration::zero())
    host_.keep_router_busy(time);
}

std::uint64_t node_cluster::simulated_node::checksum() const {
  return troupe::checksum(cluster_.state(host_.id));
}

void node_cluster::simulated_node::on_shut_down() try {
  runtime_.store_checkpoint();
} catch (const disk::disk_error& error) { // it loses no data
  host_.log(actors::log_level::warning, error.what());
}

// ---- input

void node_cluster::simulated_node::input(std::function<void()> action) {
  if (host_.is_suspended(node_thread::raft) || !queued_input_.empty())
    queued_input_.emplace_back(std::move(action), trace::current);
  else
    run(action);
}

void node_cluster::simulated_node::run(const std::function<void()>& action) {
  if (!host_.is_alive())
    return;
  const bool was_founding = actors() == nullptr;
  {
    const event_loop::caller_scope scope(sim_.loop());
    action();
  }
  if (was_founding && actors())
    host_.on_actors_started();
}

void node_cluster::simulated_node::read_queued_input() {
  for (; !host_.is_suspended(node_thread::raft) && !queued_input_.empty(); queued_input_.pop_front()) {
    const trace::context_scope arrival(queued_input_.front().second);
    run(queued_input_.front().first);
  }
  if (cluster_.application_)
    cluster_.application_->scheduler().resume();
  if (has_unannounced_status_)
    host_.schedule_after({}, [this] { announce_status(); });
  sim_.loop().run_until_idle(); // last, because the node may crash meanwhile, which destroys this object
}

void node_cluster::simulated_node::schedule(duration delay, std::function<void()> action) {
  const trace::context_scope unrelated({});
  host_.schedule_after(std::max(host_.clock.from_local(now() + delay) - sim_.now(), delay / 100),
                       [this, due = std::move(action)] { input(due); });
}

// ---- requests

std::string node_cluster::simulated_node::submit(request_number number) {
  const auto& cmd = cluster_.requests_.all[number].command;
  auto request = cluster_.is_read_for_its_node(number) ? actors::submission{actors::read_call{cmd}}
                                                       : actors::submission{actors::write_call{cmd}};
  auto mid = accept(request, std::make_shared<call>(*this, number));
  pending_.insert(number);
  const trace::context_scope trace_scope(trace::current);
  cluster_.trace_submission(number, mid);
  pass_on(std::move(request));
  return mid;
}

void node_cluster::simulated_node::submit_admin(actors::submission request,
                                                std::shared_ptr<admin_call> result, reply_callback on_reply) {
  std::erase_if(admin_calls_, [](const auto& earlier) { return earlier->has_result(); });
  admin_calls_.push_back(std::make_shared<call>(*this, request, std::move(result), std::move(on_reply)));
  accept(request, admin_calls_.back());
  pass_on(std::move(request));
}

std::string node_cluster::simulated_node::accept(actors::submission& request, std::shared_ptr<call> from) {
  if (request.command())
    from->kind = request.is_read() ? &node_metrics::reads : &node_metrics::writes;
  from->submitted_at = request.submitted_at = now();
  request.caller = std::move(from);
  runtime_.accept(request);
  return request.id.mid;
}

void node_cluster::simulated_node::pass_on(actors::submission request) {
  host_.schedule_after({},
                       [this, due = std::move(request)] { input([this, due] { runtime_.submit({due}); }); });
}

node_metrics node_cluster::simulated_node::metrics() const {
  std::size_t pending_bytes = 0;
  for (const auto number : pending_)
    pending_bytes += actors::pending_bytes_of(&cluster_.requests_.all[number].command);
  return meters_->read(status_, pending_bytes);
}

/// The callback runs outside the actors, so that it may use the cluster.
void node_cluster::simulated_node::on_status(const node_status& status) {
  status_ = status;
  if (cluster_.application_)
    cluster_.application_->on_status(host_.id);
  if (!cluster_.on_status_ || std::exchange(announced_, actors::without_indexes(status)) == announced_)
    return;
  host_.schedule_after({}, [this] { announce_status(); });
}

void node_cluster::simulated_node::announce_status() {
  has_unannounced_status_ = host_.is_paused();
  if (const auto callback = cluster_.on_status_; callback && !host_.is_paused())
    callback(host_.id, node_status(status()));
}

// ---- the machine

actors::storage& node_cluster::simulated_node::open_log(const disk::log_identity& identity) {
  cluster_.on_has_id(host_, identity);
  if (!disk::file_exists(*host_.storage.disk,
                         disk::identity_name)) // a virtual_log would create it only later
    disk::disk_log(*host_.storage.disk, identity, small_segments).take_recovered_state();
  return host_.open_log(identity.cluster_name);
}

void node_cluster::simulated_node::trace_change(const std::string& line) {
  sim_.trace().event("members", to_string(host_.member), line);
}

void node_cluster::simulated_node::on_sending(replica_id to, const peer_message& message) {
  if (host_.is_alive())
    host_.check_message(to, message);
}

void node_cluster::simulated_node::on_receiving(const actors::peer_events& events) {
  for (const auto& event : events.list)
    if (const auto* const received = std::get_if<raft::received>(&event))
      sim_.checks().leases.on_receive(host_.member, *received);
    else if (const auto* const closed = std::get_if<raft::connection_closed>(&event))
      sim_.checks().leases.on_connection_closed(host_.member, closed->peer);
}

// ---- connections

/// Takes a round trip, or fails after a second if the link is cut.
void node_cluster::simulated_node::dial(const actors::endpoint& peer, const actors::dial_hints&) {
  const auto& links = sim_.links();
  const auto self = host_.id, other = cluster_.machine_at(peer.address);
  if (links.is_cut(self, other) || links.is_cut(other, self))
    return schedule(std::chrono::seconds(1),
                    [this, peer] { runtime_.peers().on_dial_failed(peer, "timed out"); });
  schedule(links.quality(self, other).delay + links.quality(other, self).delay,
           [this, peer] { finish_dial(peer); });
}

void node_cluster::simulated_node::finish_dial(const actors::endpoint& peer) {
  const auto other = cluster_.machine_at(peer.address);
  auto* const remote = cluster_.node_at(other);
  if (!remote)
    return runtime_.peers().on_dial_failed(peer, "Connection refused");
  const auto own_end = make_end(other);
  const auto remote_end = remote->make_end(host_.id);
  virtual_connection::join(own_end, remote_end);
  remote->host_.schedule_after({}, [remote, remote_end] {
    remote->input([remote, remote_end] { remote->runtime_.peers().on_accepted(remote_end); });
  });
  runtime_.peers().on_dialed(peer, own_end);
}

/// The destructor closes the result, which then no longer refers to this object.
std::shared_ptr<virtual_connection> node_cluster::simulated_node::make_end(replica_id remote) {
  std::erase_if(ends_, [](const auto& end) { return end.expired() || end.lock()->is_closed(); });
  auto end = std::make_shared<virtual_connection>(
      sim_, cluster_.requests_queued_twice_, host_.id, remote,
      [this](auto action) { input([this, due = std::move(action)] { due(runtime_.peers()); }); });
  ends_.push_back(end);
  return end;
}

void node_cluster::simulated_node::reset_connections() {
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->reset();
}

void node_cluster::simulated_node::silence_connections(bool inbound) {
  for (const auto& end : ends_)
    if (const auto open = end.lock())
      open->silence(inbound);
}

} // namespace troupe::testkit
