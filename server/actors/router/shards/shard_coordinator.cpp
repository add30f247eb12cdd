#include "server/actors/router/shards/shard_coordinator.hpp"

namespace troupe::actors {

namespace {

constexpr duration shard_tick_interval = std::chrono::milliseconds(250);

} // namespace

shard_coordinator::shard_coordinator(const router_context& context, server_state_machine& state,
                                     const cluster_monitor& members, const disk_monitor& disk,
                                     const timekeeper& time, response_builder& responses)
    : context_(context), monitor_(context, members, disk, responses),
      learner_(context, members, monitor_, proposer_), source_(context, state, time, monitor_, proposer_),
      admin_(context, monitor_, proposer_, responses) {}

void shard_coordinator::submit(resp::shard_request request) {
  admin_.submit(std::move(request));
  has_work_ = monitor_.view() != nullptr;
}

void shard_coordinator::on_message(cluster::from_shard received) {
  if (monitor_.state() == nullptr)
    return;
  has_work_ = true;
  if (auto* const status = std::get_if<cluster::shard_status>(&received.message)) {
    monitor_.on_status(received.from, std::move(*status));
  } else if (auto* const sent = std::get_if<cluster::slot_chunk>(&received.message)) {
    if (leading_term_ && monitor_.state()->find(received.from.shard) != nullptr)
      target_.on_chunk(received.from, std::move(sent->chunk));
  } else if (const auto* const refused = std::get_if<cluster::move_refused>(&received.message)) {
    source_.on_refused(received.from.shard, *refused);
  } else {
    admin_.on_message(received);
  }
}

void shard_coordinator::on_unreachable(const cluster::shard_unreachable& failure) {
  admin_.on_unreachable(failure);
  has_work_ = monitor_.view() != nullptr;
}

void shard_coordinator::on_reply(coordinator_reply ended) {
  proposer_.on_reply(std::move(ended));
  has_work_ = true;
}

void shard_coordinator::advance(bool is_leading) {
  const auto& state = context_.state.keyspace().state().shard;
  if (!monitor_.view()) {
    if (state)
      output.push(stop_node{"this node's cluster is a shard: start it with --topology sharded"});
    return;
  }
  const auto term =
      is_leading && !context_.state.loading() ? std::optional(context_.soft_state.term) : std::nullopt;
  if (leading_term_ != term) {
    leading_term_ = term;
    source_.reset();
    target_.reset();
    has_work_ = true;
  }
  const bool is_tick_due = next_tick_ == never || context_.now() >= next_tick_;
  if (!std::exchange(has_work_, false) && !is_tick_due && state == last_state_ && !monitor_.has_work())
    return;
  last_state_ = state;
  if (const auto reason = learner_.mismatch(); !reason.empty() && !context_.state.loading())
    return output.push(stop_node{std::string(reason)});
  if (is_tick_due)
    on_tick();
  run_components();
}

void shard_coordinator::on_tick() {
  next_tick_ = context_.now() + shard_tick_interval;
  monitor_.on_tick();
  learner_.on_tick();
  source_.on_tick();
  target_.on_tick();
}

void shard_coordinator::run_components() {
  monitor_.advance(leading_term_.has_value());
  if (leading_term_)
    learner_.advance();
  if (leading_term_ && monitor_.state() != nullptr) {
    source_.advance();
    target_.advance();
  }
  admin_.advance();
  const auto collect = [this](auto&... components) {
    (components.output.drain([this](auto& next) { output.push(std::move(next)); }), ...);
  };
  collect(proposer_, monitor_, source_, target_, admin_);
}

} // namespace troupe::actors
