#include "server/resp/backend.hpp"

namespace troupe::resp {

backend::backend(std::chrono::microseconds unix_origin, std::shared_ptr<actors::running_script> script)
    : status_(std::make_shared<node_status>()), unix_origin_(unix_origin), script_(std::move(script)) {}

backend::~backend() = default;

void backend::submit(request&& next) { requests_.push_back(std::move(next)); }

void backend::send_to_peer(replica_id peer, cluster::client_message message) {
  peer_messages_.emplace_back(peer, std::move(message));
}

std::vector<request> backend::take_requests() { return take_batch(requests_); }

std::vector<std::pair<replica_id, cluster::client_message>> backend::take_peer_messages() {
  return std::exchange(peer_messages_, {});
}

void backend::update(const response_batch& batch) {
  unix_origin_ = batch.unix_origin;
  is_out_of_memory_ = batch.is_out_of_memory;
  if (batch.status)
    set_status(batch.status);
}

void backend::set_status(std::shared_ptr<const node_status> status) {
  status_ = std::move(status);
  if (status_->shards)
    shards_ = status_->shards;
}

} // namespace troupe::resp
