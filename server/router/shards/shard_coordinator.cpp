#include "server/router/shards/shard_coordinator.hpp"

namespace troupe::router {

namespace {

constexpr duration shard_tick_interval = std::chrono::milliseconds(250);

} // namespace

shard_coordinator::shard_coordinator(const context& node, state_machine& state, member_table& members,
                                     const cluster_monitor& status, const disk_monitor& disk,
                                     const replication::timekeeper& time, client_service& clients)
    : context_(node), members_(members), proposer_(clients, has_work_), monitor_(node, status, disk),
      learner_(node, members, monitor_, proposer_), source_(node, state, time, monitor_, proposer_) {}

void shard_coordinator::submit(resp::shard_request request) {
  admin_.submit(std::move(request));
  has_work_ = true;
}

void shard_coordinator::on_message(cluster::from_shard received) {
  if (monitor_.state() == nullptr)
    return;
  has_work_ = true;
  if (auto* const status = std::get_if<cluster::shard_status>(&received.message)) {
    monitor_.on_status(received.from, std::move(*status));
  } else if (auto* const sent = std::get_if<cluster::slot_chunk>(&received.message)) {
    if (is_leading_)
      target_.on_chunk(received.from, std::move(sent->chunk));
  } else if (const auto* const refused = std::get_if<cluster::move_refused>(&received.message)) {
    source_.on_refused(received.from.shard, *refused);
  } else {
    admin_.on_message(received);
  }
}

void shard_coordinator::on_unreachable(const cluster::shard_unreachable& failure) {
  admin_.on_unreachable(failure);
  has_work_ = true;
}

void shard_coordinator::on_applied() {
  if (monitor_.view())
    has_work_ |= monitor_.on_applied() || source_.is_awaiting_pops();
  else if (context_.state.keyspace().state().shard)
    context_.fail("this node's cluster is a shard: start it with --topology sharded");
}

void shard_coordinator::on_members_changed() {
  monitor_.on_members_changed();
  has_work_ = true;
}

void shard_coordinator::set_leading(bool is_leading) {
  is_leading_ = is_leading;
  source_.reset();
  target_.reset();
  has_work_ = true;
}

void shard_coordinator::run() {
  has_work_ = false;
  if (const auto reason = learner_.mismatch(); !reason.empty() && !context_.state.loading())
    return context_.fail(std::string(reason));
  if (context_.now() >= next_tick_)
    on_tick();
  monitor_.set_importing(is_leading_ && target_.has_pending_entries());
  monitor_.advance(is_leading_);
  if (is_leading_)
    learner_.advance();
  if (is_leading_ && !context_.is_catching_up && monitor_.state() != nullptr) {
    source_.advance();
    target_.advance();
  }
  admin_.advance();
}

void shard_coordinator::on_tick() {
  next_tick_ = context_.now() + shard_tick_interval;
  monitor_.on_tick();
  members_.set_heard_shards(monitor_.heard_shards());
  learner_.on_tick();
  source_.on_tick();
  target_.on_tick();
}

} // namespace troupe::router
