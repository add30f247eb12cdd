#include "server/resp/node/backend.hpp"

#include <fmt/format.h>

namespace troupe::resp {

backend::backend(monotonic_micros now, unix_micros unix_now, std::shared_ptr<actors::running_script> script)
    : status_(std::make_shared<node_status>()), now_(now), unix_origin_(unix_now - now),
      script_(std::move(script)) {}

backend::~backend() = default;

void backend::submit(request&& next) { requests_.push_back(std::move(next)); }

void backend::send_to_peer(replica_id peer, cluster::client_message message) {
  peer_messages_.emplace_back(peer, std::move(message));
}

std::vector<request> backend::take_requests() { return take_batch(requests_); }

std::vector<std::pair<replica_id, cluster::client_message>> backend::take_peer_messages() {
  return std::exchange(peer_messages_, {});
}

void backend::update_time(monotonic_micros now) {
  now_ = std::max(now_, now);
  barriers_.update_time(now_);
}

void backend::update(const response_batch& batch) {
  unix_origin_ = batch.unix_origin;
  is_out_of_memory_ = batch.is_out_of_memory;
  if (batch.status)
    set_status(batch.status);
}

void backend::set_status(std::shared_ptr<const node_status> status) {
  status_ = std::move(status);
  status_arrived_at_ = now_;
  if (status_->shards)
    shards_ = status_->shards;
}

std::optional<cluster::script_kind> backend::busy_script(const settings& config) const {
  const auto is_overdue = [&](instant started_at) {
    return std::cmp_greater((now_ - started_at.since_start) / std::chrono::milliseconds(1),
                            config.busy_threshold_ms);
  };
  if (config.service != service::data)
    return std::nullopt;
  if (const auto local = script_->get(); local && is_overdue(local->started_at))
    return local->kind;
  if (now_ < remote_script_.valid_until.since_start && is_overdue(remote_script_.started_at))
    return remote_script_.kind;
  return std::nullopt;
}

std::string busy_error(cluster::script_kind running) {
  return fmt::format("BUSY Redis is busy running a script. You can only call {} KILL.",
                     running == cluster::script_kind::function ? "FUNCTION" : "SCRIPT");
}

} // namespace troupe::resp
